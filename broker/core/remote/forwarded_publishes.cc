#include "broker/core/remote/forwarded_publishes.h"

#include "broker/core/api/tables.h"
#include "broker/core/delivery/deduplication.h"
#include "broker/core/delivery/enqueuer.h"
#include "protocol/base/assert.h"

#include <algorithm>

namespace lvt::broker {

namespace {

/// Records that the peer's last publish is lost if this node loses the shard before its answer.
void await_commit(RemoteNode& peer, cluster::NodeId shard) {
    RemoteNode::Uncommitted* const run =
        peer.uncommitted.empty() ? nullptr : &peer.uncommitted.back();
    if (run && run->shard == shard && run->last + 1 >= peer.received)
        run->last = peer.received;
    else
        peer.uncommitted.push_back({shard, peer.received, peer.received});
}

bool writes_table(const Topology& topology, const ShardPublish& item) {
    const QueueEntry* const queue =
        item.queues.size() == 1 ? topology.find_entry(item.queues.front()) : nullptr;
    return queue && queue->rules().is_table;
}

/// Returns false if the queue has never had enough messages to reach its limit.
bool may_have_been_full(const Queue& queue) {
    const QueueSettings& limits = queue.entry.settings;
    return limits.max_length_bytes || queue.order.next_seq() > limits.max_length.value_or(0);
}

bool is_deleted(const Topology& topology, storage::QueueUid uid) {
    return uid < topology.next_queue_uid() && topology.find_entry(uid) == nullptr;
}

/// The mover of a message must keep its original if the queue is deleted, unless a queue elsewhere
/// takes the copy. Any other message counts as deleted with the queue.
bool has_missed(const CoreContext& core, storage::QueueUid uid, const Message& message) {
    return message.provenance() == Provenance::moved && is_deleted(core.topology, uid);
}

}  // namespace

ForwardedPublishes::Published ForwardedPublishes::publish(
    const std::vector<storage::QueueUid>& uids, const MessagePtr& published) {
    if (std::ranges::all_of(uids, [&](auto uid) { return has_missed(core_, uid, *published); }))
        return {Acceptance::passed_over};
    std::vector<Queue*> queues = std::exchange(queues_, {});
    // A queue that this node does not know yet, or does not lead, counts as rejecting the message.
    bool misses_queue = false;
    for (const storage::QueueUid uid : uids) {
        if (Queue* const queue = core_.topology.find_queue(uid))
            queues.push_back(queue);
        else
            misses_queue = misses_queue || !is_deleted(core_.topology, uid);
    }
    const Origin origin = has_original(*published) ? Origin::mover : Origin::publisher;
    const Enqueued enqueued = enqueuer_.enqueue(queues, MessagePtr(published), origin);
    dead_letters_.add_rejected(enqueued);
    const Published out{misses_queue ? Acceptance::refused : enqueued.acceptance, enqueued.stored};
    queues.clear();
    queues_ = std::move(queues);
    return out;
}

ForwardedPublishes::Published ForwardedPublishes::publish(
    const ShardPublish& item, ClusterNode from) {
    // A duplicate counts as stored, because the original may not be replicated yet. Writes to a
    // table come again in their order, so applying them twice has the same result.
    const bool is_news = shards_.is_news(item.shard, from, item.mark);
    if (!is_news && !writes_table(core_.topology, item)) {
        if (shards_.was_accepted(item.shard, from, item.mark)) return {Acceptance::taken, true};
        const auto misses = [&](auto uid) { return has_missed(core_, uid, *item.message); };
        if (std::ranges::all_of(item.queues, misses)) return {Acceptance::passed_over, true};
        // The log records only the last rejection, so a full queue may have rejected the original.
        std::vector<Queue*> may_have_rejected;
        for (const storage::QueueUid uid : item.queues) {
            Queue* const queue = core_.topology.find_queue(uid);
            // An ID that the queue does not know may have found no memory.
            if (queue && (((queue->refuses_when_full || item.is_checked_import) &&
                           may_have_been_full(*queue)) ||
                          (queue->duplicates && may_lack_memory(core_, *queue, *item.message))))
                may_have_rejected.push_back(queue);
        }
        return {mark_of(*item.message).acceptance(may_have_rejected, item.queues.size()), true};
    }
    MessagePtr message = item.message;
    message.mutable_get()->set_published_at_ms(core_.wall_ms());
    // A replicated queue stores transient messages too.
    if (!message->persistent()) message.mutable_get()->keep();
    const bool is_full = item.is_checked_import && is_any_full(item.queues, *message);
    const Published out = is_full ? Published{Acceptance::refused} : publish(item.queues, message);
    if (is_news)
        shards_.note_answer(item.shard, from, item.mark, out.acceptance == Acceptance::taken);
    return out;
}

bool ForwardedPublishes::is_any_full(
    const std::vector<storage::QueueUid>& uids, const Message& message) {
    return std::ranges::any_of(uids, [&](storage::QueueUid uid) {
        Queue* const queue = core_.topology.find_queue(uid);
        return queue && enqueuer_.is_full(*queue, message);
    });
}

bool ForwardedPublishes::refuses_import(
    RemoteNode& peer, const std::vector<storage::QueueUid>& uids, const Message& message) {
    const std::optional<PeerImport> import = std::exchange(peer.import, std::nullopt);
    if (!import) return false;
    if ((import->channel & kSingleImport) != 0) return is_any_full(uids, message);
    if (is_any_full(uids, message)) peer.refused_imports.insert(import->channel);
    return peer.refused_imports.contains(import->channel);
}

void ForwardedPublishes::handle(RemoteNode& peer, PeerPublish& item) {
    if (refuses_import(peer, item.queues, *item.message))
        return note(peer, {Acceptance::refused}, item.awaited);
    item.message.mutable_get()->set_published_at_ms(core_.wall_ms());
    note(peer, publish(item.queues, item.message), item.awaited);
    for (const storage::QueueUid uid : item.queues) {
        const QueueEntry* const queue = core_.topology.find_entry(uid);
        if (queue && queue->replicated) await_commit(peer, queue->home);
    }
}

void ForwardedPublishes::handle(RemoteNode& peer, ShardPublish& item) {
    // A single import may be retried, so publish() checks it and records a rejection in the log.
    item.is_checked_import = peer.import && (peer.import->channel & kSingleImport) != 0;
    if (item.is_checked_import) peer.import.reset();
    if (refuses_import(peer, item.queues, *item.message))
        return note(peer, {Acceptance::refused}, item.awaited);
    // The mark would also cover earlier publishes, which were lost while this node did not lead the
    // shard. The peer resends them all once it follows this leader.
    if (!peer.follows.contains(item.shard)) return note(peer, {Acceptance::refused}, item.awaited);
    note(peer, publish(item, {peer.id, peer.starts}), item.awaited);
    await_commit(peer, item.shard);
}

void ForwardedPublishes::note(RemoteNode& peer, const Published& published, bool awaited) {
    ++peer.received;
    if (published.stored) {
        peer.ticket = core_.commits.ticket();
        if (awaited) core_.commits.request();
    }
    if (published.acceptance == Acceptance::passed_over)
        tell(peer, PeerPassedOver{peer.received});
    else if (published.acceptance != Acceptance::taken)
        tell(peer, PeerRefused{peer.received});
}

void ForwardedPublishes::answer(RemoteNode& peer) {
    if (peer.settled == peer.received) return;
    peer.settled = peer.received;
    const Waiter::PublishedFor batch{peer.id, peer.stream, peer.received};
    if (core_.commits.durable(peer.ticket))
        send_batch_answer(peer, batch);
    else
        core_.wait({peer.ticket, {}, batch});
}

void ForwardedPublishes::send_batch_answer(RemoteNode& peer, const Waiter::PublishedFor& done) {
    if (!peer.up || peer.stream != done.stream) return;
    ASSERT(done.up_to <= peer.received);
    std::deque<RemoteNode::Uncommitted>& runs = peer.uncommitted;
    while (!runs.empty() && runs.front().last <= done.up_to) runs.pop_front();
    if (!runs.empty()) runs.front().first = std::max(runs.front().first, done.up_to + 1);
    tell(peer, PeerPublished{done.up_to});
}

void ForwardedPublishes::refuse_uncommitted(RemoteNode& peer, cluster::NodeId shard) {
    for (const RemoteNode::Uncommitted& run : peer.uncommitted) {
        if (run.shard != shard) continue;
        for (std::uint64_t number = run.first; number <= run.last; ++number)
            tell(peer, PeerRefused{number});
    }
    std::erase_if(peer.uncommitted, [shard](const auto& run) { return run.shard == shard; });
}

}  // namespace lvt::broker
