#include "broker/core/methods/queue_methods.h"

#include "broker/core/api/tables.h"
#include "broker/core/context/access_waits.h"
#include "broker/core/context/deprecation.h"
#include "broker/core/context/sessions.h"
#include "broker/core/definitions/default_queue_type.h"
#include "broker/core/definitions/session_expiry.h"
#include "broker/core/delivery/dispatcher.h"
#include "broker/core/delivery/queue_limits.h"
#include "broker/core/message/reply_to.h"
#include "broker/core/methods/event_access.h"
#include "broker/core/remote/remote_queues.h"
#include "broker/core/replication/shard_placement.h"
#include "broker/core/topology/argument_check.h"
#include "broker/core/topology/argument_rules.h"
#include "broker/core/topology/configured_rules.h"
#include "broker/core/topology/definition_size.h"
#include "broker/core/topology/queue_arguments.h"
#include "broker/core/topology/topology_errors.h"
#include "protocol/base/utf8.h"

namespace lvt::broker {

using amqp::AmqpError;
using amqp::ReplyCode;

namespace {

/// Records the deprecated features that a declaration uses. A denied feature fails it, unless the
/// queue exists already.
Done check_deprecated(
    CoreContext& core, const SessionState& session, const amqp::QueueDeclare& declare) {
    const auto version = declare.arguments.find("x-queue-version");
    const std::pair<DeprecatedFeature, bool> uses[] = {
        {DeprecatedFeature::transient_nonexcl_queues, !declare.durable && !declare.exclusive},
        {DeprecatedFeature::queue_master_locator,
         declare.arguments.find("x-queue-master-locator").has_value()},
        {DeprecatedFeature::classic_queue_version_1, version && version->integer() == 1}};
    for (const auto& [feature, used] : uses) {
        if (used && !use_deprecated(core, session, feature, declare.queue) &&
            !session.vhost->find_queue(declare.queue))
            return deprecated_feature_denied(feature);
    }
    return {};
}

amqp::QueueDeclareOk declare_ok(const Queue& queue) {
    return {
        queue.entry.name,
        static_cast<std::uint32_t>(listed_ready(queue)),
        static_cast<std::uint32_t>(queue.consumers.size())};
}

/// Returns precondition_failed if the virtual host has reached its limit of queues.
Done check_queue_limit(const Topology& topology, const VirtualHost& vhost, ByteView name) {
    const auto limit = find_limit(topology.definitions(vhost.name()).limits, "max-queues");
    std::size_t count = vhost.queues().size();
    for (const ShortView table : {kRetainedTable, kSessionTable})
        count -= vhost.find_queue(table) ? 1 : 0;
    if (!limit || count < *limit) return {};
    return AmqpError{
        ReplyCode::precondition_failed,
        fmt::format(
            "cannot declare queue '{}': queue limit in vhost '{}' ({}) is reached",
            name,
            vhost.name(),
            *limit)};
}

/// Removes x-name-prefix, which is no property of the queue. Returns its value if it is a string.
Bytes take_name_prefix(amqp::Table& arguments) {
    constexpr ByteView kName = "x-name-prefix";
    const auto given = arguments.find(kName);
    if (!given) return {};
    Bytes prefix = without_line_ends(given->string().value_or(""));
    amqp::Table others;
    for (const auto& [name, value] : arguments.view())
        if (name != kName) others.add_value(name, value);
    arguments = std::move(others);
    return prefix;
}

amqp::AmqpResult<Bytes> generate_queue_name(
    CoreContext& core, const SessionState& session, ByteView prefix) {
    constexpr ByteView kDefaultPrefix = "amq.gen";
    constexpr std::size_t kPrefixBytesMax = 64;
    if (prefix.size() > kPrefixBytesMax || !is_utf8(prefix))
        return AmqpError{
            ReplyCode::precondition_failed,
            fmt::format("x-name-prefix must be UTF-8 within the {}-byte limit", kPrefixBytesMax)};
    if (prefix.starts_with("amq.") && !prefix.starts_with(kDefaultPrefix))
        return reserved_name("queue", prefix);
    Bytes name = fmt::format("{}-{}", prefix.empty() ? kDefaultPrefix : prefix, core.random.name());
    AccessAttempt* const attempt = session.access ? session.access->running : nullptr;
    if (!attempt) return name;
    if (attempt->generated_name.empty()) attempt->generated_name = std::move(name);
    return attempt->generated_name;
}

/// A client could otherwise escape an operator policy by declaring a parking queue.
Done check_purpose(
    const Topology& topology, const SessionState& session, const amqp::QueueDeclare& declare) {
    const RoleRules& rules = rules_of(role_of(declare.queue, declare.arguments));
    if (session.owner || !rules.needs_administrator) return {};
    if (topology.rights_of(session).has_tag("administrator")) return {};
    return AmqpError{
        ReplyCode::access_refused,
        fmt::format(
            "cannot declare queue '{}': x-internal-purpose 'parking' is reserved for links",
            declare.queue)};
}

void note_joining(Sessions& sessions, Queue& queue, const ChannelState& channel) {
    if (channel.joined_group != queue.entry.name) return;
    std::vector<ChannelKey>& keys = queue.joining;
    // Only a full list is searched, so that a wave of members does not take quadratic time.
    if (keys.size() == keys.capacity()) {
        std::erase_if(keys, [&](const ChannelKey& key) { return !sessions.find_channel(key); });
        std::ranges::sort(keys, {}, &ChannelKey::incarnation);
        keys.erase(std::ranges::unique(keys, {}, &ChannelKey::incarnation).begin(), keys.end());
        keys.reserve(2 * keys.size());
    }
    keys.push_back(key_of(channel));
}

/// Returns an error if the queue exists, and does not match the declaration.
Done check_existing(const SessionState& session, const amqp::QueueDeclare& method) {
    const QueueEntry* const queue = session.vhost->find_queue(method.queue);
    if (!queue) return {};
    if (is_locked(*queue, session) || queue->exclusive != method.exclusive) return locked(*queue);
    return check_equivalent(*queue, method, session.vhost->name());
}

}  // namespace

amqp::AmqpResult<Bytes> resolve_queue_name(const ChannelState& channel, ByteView name) {
    if (!name.empty()) return Bytes(name);
    if (channel.last_queue.empty()) {
        return AmqpError{ReplyCode::not_found, "no previously declared queue"};
    }
    return channel.last_queue;
}

Done check_forwarding(
    const Topology& topology, const SessionState& session, ByteView kind, ByteView name,
    const std::optional<Bytes>& target) {
    if (!target) return {};
    LVT_TRY(check_right(topology, session, Right::read, kind, name));
    const ByteView to = target->empty() ? ByteView("amq.default") : *target;
    return check_right(topology, session, Right::write, "exchange", to);
}

amqp::AmqpResult<QueueEntry*> QueueMethods::find_accessible(ChannelState& channel, ByteView name) {
    VirtualHost& vhost = *channel.session->vhost;
    QueueEntry* const entry = vhost.find_queue(name);
    if (!entry) return not_found("queue", name, vhost);
    if (is_locked(*entry, *channel.session)) return locked(*entry);
    Queue* const queue = entry->here.get();
    // Pending deliveries go out first, so that counts and basic.get see only the rest.
    if (queue && (queue->listed_to_run || queue->needs_limit_checks)) dispatcher_.run(*queue);
    return entry;
}

amqp::AmqpResult<QueueEntry*> QueueMethods::find_readable(ChannelState& channel, ByteView name) {
    LVT_TRY_ASSIGN(const auto resolved, resolve_queue_name(channel, name));
    LVT_TRY(check_right(core_.topology, *channel.session, Right::read, "queue", resolved));
    auto found = find_accessible(channel, resolved);
    if (found.has_error() || !(*found)->rules().has_events) return found;
    LVT_TRY(check_event_reader(
        core_, *channel.session, fmt::format("access to the events in queue '{}'", resolved)));
    return found;
}

Done QueueMethods::run(ChannelState& channel, const amqp::QueueDeclare& method) {
    SessionState& session = *channel.session;
    VirtualHost& vhost = *session.vhost;
    amqp::QueueDeclare declare = method;
    declare.queue = without_line_ends(method.queue);
    if (declare.queue.starts_with(kReplyTo)) {
        if (const auto done = replies_.declare(channel, method)) return *done;
    }
    const QueueEntry* const known = vhost.find_queue(declare.queue);
    if (known && !known->here && remote_.wait_for_deletion(channel, *known, method)) return {};
    // The client's node has yet to learn that the queue is deleted.
    if (!known && remote_.return_to_origin(channel)) return {};
    if (known && known->here && awaits_claims(*known->here, core_.now.monotonic))
        return sessions_.wait_for_queue(channel, *known->here, perform_again(channel, method)),
               Done();
    if (method.passive) return declare_passive(channel, declare);
    if (declare.queue.starts_with("amq.")) return reserved_name("queue", declare.queue);
    const Bytes name_prefix = take_name_prefix(declare.arguments);
    complete_queue_type(declare, vhost, core_.topology, core_.options.features);
    if (declare.queue.empty()) {
        if (const QueueType type = declared_type(declare.arguments); type != QueueType::classic)
            return AmqpError{
                ReplyCode::precondition_failed,
                fmt::format(
                    "Cannot declare a server-named queue for type rabbit_{}_queue",
                    queue_type_name(type))};
        LVT_TRY_ASSIGN(declare.queue, generate_queue_name(core_, session, name_prefix));
    }
    LVT_TRY(check_right(core_.topology, session, Right::configure, "queue", declare.queue));
    LVT_TRY(check_deprecated(core_, session, declare));
    const QueueEntry* const queue = vhost.find_queue(declare.queue);
    if (!queue) return make(channel, declare);
    if (session.traits.changes_expiry && queue->persistent && !declare.auto_delete &&
        !declare.exclusive &&
        rules_of(role_of(queue->name, declare.arguments, queue->is_stream)).changes_expiry &&
        changes_only_expiry(with_expiry_of(declare.arguments, *queue), queue->arguments))
        return change_expiry(channel, *queue, declare);
    return answer(channel, declare);
}

Done QueueMethods::change_expiry(
    ChannelState& channel, const QueueEntry& queue, const amqp::QueueDeclare& method) {
    LVT_TRY(check_queue_arguments(method, queue.name, queue.vhost->name()));
    PutQueue put = definition_of(queue);
    // If the queue is deleted meanwhile, the command creates a new one.
    put.uid = {};
    put.arguments = with_expiry_of(method.arguments, queue);
    return changes_.make<amqp::QueueDeclare>(
        channel, std::move(put), [this, method](ChannelState& c) { return answer(c, method); });
}

Done QueueMethods::declare_passive(ChannelState& channel, const amqp::QueueDeclare& method) {
    LVT_TRY(check_any_right(core_.topology, *channel.session, "queue", method.queue));
    LVT_TRY_ASSIGN(const auto found, find_accessible(channel, method.queue));
    Queue* const queue = found->here.get();
    if (!queue) return remote_.declare(channel, *found, method.no_wait);
    queue_limits_.touch(*queue);
    note_joining(sessions_, *queue, channel);
    channel.last_queue = method.queue;
    sessions_.reply_unchanged(channel, queue->persistent, method.no_wait, declare_ok(*queue));
    return {};
}

Done QueueMethods::make(ChannelState& channel, const amqp::QueueDeclare& method) {
    SessionState& session = *channel.session;
    VirtualHost& vhost = *session.vhost;
    const Bytes& name = method.queue;
    LVT_TRY(check_queue_limit(core_.topology, vhost, name));
    Done allowed = check_new_queue(
        core_.topology, core_.options.rules.limits, name, declared_type(method.arguments));
    if (allowed.has_value()) allowed = check_purpose(core_.topology, session, method);
    if (allowed.has_error()) return allowed;
    LVT_TRY_ASSIGN(
        const auto dead_letters,
        exchange_argument(method.arguments, "x-dead-letter-exchange", "queue", name, vhost.name()));
    LVT_TRY(check_forwarding(core_.topology, session, "queue", name, dead_letters));
    LVT_TRY(check_queue_arguments(method, name, vhost.name()));
    PutQueue put{
        vhost.name(),
        name,
        {},
        method.durable,
        method.auto_delete,
        method.exclusive,
        method.arguments,
        {}};
    put.is_stream = declared_type(put.arguments) == QueueType::stream;
    LVT_TRY(core_.pinned.check_definitions(added_size(core_.topology, put)));
    put.home = placement_for(core_, put);
    return changes_.make<amqp::QueueDeclare>(
        channel, std::move(put), [this, method](ChannelState& c) { return answer(c, method); });
}

Done QueueMethods::answer(ChannelState& channel, const amqp::QueueDeclare& method) {
    SessionState& session = *channel.session;
    const QueueEntry* const queue = session.vhost->find_queue(method.queue);
    if (!queue) {
        // The queue was created, and deleted again while the other nodes applied the declaration.
        channel.last_queue = method.queue;
        if (!method.no_wait) sessions_.reply(channel, amqp::QueueDeclareOk{method.queue, 0, 0});
        return {};
    }
    LVT_TRY(check_existing(session, method));
    if (!queue->here) {
        Done asked = remote_.declare(channel, *queue, method.no_wait);
        if (asked.has_error() || method.queue.starts_with("amq.")) return asked;
        // If the queue ends before the answer comes, the method creates it again.
        if (channel.parked == ParkReason::leader)
            channel.deferred.front() = perform_again(channel, method);
        else if (channel.remote && channel.remote->asked)
            channel.remote->again = perform_again(channel, method);
        return {};
    }
    ++core_.stats.queues_declared;
    // The client takes it for a new queue, which waits for its first consumer.
    if (std::exchange(queue->here->awaits_auto_delete, false)) queue->here->had_consumer = false;
    queue_limits_.touch(*queue->here);
    note_joining(sessions_, *queue->here, channel);
    channel.last_queue = method.queue;
    sessions_.reply_unchanged(channel, queue->persistent, method.no_wait, declare_ok(*queue->here));
    return {};
}

Done QueueMethods::run(ChannelState& channel, const amqp::QueuePurge& method) {
    LVT_TRY_ASSIGN(const auto found, find_readable(channel, method.queue));
    // A table holds the state of other clients, such as their sessions.
    if (const Bytes& name = found->name; found->rules().is_table)
        LVT_TRY(check_right(core_.topology, *channel.session, Right::configure, "queue", name));
    if (found->is_stream) return not_for_streams("queue.purge", *found);
    if (!found->here) return remote_.purge(channel, *found, method.no_wait);
    Queue& queue = *found->here;
    LVT_TRY(check_purgeable(queue));
    if (must_delay_purge(core_, queue))
        return sessions_.wait_for_queue(channel, queue, perform_again(channel, method)), Done();
    const auto count = static_cast<std::uint32_t>(dispatcher_.purge(queue));
    if (queue.persistent) channel.last_ticket = core_.commits.ticket();
    if (method.no_wait) return {};
    if (queue.persistent)
        sessions_.reply_when_durable(channel, amqp::QueuePurgeOk{count});
    else
        sessions_.reply(channel, amqp::QueuePurgeOk{count});
    return {};
}

}  // namespace lvt::broker
