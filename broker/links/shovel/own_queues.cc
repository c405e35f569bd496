#include "broker/links/shovel/own_queues.h"

#include "broker/core/api/link_queues.h"
#include "broker/core/matching/consistent_hash.h"
#include "broker/core/topology/topology.h"
#include "broker/links/shovel/shovel_properties.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

namespace lvt::broker {

namespace {

constexpr std::int64_t kOwnQueueExpiryMs = std::int64_t{7} * 24 * 3600 * 1000;
/// A shovel remembers its queues at this many sources.
constexpr std::size_t kOwnQueuesMax = 16;
/// The name must be short enough to appear whole in the source's errors.
constexpr std::size_t kShownNameMax = 48;

/// A queue whose node is down gives 404 too, with another text.
bool is_missing_queue(const EndpointError& error) {
    return error.text.find("no queue") != std::string::npos;
}

}  // namespace

/// The result must stay the same in later versions. It depends on the binding, because a broker
/// without data could not remove an earlier one.
Bytes own_queue_name(const Bytes& broker, const LinkId& shovel, const ShovelEnd& end) {
    // A client could declare a queue with a known name first, and read the events without the tag.
    if (!end.exchange || end.exchange == kEventExchange || broker.empty()) return {};
    Bytes identity;
    for (const Bytes& part :
         {broker, shovel.vhost, shovel.name, *end.exchange, end.exchange_key.value_or("")})
        identity += fmt::format("{}:{}", part.size(), part);
    Bytes shown = shovel.name.substr(0, kShownNameMax);
    const auto is_unusual = [](unsigned char c) {
        return c >= 0x80 || (!std::isalnum(c) && c != '-');
    };
    std::ranges::replace_if(shown, is_unusual, '_');
    return fmt::format("{}{}.{:016x}", kShovelQueuePrefix, shown, hash_of(identity));
}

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
    if (index == queues().size()) return end_.exchange ? find_by_name() : ready_({});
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

/// An existing queue is used whatever its arguments are.
void OwnQueues::find_by_name() {
    if (name_.empty()) return declare({}, true);
    const amqp::QueueDeclare passive{.queue = name_, .passive = true};
    source_->call(kSetupChannel, passive, [this](const AmqpEndpoint::Reply& reply) {
        if (reply.has_value()) {
            const auto& queue = std::get<amqp::QueueDeclareOk>(*reply);
            if (may_share_ || queue.consumer_count == 0) return remember(queue);
            // A broker that has moved away with its data still has the name.
            return use_server_name(fmt::format("another broker uses '{}'", name_));
        }
        if (is_missing_queue(reply.error())) return declare(name_, true);
        is_forbidden(reply.error()) ? use_server_name(reply.error().text)
                                    : failed_(reply.error().text);
    });
}

/// src-queue-args apply, unless the source rejects them. The source's default queue type does not,
/// because it may be a stream, which the shovel would read from its end.
void OwnQueues::declare(const Bytes& name, bool with_arguments) {
    amqp::QueueDeclare method{.queue = name, .durable = true};
    method.arguments.add_long("x-expires", kOwnQueueExpiryMs).add_string("x-queue-type", "classic");
    amqp::Table fixed;
    fixed.add_string(kShovelNameArgument, context_.status.id.name);
    if (end_.exchange == kEventExchange) fixed.add_string(kPurposeArgument, kEventsPurpose);
    if (with_arguments)
        method.arguments = merge_headers(method.arguments.view(), end_.queue_arguments);
    method.arguments = merge_headers(method.arguments.view(), fixed);
    const auto leave_out_arguments = [this, name](const std::string& reason) {
        context_.warn("src-queue-args are left out: " + reason);
        declare(name, false);
    };
    if (method.arguments.find("x-queue-type").value_or(amqp::FieldValue{}).string() == "stream")
        return leave_out_arguments("the shovel's queue cannot be a stream");
    const bool may_retry = with_arguments && !end_.queue_arguments.empty();
    const auto on_reply = [this, is_named = !name.empty(), may_retry, leave_out_arguments](
                              const AmqpEndpoint::Reply& reply) {
        if (reply.has_value()) {
            const auto& queue = std::get<amqp::QueueDeclareOk>(*reply);
            const bool is_new = queue.message_count == 0 && queue.consumer_count == 0;
            return is_named && is_new ? check_permissions(queue) : remember(queue);
        }
        if (reply.error().code == 406 && may_retry) return leave_out_arguments(reply.error().text);
        if (is_named) return use_server_name(reply.error().text);
        failed_(reply.error().text);
    };
    source_->call(kSetupChannel, method, on_reply);
}

/// A user who may declare the queue need not be allowed to bind and read it. The queue is empty and
/// has no binding yet, so these methods change nothing.
void OwnQueues::check_permissions(const amqp::QueueDeclareOk& queue) {
    const amqp::QueueUnbind unbind{
        .queue = name_, .exchange = binding().exchange, .routing_key = binding().routing_key};
    const auto on_checked = [this, queue](const EndpointError* error) {
        if (!error || !is_forbidden(*error)) return remember(queue);
        const amqp::QueueDelete deletion{.queue = name_, .if_empty = true};
        source_->call(kSetupChannel, deletion, [this, cause = error->text](const auto&) {
            use_server_name(cause);
        });
    };
    source_->call_all(kSetupChannel, {amqp::BasicGet{.queue = name_}, unbind}, on_checked);
}

bool OwnQueues::is_forbidden(const EndpointError& error) const {
    return error.code == 403 && error.text.find(name_) != std::string::npos;
}

void OwnQueues::use_server_name(const std::string& reason) {
    context_.warn(
        "the source names the shovel's queue, which this broker cannot find again if it loses its "
        "data: " +
        reason);
    declare({}, true);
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
        is_same ? on_bound() : unbind_old();
    });
}

void OwnQueues::schedule_rebind() {
    rebind_at_ = context_.endpoints.clock.now().monotonic + rebind_delay_;
}

void OwnQueues::on_bound() {
    schedule_rebind();
    ready_(queue_);
}

/// No broker reports that a binding or its exchange was deleted. An error does not fail the source,
/// because the queue may still have messages.
void OwnQueues::bind_again() {
    rebind_at_.reset();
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
    if (is_shared_ && source_)
        return fmt::format(
            "its queue '{}' has a second consumer, which takes a part of the messages; each broker "
            "needs its own shovel.identity",
            queue_.queue);
    const std::size_t first_unread = end_.exchange ? 1 : 0;
    if (queues().size() <= first_unread) return {};
    const OwnQueue& unread = queues()[first_unread];
    return fmt::format(
        "its earlier queue '{}' at {} is not read, and keeps its messages until it expires",
        unread.name,
        unread.uri);
}

void OwnQueues::delete_all(const Bytes& connection_name, const std::function<void()>& done) {
    std::vector<amqp::Method> methods;
    // A new shovel of the same name may have the queue by now. RabbitMQ can check that only for a
    // classic queue. A refusal skips the later methods, so the queue in use comes last.
    const bool spares = may_share_ && !end_.queue_arguments.find("x-queue-type");
    for (const OwnQueue& one : std::vector(queues().rbegin(), queues().rend()))
        if (const bool is_derived = one.name == name_; !is_shared_ || !is_derived)
            methods.emplace_back(
                amqp::QueueDelete{.queue = one.name, .if_unused = spares && is_derived});
    if (methods.empty()) return done();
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
