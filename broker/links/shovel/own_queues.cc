#include "broker/links/shovel/own_queues.h"

#include "broker/core/api/queue_names.h"
#include "broker/core/matching/consistent_hash.h"
#include "broker/core/topology/queue_arguments.h"
#include "broker/core/topology/topology.h"
#include "broker/links/runtime/link.h"
#include "broker/links/runtime/queue_removal.h"
#include "broker/links/shovel/shovel_properties.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {
namespace {

// A queue pointer lets a broker that has lost its data find the queue of its shovel again.
//
// The source names that queue, because policies and permissions treat the prefix `amq.` specially,
// and no client may choose it. The pointer is an internal exchange with a name that the broker can
// derive, and its argument alternate-exchange holds the queue's name. It stores no message, and it
// is bound to the queue and auto-delete, so it ends with the queue.
//
// AMQP has no method that reads an argument. But a declaration with another value fails, and the
// error names the current one. So one method either creates the pointer or reads it.

/// The result must stay the same in later versions. It depends on the binding and the queue's arguments,
/// because a broker without data could not correct earlier ones. It is short, because an error has 255 bytes.
/// Returns an empty string if the shovel must have no pointer. `broker` is BrokerIdentity::text.
Bytes queue_pointer_name(
    const Bytes& broker, const LinkId& shovel, const Bytes& exchange, const Bytes& key,
    const amqp::Table& arguments) {
    // A client could point at a queue of its own first, and read the events without the tag.
    if (exchange == kEventExchange || broker.empty()) return {};
    Bytes identity;
    for (const Bytes& part :
         {broker, shovel.vhost, shovel.name, exchange, key, Bytes(arguments.bytes())})
        identity += fmt::format("{}:{}", part.size(), part);
    return fmt::format("{}{:016x}", kShovelPointerPrefix, hash_of(identity));
}

amqp::ExchangeDeclare queue_pointer(const Bytes& name, const Bytes& shovel, const Bytes& queue) {
    amqp::ExchangeDeclare method{
        .exchange = name, .type = "fanout", .durable = true, .auto_delete = true, .internal = true};
    method.arguments.add_string("alternate-exchange", queue)
        .add_string(kShovelNameArgument, shovel);
    return method;
}

/// Returns the queue's name from the error of such a declaration, if it has one.
std::optional<Bytes> queue_pointed_at(const EndpointError& error) {
    constexpr ByteView kBeforeName = "but current is '";
    const std::size_t at = error.text.rfind(kBeforeName);
    if (error.code != 406 || at == Bytes::npos) return std::nullopt;
    const ByteView quoted = ByteView(error.text).substr(at + kBeforeName.size());
    if (!quoted.starts_with(kShovelQueuePrefix) || !quoted.ends_with('\'')) return std::nullopt;
    return Bytes(quoted.substr(0, quoted.size() - 1));
}

/// A shovel remembers its queues at this many sources.
constexpr std::size_t kOwnQueuesMax = 16;

/// A queue whose node is down gives 404 too, with another text.
bool is_missing_queue(const EndpointError& error) {
    return error.text.find("no queue") != std::string::npos;
}

}  // namespace

