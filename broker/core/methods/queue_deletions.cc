#include "broker/core/methods/queue_deletions.h"

#include "broker/core/context/sessions.h"
#include "broker/core/delivery/queue_limits.h"
#include "broker/core/methods/queue_methods.h"
#include "broker/core/remote/remote_queues.h"
#include "broker/core/topology/topology_errors.h"

namespace lvt::broker {

using amqp::AmqpError;
using amqp::ReplyCode;

namespace {

/// A turn removes this many bindings of one queue.
constexpr std::size_t kUnboundAtOnce = 1'000;
/// Removing a binding costs as much as settling this many messages.
constexpr std::size_t kUnbindCost = 30;

/// Returns true if another member of a shared subscription may rely on its queue.
bool has_other_member(Sessions& sessions, std::uint64_t session, const Queue& queue) {
    return queue.last_left_by != session ||
           std::ranges::any_of(queue.joining, [&](const ChannelKey& key) {
               const ChannelState* const channel = sessions.find_channel(key);
               return channel && channel->session->number != session;
           });
}

AmqpError deletion_refused(const VirtualHost& vhost, const AdminReply& verdict) {
    if (verdict.outcome == AdminOutcome::unavailable) return no_verdict_error();
    const char* const why = verdict.outcome == AdminOutcome::in_use ? "in use" : "not empty";
    return {
        ReplyCode::precondition_failed,
        fmt::format("queue '{}' in vhost '{}' {}", verdict.text, vhost.name(), why)};
}

Done check_conditions_supported(const QueueEntry& queue, const amqp::QueueDelete& method) {
    if (queue.settings.type != QueueType::quorum || (!method.if_empty && !method.if_unused))
        return {};
    return AmqpError{
        ReplyCode::not_implemented,
        fmt::format(
            "cannot delete queue '{}' in vhost '{}'. queue.delete operations with {} flag set are "
            "not supported by quorum queues",
            queue.name,
            queue.vhost->name(),
            method.if_unused ? "if-unused" : "if-empty")};
}

}  // namespace

Done QueueDeletions::report_missing(ChannelState& channel, bool no_wait) {
    sessions_.reply_unchanged(channel, true, no_wait, amqp::QueueDeleteOk{0});
    return {};
}

Done QueueDeletions::run(ChannelState& channel, const amqp::QueueDelete& method) {
    LVT_TRY_ASSIGN(const auto name, resolve_queue_name(channel, method.queue));
    const SessionState& session = *channel.session;
    const Bytes stripped = without_line_ends(name);
    LVT_TRY(check_right(core_.topology, session, Right::configure, "queue", stripped));
    QueueEntry* const entry = session.vhost->find_queue(stripped);
    if (!entry) return report_missing(channel, method.no_wait);
    if (!entry->here && remote_.wait_for_deletion(channel, *entry, method)) return {};
    if (is_locked(*entry, session)) return locked(*entry);
    if (!entry->here) return remote_.remove(channel, *entry, method);
    LVT_TRY(check_conditions_supported(*entry, method));
    // As in RabbitMQ, a stream ignores both conditions and reports no messages.
    DeletionConditions conditions{method.if_empty && !entry->is_stream, {}};
    if (method.if_unused && !entry->is_stream)
        conditions.is_used = [](const Queue& queue) { return !queue.consumers.empty(); };
    auto again = [id = session.id, number = channel.id, method] {
        return Perform{id, number, std::make_unique<amqp::Method>(method)};
    };
    return delete_here(channel, *entry->here, {std::move(conditions), method.no_wait, again});
}

Done QueueDeletions::run(ChannelState& channel, const LeaveGroup& command) {
    const SessionState& session = *channel.session;
    QueueEntry* const entry = session.vhost->find_queue(*command.queue);
    if (!entry) return report_missing(channel, false);
    if (is_locked(*entry, session)) return locked(*entry);
    if (!entry->here) return remote_.leave_group(channel, *entry);
    // A stream is the operator's, so no group ends it.
    const auto is_used = [this, number = session.number](const Queue& queue) {
        return queue.stream || !queue.consumers.empty() ||
               has_other_member(sessions_, number, queue);
    };
    auto again = [id = session.id, number = channel.id, name = entry->name] {
        return LeaveGroup{id, number, name};
    };
    return delete_here(channel, *entry->here, {{false, is_used}, false, again});
}

Done QueueDeletions::run(ChannelState& channel, const DeleteLeftover& command) {
    const QueueEntry* const entry = channel.session->vhost->find_queue(*command.queue);
    if (!entry) return report_missing(channel, false);
    if (entry->here || !entry->exclusive)
        return run(channel, amqp::QueueDelete{.queue = entry->name});
    // The client has taken its ID over from a node that has not answered the claim.
    LVT_TRY(check_right(core_.topology, *channel.session, Right::configure, "queue", entry->name));
    const auto reply = [this](ChannelState& waiting) -> Done {
        sessions_.reply(waiting, amqp::QueueDeleteOk{0});
        return {};
    };
    return changes_.make<amqp::QueueDelete>(
        channel, DeleteQueue{entry->vhost->name(), entry->name, entry->uid}, reply);
}

Done QueueDeletions::delete_here(ChannelState& channel, Queue& queue, Request request) {
    if (awaits_claims(queue, core_.now.monotonic))
        return sessions_.wait_for_queue(channel, queue, request.again()), Done();
    const DeletionConditions& conditions = request.conditions;
    const AdminReply verdict = check_conditions(core_, queue, conditions);
    if (verdict.outcome != AdminOutcome::done) return deletion_refused(*queue.entry.vhost, verdict);
    if (core_.clustered()) return delete_in_cluster(channel, queue, std::move(request)), Done();
    // A large number of bindings is removed over several turns first, so that no client sees a
    // half-deleted queue. A condition could fail in a later turn, when they are gone.
    if (!conditions.if_empty && !conditions.is_used &&
        core_.topology.unbind_most(queue.entry, kUnboundAtOnce)) {
        core_.client_work.add_settles(kUnboundAtOnce * kUnbindCost);
        sessions_.park(channel, request.again(), ParkReason::turn);
        return {};
    }
    const amqp::QueueDeleteOk ok{static_cast<std::uint32_t>(queue.stream ? 0 : verdict.count)};
    if (queue.persistent) channel.last_ticket = core_.commits.ticket();
    if (!request.no_wait && queue.persistent)
        sessions_.reply_when_durable(channel, ok);
    else if (!request.no_wait)
        sessions_.reply(channel, ok);
    definitions_.drop_queue(queue.entry);
    return {};
}

void QueueDeletions::delete_in_cluster(ChannelState& channel, Queue& queue, Request request) {
    const bool is_plain = !request.conditions.if_empty && !request.conditions.is_used;
    const std::uint64_t ready = is_plain && !queue.stream ? listed_ready(queue) : 0;
    Proposal::Client client{key_of(channel), {}};
    client.after =
        [this, no_wait = request.no_wait, again = std::move(request.again), ready, uid = queue.uid](
            ChannelState& waiting, const AdminReply& reply) {
            if (reply.outcome == AdminOutcome::done) {
                const amqp::QueueDeleteOk ok{static_cast<std::uint32_t>(ready + reply.count)};
                if (!no_wait) sessions_.reply(waiting, ok);
            } else if (!core_.topology.find_queue(uid)) {
                waiting.deferred.push_front(again());
            } else {
                sessions_.fail(
                    waiting,
                    caused_by<amqp::QueueDelete>(deletion_refused(*waiting.session->vhost, reply)));
            }
        };
    changes_.pause_client(channel);
    if (is_plain) return (void)changes_.propose_deletion(queue.entry, std::move(client));
    closing_.judge(
        queue, std::move(request.conditions), [this, client](const AdminReply& reply) mutable {
            changes_.resume_client(client, reply);
        });
}

}  // namespace lvt::broker
