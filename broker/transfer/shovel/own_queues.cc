#include "broker/transfer/shovel/own_queues.h"

#include "broker/core/api/link_queues.h"
#include "broker/core/topology/topology.h"
#include "broker/transfer/shovel/shovel_properties.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {

namespace {

constexpr std::int64_t kOwnQueueExpiryMs = std::int64_t{7} * 24 * 3600 * 1000;
/// A shovel remembers its queues at this many sources.
constexpr std::size_t kOwnQueuesMax = 16;

}  // namespace

void OwnQueues::prepare(AmqpEndpoint& source, const LinkUri& uri, Ready ready) {
    source_ = &source;
    uri_ = uri.shown;
    ready_ = std::move(ready);
    queue_ = {};
    find(0);
}

void OwnQueues::forget_source() {
    source_ = nullptr;
    awaits_storing_ = false;
    rebind_at_.reset();
    rebind_error_.clear();
}

/// Every name is tried, because different URIs may lead to one broker.
void OwnQueues::find(std::size_t index) {
    if (index == queues().size()) return end_.exchange ? declare(false) : ready_({});
    const amqp::QueueDeclare passive{.queue = queues()[index].name, .passive = true};
    source_->call(kSetupChannel, passive, [this, index](const AmqpEndpoint::Reply& reply) {
        const auto at = queues().begin() + static_cast<std::ptrdiff_t>(index);
        if (reply.has_value() && end_.exchange == kEventExchange &&
            at->exchange != kEventExchange) {
            // Events must not enter a queue that users without the tag monitoring can read.
            const amqp::QueueUnbind unbind{
                .queue = at->name, .exchange = at->exchange, .routing_key = at->key};
            return source_->call(
                kSetupChannel, unbind, [this, index](const auto&) { find(index + 1); });
        }
        if (reply.has_value()) {
            std::rotate(queues().begin(), at, at + 1);
            return use(std::get<amqp::QueueDeclareOk>(*reply));
        }
        // A queue whose node is down gives 404 too, with another text.
        const bool is_missing = reply.error().text.find("no queue") != std::string::npos;
        const bool was_here = at->uri == uri_;
        if (!end_.exchange && !is_missing) return find(index + 1);
        if (!is_missing && (was_here || reply.error().code != 403))
            return failed_(reply.error().text);
        if (!was_here) return find(index + 1);
        context_.warn(fmt::format("its queue '{}' has expired or was deleted", at->name));
        queues().erase(at);
        find(index);
    });
}

/// src-queue-args and the source's default queue type apply, unless the source rejects them.
void OwnQueues::declare(bool as_classic) {
    amqp::Table defaults;
    defaults.add_long("x-expires", kOwnQueueExpiryMs)
        .add_string("x-shovel-name", context_.status.id.name);
    if (as_classic) defaults.add_string("x-queue-type", "classic");
    amqp::QueueDeclare method{
        .durable = true,
        .arguments = as_classic ? defaults : merge_headers(defaults.view(), end_.queue_arguments)};
    if (end_.exchange == kEventExchange)
        method.arguments = merge_headers(
            method.arguments.view(), amqp::Table().add_string(kPurposeArgument, kEventsPurpose));
    source_->call(kSetupChannel, method, [this, as_classic](const AmqpEndpoint::Reply& reply) {
        if (reply.has_error() && reply.error().code == 406 && !as_classic) {
            if (!end_.queue_arguments.empty())
                context_.warn("src-queue-args are left out: " + reply.error().text);
            return declare(true);
        }
        if (reply.has_error()) return failed_(reply.error().text);
        const auto& queue = std::get<amqp::QueueDeclareOk>(*reply);
        if (queues().size() >= kOwnQueuesMax) queues().pop_back();
        queues().insert(
            queues().begin(), {queue.queue, uri_, *end_.exchange, end_.exchange_key.value_or("")});
        context_.store_progress();
        use(queue);
    });
}

void OwnQueues::use(const amqp::QueueDeclareOk& queue) {
    queue_ = queue;
    queues().front().uri = uri_;
    if (!end_.exchange) return unbind_old();
    awaits_storing_ = true;
    refresh();
}

void OwnQueues::refresh() {
    if (rebind_at_ && context_.endpoints.clock.now().monotonic >= *rebind_at_) bind_again();
    const std::vector<OwnQueue>& stored = context_.stored_queues;
    if (!awaits_storing_ || std::ranges::count(stored, queue_.queue, &OwnQueue::name) == 0) return;
    awaits_storing_ = false;
    bind();
}

amqp::QueueBind OwnQueues::binding() const {
    return {
        .queue = queue_.queue,
        .exchange = end_.exchange.value_or(""),
        .routing_key = end_.exchange_key.value_or("")};
}

void OwnQueues::bind() {
    source_->call(kSetupChannel, binding(), [this](const AmqpEndpoint::Reply& reply) {
        if (reply.has_error()) return failed_(reply.error().text);
        const OwnQueue& own = queues().front();
        const bool is_same = own.exchange == end_.exchange && own.key == binding().routing_key;
        is_same ? on_bound() : unbind_old();
    });
}

void OwnQueues::on_bound() {
    rebind_at_ = context_.endpoints.clock.now().monotonic + rebind_delay_;
    ready_(queue_);
}

/// No broker reports that a binding or its exchange was deleted. An error does not fail the source,
/// because the queue may still have messages.
void OwnQueues::bind_again() {
    rebind_at_.reset();
    source_->call(kSetupChannel, binding(), [this](const AmqpEndpoint::Reply& reply) {
        if (!source_) return;
        rebind_error_ = reply.has_error() ? reply.error().text : "";
        rebind_at_ = context_.endpoints.clock.now().monotonic + rebind_delay_;
    });
}

/// An error is ignored, because the user may have lost its access to the old exchange.
void OwnQueues::unbind_old() {
    const OwnQueue& old = queues().front();
    const amqp::QueueUnbind method{
        .queue = old.name, .exchange = old.exchange, .routing_key = old.key};
    source_->call(kSetupChannel, method, [this](const AmqpEndpoint::Reply&) {
        if (!end_.exchange) return ready_({});
        queues().front().exchange = *end_.exchange;
        queues().front().key = end_.exchange_key.value_or("");
        on_bound();
    });
}

std::string OwnQueues::warning() const {
    if (!rebind_error_.empty()) return "its queue cannot be bound: " + rebind_error_;
    const std::size_t first_unread = end_.exchange ? 1 : 0;
    if (queues().size() <= first_unread) return {};
    const OwnQueue& unread = queues()[first_unread];
    return fmt::format(
        "its earlier queue '{}' at {} is not read, and keeps its messages until it expires",
        unread.name,
        unread.uri);
}

void OwnQueues::delete_all(const Bytes& connection_name, const std::function<void()>& done) {
    if (queues().empty()) return done();
    std::vector<amqp::Method> methods;
    for (const OwnQueue& one : queues()) methods.emplace_back(amqp::QueueDelete{.queue = one.name});
    const auto left = std::make_shared<std::size_t>(end_.uris.size());
    const auto on_end = [left, done](const auto&) {
        if (--*left == 0) done();
    };
    for (const LinkUri& uri : end_.uris) {
        const auto on_open = [this, index = deleting_.size(), methods, on_end] {
            deleting_[index]->call_all(kSetupChannel, methods, on_end);
        };
        deleting_.push_back(std::make_unique<AmqpEndpoint>(
            context_.endpoints, uri, connection_name, AmqpEndpoint::Events{on_open, on_end}));
    }
}

}  // namespace lvt::broker