void OwnQueues::prepare(AmqpEndpoint& source, const LinkUri& uri, Ready ready) {
    source_ = &source;
    uri_ = uri.shown;
    ready_ = std::move(ready);
    queue_ = {};
    is_shared_ = false;
    // Queues at several sources may have one name, so those that were found here come first.
    std::stable_partition(
        queues().begin(), queues().end(), [&](const OwnQueue& one) { return one.uri == uri_; });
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
    if (index == queues().size()) return end_.exchange ? declare(true) : ready_({});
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
        const bool is_missing = is_missing_queue(reply.error());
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

/// src-queue-args apply, unless the source rejects them. The source's default queue type does not,
/// because it may be a stream, which the shovel would read from its end.
void OwnQueues::declare(bool with_arguments) {
    amqp::QueueDeclare method{.durable = true};
    method.arguments.add_string("x-queue-type", "classic");
    amqp::Table fixed;
    fixed.add_string(kShovelNameArgument, context_.status.id.name);
    fixed.add_string(
        kPurposeArgument, end_.exchange == kEventExchange ? kEventsPurpose : kShovelPurpose);
    if (with_arguments)
        method.arguments = merge_headers(method.arguments.view(), end_.queue_arguments);
    method.arguments = merge_headers(method.arguments.view(), fixed);
    const auto leave_out_arguments = [this](const std::string& reason) {
        context_.warn("src-queue-args are left out: " + reason);
        declare(false);
    };
    if (method.arguments.find("x-queue-type").value_or(amqp::FieldValue{}).string() == "stream")
        return leave_out_arguments("the shovel's queue cannot be a stream");
    const bool may_retry = with_arguments && !end_.queue_arguments.empty();
    const auto on_reply = [this, may_retry, leave_out_arguments](const AmqpEndpoint::Reply& reply) {
        if (reply.has_value()) return point_at(std::get<amqp::QueueDeclareOk>(*reply), true);
        if (reply.error().code == 406 && may_retry) return leave_out_arguments(reply.error().text);
        failed_(reply.error().text);
    };
    source_->call(kSetupChannel, method, on_reply);
}

Bytes OwnQueues::pointer_for(const Bytes& exchange, const Bytes& key) const {
    return queue_pointer_name(
        identity_.text, context_.status.id, exchange, key, end_.queue_arguments);
}

std::vector<amqp::Method> OwnQueues::pointing_at(const Bytes& queue) const {
    return {
        queue_pointer(pointer(), context_.status.id.name, queue),
        amqp::QueueBind{.queue = queue, .exchange = pointer()}};
}

void OwnQueues::point_at(const amqp::QueueDeclareOk& fresh, bool may_replace) {
    if (pointer().empty()) return remember(fresh);
    const auto on_done = [this, fresh, may_replace](const EndpointError* error) {
        if (!error) return remember(fresh);
        const std::optional<Bytes> earlier = queue_pointed_at(*error);
        if (!earlier) return use_without_pointer(fresh, error->text);
        follow_pointer(*earlier, fresh, may_replace);
    };
    source_->call_all(kSetupChannel, pointing_at(fresh.queue), on_done);
}

/// The earlier queue replaces the fresh one.
void OwnQueues::follow_pointer(
    const Bytes& name, const amqp::QueueDeclareOk& fresh, bool may_replace) {
    const auto on_reply = [this, name, fresh, may_replace](const AmqpEndpoint::Reply& reply) {
        // A broker that has moved away with its data has stored the name, and needs no pointer.
        const bool is_taken = reply.has_value() && !identity_.is_configured &&
                              std::get<amqp::QueueDeclareOk>(*reply).consumer_count > 0;
        if (is_taken || (reply.has_error() && is_missing_queue(reply.error()))) {
            if (is_taken) context_.warn(fmt::format("another consumer reads '{}'", name));
            if (!may_replace) return use_without_pointer(fresh, "its pointer keeps changing");
            const amqp::ExchangeDelete stale{.exchange = pointer()};
            return source_->call(
                kSetupChannel, stale, [this, fresh](const auto&) { point_at(fresh, false); });
        }
        // A queue whose node is down must not be abandoned.
        if (reply.has_error() && reply.error().code != 404)
            return use_without_pointer(fresh, reply.error().text);
        const amqp::QueueDelete deletion{.queue = fresh.queue};
        source_->call(kSetupChannel, deletion, [this, earlier = reply](const auto&) {
            if (earlier.has_error()) return failed_(earlier.error().text);
            remember(std::get<amqp::QueueDeclareOk>(*earlier));
        });
    };
    source_->call(kSetupChannel, amqp::QueueDeclare{.queue = name, .passive = true}, on_reply);
}

void OwnQueues::use_without_pointer(const amqp::QueueDeclareOk& fresh, const std::string& reason) {
    context_.warn("this broker cannot find its queue again if it loses its data: " + reason);
    remember(fresh);
}

void OwnQueues::remember(const amqp::QueueDeclareOk& queue) {
    if (queues().size() >= kOwnQueuesMax) queues().pop_back();
    queues().insert(
        queues().begin(), {queue.queue, uri_, binding().exchange, binding().routing_key});
    context_.store_progress();
    use(queue);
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
        is_same ? on_bound(false) : unbind_old();
    });
}

void OwnQueues::schedule_rebind() {
    rebind_at_ = context_.endpoints.clock.now().monotonic + rebind_delay_;
}

