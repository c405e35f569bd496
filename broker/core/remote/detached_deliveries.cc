#include "broker/core/remote/detached_deliveries.h"

#include "broker/core/context/peers.h"
#include "broker/core/context/sessions.h"
#include "broker/core/delivery/attempts.h"
#include "broker/core/delivery/paging.h"
#include "broker/core/delivery/queue_limits.h"
#include "broker/core/delivery/settlement.h"
#include "broker/core/replication/late_acks.h"

#include <algorithm>

namespace lvt::broker {

using cluster::NodeId;
using storage::QueueUid;
using storage::Seq;
using storage::TargetRun;

namespace {

/// A held message is requeued after this time, which is the default of consumer_timeout.
constexpr Milliseconds kDetachedTimeout{30 * 60 * 1000};
/// A queue delivers nothing for at most this time while held messages are read from the store.
constexpr Milliseconds kDetachedReadTime{1000};
constexpr Milliseconds kSettleRetry{10};

}  // namespace

void DetachedDeliveries::announce(NodeId shard) {
    PeerDetached item{shard, DetachedAction::hold, {}};
    const auto is_of_shard = [&](QueueUid uid) {
        const QueueEntry* const queue = core_.topology.find_entry(uid);
        return queue && queue->home == shard;
    };
    sessions_.for_each_channel([&](ChannelState& channel) {
        // Nothing would release what has reached a channel after its end.
        if (!channel.remote || channel.remote->end) return;
        RemoteChannel& remote = *channel.remote;
        for (const auto& [delivery, message] : remote.pending_acks.unacked) {
            // An active consumer claims its own deliveries when it attaches to the leader.
            const RemoteConsumer* const consumer = remote.consumer(delivery.first);
            if ((consumer && consumer->again) || !is_of_shard(message.queue)) continue;
            append_to_runs(item.messages, message.queue, message.seq);
            remote.pending_acks.has_detached = true;
        }
        for (const RemoteConsumer& consumer : remote.consumers) {
            if (consumer.again || !consumer.hand || !is_of_shard(consumer.queue)) continue;
            consumer.hand->list(consumer.queue, item.messages);
            remote.pending_acks.has_detached = true;
        }
    });
    send(item);
}

void DetachedDeliveries::return_to_queue(
    ChannelState& channel, ConsumerSlot slot, DeliveryRange range, DetachedAction action) {
    RemoteChannel& remote = *channel.remote;
    std::vector<TargetRun> runs;
    remote.pending_acks.take_unacked_targets(
        slot, range.first, range.end, [&](storage::Target message) {
            append_to_runs(runs, message.queue, message.seq);
        });
    if (RemoteConsumer* const consumer = remote.consumer(slot); consumer && consumer->hand) {
        consumer->hand->take(range.first, range.end, consumer->queue, runs);
        if (consumer->stream && !runs.empty())
            return consumer->stream->hold(runs.front().run.first);
    }
    if (!remote.pending_acks.has_detached) return;
    std::map<NodeId, std::vector<TargetRun>> by_shard;
    for (const TargetRun& run : runs) {
        const QueueEntry* const queue = core_.topology.find_entry(run.queue);
        if (queue && queue->replicated) by_shard[queue->home].push_back(run);
    }
    for (auto& [shard, messages] : by_shard) send({shard, action, std::move(messages)});
}

void DetachedDeliveries::send(const PeerDetached& item) {
    if (item.messages.empty()) return;
    const NodeId leader = core_.topology.shards().at(item.shard).server;
    if (leader == core_.node.id) return handle(leader, item);
    if (RemoteNode* const peer = peers_.reachable(leader)) tell(*peer, item);
}

void DetachedDeliveries::handle(NodeId node, const PeerDetached& item) {
    if (item.action == DetachedAction::discard) return discard(item.messages);
    Messages& held = held_[node];
    Messages returned;
    for (const auto& [uid, run] : item.messages) {
        const Queue* const queue = core_.topology.find_queue(uid);
        const Seq end =
            queue && !queue->stream ? std::min(run.end(), queue->raft_committed_end) : 0;
        for (Seq seq = run.first; seq < end; ++seq) {
            if (item.action != DetachedAction::hold)
                returned.insert(held.extract({uid, seq}));
            else if (hold(uid, seq))
                held.emplace(uid, seq);
        }
    }
    requeue(
        returned,
        item.action == DetachedAction::requeue  ? ReturnedBy::client
        : item.action == DetachedAction::reject ? ReturnedBy::rejection
                                                : ReturnedBy::unused);
}

bool DetachedDeliveries::hold(QueueUid uid, Seq seq) {
    Queue& queue = *core_.topology.find_queue(uid);
    if (queue.is_settled(seq) || (queue.held && queue.held->knows(seq))) return false;
    if (queue.claimed && queue.claimed->knows(seq)) return false;
    const bool is_unread = queue.is_cold(seq);
    std::optional<QueuedMessage> entry = is_unread ? std::nullopt : queue.order.take_at(seq);
    if (!is_unread && !entry) return false;
    if (!queue.claimed) queue.claimed = std::make_unique<ReservedMessages>();
    queue.claims_until = core_.now.monotonic + kDetachedReadTime;
    // The timer resumes deliveries after a slow read, and then arms itself for the next expiry.
    queue_limits_.arm(queue, queue.claims_until);
    const std::uint64_t until_ms =
        core_.monotonic_ms() + static_cast<std::uint64_t>(kDetachedTimeout.count());
    if (entry) {
        queue.count_unacked(*entry->message);
        queue.claimed->hold(std::move(*entry), until_ms);
    } else {
        queue.claimed->await(seq, until_ms);
        paging_.request_page_in(queue, true);
    }
    return true;
}

void DetachedDeliveries::requeue(const Messages& messages, ReturnedBy by) {
    std::map<QueueUid, std::vector<QueuedMessage>> by_queue;
    for (const auto& [uid, seq] : messages) {
        Queue* const queue = core_.topology.find_queue(uid);
        if (!queue || !queue->claimed) continue;
        queue->claimed->forget(seq);
        core_.list_to_run(*queue);
        std::optional<QueuedMessage> entry = queue->claimed->take(seq);
        if (!entry) continue;
        queue->uncount_unacked(*entry->message);
        count_claimed_delivery(*queue, *entry);
        if (by == ReturnedBy::unused)
            entry->spare();
        else
            ++entry->return_count;
        by_queue[uid].push_back(std::move(*entry));
    }
    for (auto& [uid, entries] : by_queue)
        settlement_.requeue(*core_.topology.find_queue(uid), std::move(entries), by);
}

void DetachedDeliveries::discard(const std::vector<TargetRun>& messages) {
    for (const storage::Target& one : late_acks_.discard(messages))
        read_first(one, unread_rejected_);
}

bool DetachedDeliveries::acknowledge(const std::vector<TargetRun>& messages) {
    std::vector<storage::Target> unread;
    const bool all = late_acks_.settle(messages, unread);
    for (const storage::Target& one : unread) read_first(one, unread_acked_);
    return all;
}

void DetachedDeliveries::read_first(storage::Target message, std::vector<TargetRun>& unread) {
    (void)hold(message.queue, message.seq);
    paging_.request_page_in(*core_.topology.find_queue(message.queue), true);
    if (!is_settling()) next_try_ = core_.now.monotonic + kSettleRetry;
    append_to_runs(unread, message.queue, message.seq);
}

void DetachedDeliveries::release_all(NodeId node) {
    if (const auto held = held_.extract(node)) requeue(held.mapped(), ReturnedBy::unused);
}

void DetachedDeliveries::on_shard_lost(NodeId shard) {
    const auto is_gone = [&](QueueUid uid) {
        const QueueEntry* const queue = core_.topology.find_entry(uid);
        return !queue || queue->home == shard;
    };
    for (auto& [node, held] : held_)
        std::erase_if(held, [&](const auto& message) { return is_gone(message.first); });
    for (auto* const unread : {&unread_acked_, &unread_rejected_})
        std::erase_if(*unread, [&](const TargetRun& run) { return is_gone(run.queue); });
}

void DetachedDeliveries::on_timer() {
    if (!is_settling() || core_.now.monotonic < next_try_) return;
    next_try_ = core_.now.monotonic + kSettleRetry;
    (void)acknowledge(std::exchange(unread_acked_, {}));
    discard(std::exchange(unread_rejected_, {}));
}

std::optional<Milliseconds> DetachedDeliveries::next_deadline() const {
    return is_settling() ? std::optional(next_try_) : std::nullopt;
}

}  // namespace lvt::broker
