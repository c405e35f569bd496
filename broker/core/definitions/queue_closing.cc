#include "broker/core/definitions/queue_closing.h"

#include "broker/core/context/peers.h"
#include "broker/core/definitions/cluster_changes.h"
#include "broker/core/definitions/definitions.h"
#include "broker/core/definitions/service_list.h"
#include "broker/core/delivery/hidden_messages.h"
#include "broker/core/delivery/queue_limits.h"
#include "broker/core/remote/consumer_failover.h"
#include "broker/core/remote/publish_retries.h"
#include "broker/core/topology/queue_parameter.h"
#include "broker/core/topology/topology_errors.h"

namespace lvt::broker {
namespace {

/// A node that cannot send its marker yet is asked again after this time.
constexpr Milliseconds kQuestionInterval{250};

AdminReply undecided() { return {AdminOutcome::unavailable, no_verdict_error().text, 0}; }

ChangeDefinitions verdict_on(
    storage::QueueUid queue, std::uint64_t token, MetadataCommand verdict) {
    return expecting(closing_name(queue), std::to_string(token), std::move(verdict));
}

}  // namespace

AdminReply check_conditions(
    const CoreContext& core, const Queue& queue, const DeletionConditions& conditions) {
    const std::uint64_t ready = listed_ready(queue);
    if (conditions.is_used && conditions.is_used(queue))
        return {AdminOutcome::in_use, queue.entry.name, 0};
    if (conditions.if_empty && (ready > 0 || has_hidden_messages(core, queue)))
        return {AdminOutcome::not_empty, queue.entry.name, 0};
    return {AdminOutcome::done, {}, ready};
}

void QueueClosing::judge(Queue& queue, DeletionConditions conditions, Judged done) {
    const std::uint64_t token = core_.random.next();
    const Bytes name = closing_name(queue.uid);
    queue.entry.is_judged = true;
    judgements_[queue.uid] = {
        token,
        std::move(conditions),
        std::move(done),
        changes_.propose(
            expecting(name, {}, PutGlobalParameter{name, std::to_string(token)}),
            Proposal::Nothing{})};
}

bool QueueClosing::delete_unused(Queue& queue, std::function<void()> done) {
    if (!core_.clustered()) return definitions_.drop_queue(queue.entry), false;
    // In both cases, the queue's timer tries again if the queue stays unused.
    if (holds(queue.entry)) return queue_limits_.retry_soon(queue), false;
    queue_limits_.touch(queue);
    const auto is_used = [last_used = queue.last_used](const Queue& closed) {
        return !closed.consumers.empty() || closed.waiting() > 0 || closed.last_used != last_used;
    };
    judge(queue, {false, is_used}, [done = std::move(done)](const AdminReply&) {
        if (done) done();
    });
    return true;
}

bool QueueClosing::is_quiet(const QueueEntry& queue) const {
    return !retries_.holds(queue.home) && !consumer_failover_.is_moving(queue.uid);
}

void QueueClosing::handle(RemoteNode& peer, const PeerAsksMarker& item) {
    // The batch has waited until this node has applied the closing.
    const QueueEntry* const queue = core_.topology.find_entry(item.queue);
    if (queue && queue->server == peer.id && is_quiet(*queue))
        tell(peer, PeerMarker{item.queue, item.token, find_delayed_messages(*queue)});
}

void QueueClosing::handle(const RemoteNode& peer, const PeerMarker& item) {
    const auto found = judgements_.find(item.queue);
    if (found == judgements_.end() || found->second.token != item.token) return;
    found->second.marked.insert(peer.id);
    found->second.delayed = std::max(found->second.delayed, item.delayed);
}

bool QueueClosing::collect_markers(const QueueEntry& queue, Judgement& judgement) {
    const bool asks = judgement.next_question <= core_.now.monotonic;
    if (asks) judgement.next_question = core_.now.monotonic + kQuestionInterval;
    bool has_all = is_quiet(queue);
    for (const auto& [node, entry] : nodes_in_service(core_.topology)) {
        if (node == core_.node.id || judgement.marked.contains(node)) continue;
        has_all = false;
        if (RemoteNode* const peer = asks ? peers_.reachable(node) : nullptr)
            tell(*peer, PeerAsksMarker{queue.uid, judgement.token});
    }
    return has_all;
}

std::optional<AdminReply> QueueClosing::find_verdict(storage::QueueUid uid, Judgement& judgement) {
    if (!changes_.is_applied(judgement.closing)) return std::nullopt;
    const Queue* const queue = core_.topology.find_queue(uid);
    const auto closed = core_.closed_queues.find(uid);
    if (!queue || closed == core_.closed_queues.end() || closed->second.token != judgement.token)
        return undecided();
    // A condition that is false needs no marker.
    AdminReply verdict = check_conditions(core_, *queue, judgement.conditions);
    if (verdict.outcome != AdminOutcome::done) return verdict;
    if (!judgement.quiet_since) {
        if (!collect_markers(queue->entry, judgement)) return std::nullopt;
        judgement.quiet_since = core_.now.monotonic;
    }
    // Another leader may have taken messages unless this one's lease has outlasted the markers.
    const ShardPlace* const shard = queue->entry.shard;
    if (shard && shard->leader_lease_until <= *judgement.quiet_since) return std::nullopt;
    if (!judgement.conditions.if_empty) return verdict;
    const KnownDelays delayed = std::max(judgement.delayed, find_delayed_messages(queue->entry));
    if (delayed == KnownDelays::unknown) return undecided();
    if (delayed == KnownDelays::some) verdict = {AdminOutcome::not_empty, queue->entry.name, 0};
    return verdict;
}

void QueueClosing::propose_verdict(
    storage::QueueUid uid, Judgement& judgement, AdminReply verdict) {
    const QueueEntry* const queue = core_.topology.find_entry(uid);
    MetadataCommand change = DeleteGlobalParameter{closing_name(uid)};
    if (verdict.outcome == AdminOutcome::done)
        change = DeleteQueue{queue->vhost->name(), queue->name, uid};
    judgement.verdict = std::move(verdict);
    (void)changes_.propose(
        verdict_on(uid, judgement.token, std::move(change)),
        Proposal::Then([this, uid, token = judgement.token] { finish(uid, token); }));
}

void QueueClosing::finish(storage::QueueUid uid, std::uint64_t token) {
    const auto found = judgements_.find(uid);
    if (found == judgements_.end() || found->second.token != token) return;
    const Judgement judgement = std::move(judgements_.extract(found).mapped());
    AdminReply reply = judgement.verdict.value_or(undecided());
    QueueEntry* const queue = core_.topology.find_entry(uid);
    if (queue) queue->is_judged = false;
    // Another node may have reopened the queue first, or a plain deletion may have taken it.
    if (queue && reply.outcome == AdminOutcome::done) reply = undecided();
    if (!queue && reply.outcome != AdminOutcome::done) reply = {};
    changes_.wake_waiting();
    judgement.done(reply);
}

void QueueClosing::reopen_abandoned() {
    for (auto& [uid, closed] : core_.closed_queues) {
        if (closed.is_reopening) continue;
        const auto own = judgements_.find(uid);
        const bool is_own = own != judgements_.end() && own->second.token == closed.token;
        const bool is_overdue = closed.since + kVerdictTimeout <= core_.now.monotonic;
        if (!is_overdue && (is_own || !core_.topology.find_queue(uid))) continue;
        closed.is_reopening = true;
        (void)changes_.propose(
            verdict_on(uid, closed.token, DeleteGlobalParameter{closing_name(uid)}),
            Proposal::Nothing{});
    }
}

void QueueClosing::advance() {
    if (!core_.serves()) return;
    for (auto& [uid, judgement] : judgements_) {
        if (judgement.verdict) continue;
        if (auto verdict = find_verdict(uid, judgement))
            propose_verdict(uid, judgement, std::move(*verdict));
    }
    reopen_abandoned();
}

void QueueClosing::give_up() {
    while (!judgements_.empty())
        finish(judgements_.begin()->first, judgements_.begin()->second.token);
}

std::optional<Milliseconds> QueueClosing::next_deadline() const {
    return is_active() ? std::optional(core_.now.monotonic + kQuestionInterval) : std::nullopt;
}

}  // namespace lvt::broker