/// A stored queue may lack its pointer. The default identity changes at each boot, and would add a
/// pointer each time.
void OwnQueues::on_bound(bool has_new_binding) {
    const auto finish = [this](const EndpointError*) {
        schedule_rebind();
        ready_(queue_);
    };
    if (pointer().empty() || !(has_new_binding || identity_.is_configured)) return finish(nullptr);
    source_->call_all(kSetupChannel, pointing_at(queue_.queue), finish);
}

/// No broker reports that a binding or its exchange was deleted. An error does not fail the source,
/// because the queue may still have messages.
void OwnQueues::bind_again() {
    // The reply may stay behind deliveries that the link has no room for.
    schedule_rebind();
    source_->call(kSetupChannel, binding(), [this](const AmqpEndpoint::Reply& reply) {
        if (!source_) return;
        rebind_error_ = reply.has_error() ? reply.error().text : "";
        schedule_rebind();
        const amqp::QueueDeclare passive{.queue = queue_.queue, .passive = true};
        source_->call(kSetupChannel, passive, [this](const AmqpEndpoint::Reply& counted) {
            if (counted.has_value())
                is_shared_ = std::get<amqp::QueueDeclareOk>(*counted).consumer_count > 1;
        });
    });
}

/// An error is ignored, because the user may have lost its access to the old exchange.
void OwnQueues::unbind_old() {
    const OwnQueue& old = queues().front();
    std::vector<amqp::Method> methods{
        amqp::QueueUnbind{.queue = old.name, .exchange = old.exchange, .routing_key = old.key}};
    // The earlier parameter must not find a queue that has another binding.
    if (const Bytes stale = pointer_for(old.exchange, old.key); !stale.empty())
        methods.emplace_back(amqp::ExchangeDelete{.exchange = stale});
    source_->call_all(kSetupChannel, std::move(methods), [this](const EndpointError*) {
        if (!end_.exchange) return ready_({});
        queues().front().exchange = *end_.exchange;
        queues().front().key = end_.exchange_key.value_or("");
        on_bound(true);
    });
}

std::string OwnQueues::warning() const {
    if (!rebind_error_.empty()) return "its queue cannot be bound: " + rebind_error_;
    if (is_shared_ && source_)
        return fmt::format(
            "its queue '{}' has a second consumer, which takes a part of the messages; each broker "
            "needs its own shovel.identity",
            queue_.queue);
    const std::size_t first_unread = end_.exchange ? 1 : 0;
    if (queues().size() <= first_unread) return {};
    const OwnQueue& unread = queues()[first_unread];
    return fmt::format(
        "its earlier queue '{}' at {} is not read, and keeps its messages",
        unread.name,
        unread.uri);
}

/// A broker with the same identity may have the queue by now, so that one keeps its binding.
void OwnQueues::delete_from(
    AmqpEndpoint& endpoint, std::size_t index, const std::function<void()>& done) const {
    if (index == queues().size()) return done();
    const OwnQueue& own = queues()[index];
    const auto next = [this, &endpoint, index, own, done](std::uint32_t messages) {
        if (messages > 0) context_.warn(kept_queue_text(own.name, own.uri, messages));
        delete_from(endpoint, index + 1, done);
    };
    const bool is_quorum = declared_type(end_.queue_arguments) == QueueType::quorum;
    if (identity_.is_configured) return delete_if_empty(endpoint, own.name, is_quorum, next);
    const amqp::QueueUnbind unbind{
        .queue = own.name, .exchange = own.exchange, .routing_key = own.key};
    endpoint.call(kSetupChannel, unbind, [&endpoint, own, is_quorum, next](const auto&) {
        delete_if_empty(endpoint, own.name, is_quorum, next);
    });
}

void OwnQueues::delete_all(const Bytes& connection_name, const std::function<void()>& done) {
    if (queues().empty()) return done();
    const auto left = std::make_shared<std::size_t>(end_.uris.size());
    const auto on_end = [left, done](const auto&...) {
        if (--*left == 0) done();
    };
    for (const LinkUri& uri : end_.uris) {
        const auto on_open = [this, index = deleting_.size(), on_end] {
            delete_from(*deleting_[index], 0, on_end);
        };
        deleting_.push_back(
            std::make_unique<AmqpEndpoint>(
                context_.endpoints, uri, connection_name, AmqpEndpoint::Events{on_open, on_end}));
    }
}

}  // namespace lvt::broker
