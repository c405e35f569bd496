#include "broker/core/remote/forwarded_publishes.h"

#include "broker/core/methods/publishing.h"

namespace lvt::broker {

ForwardedPublishes::Published ForwardedPublishes::publish(
    const std::vector<storage::QueueUid>& uids, const MessagePtr& published,
    UnsyncedPublishes* unsynced) {
    const Message& message = *published;
    std::vector<Queue*> queues = std::exchange(queues_, {});
    for (const storage::QueueUid uid : uids) {
        if (Queue* const queue = core_.topology.find_queue(uid)) queues.push_back(queue);
    }
    const Refusals refusals = refusing_.find(queues, message);
    Placement placement(core_.commits);
    // Where a queue is not there yet, nobody is to believe that it has the message.
    Published out{queues.size() < uids.size(), false};
    for (Queue* const queue : queues)
        out.refused |= !offer(core_, *queue, MessagePtr(published), placement, refusals);
    out.stored = core_.store(placement, published);
    if (out.stored) ++core_.stats.disk_writes;
    if (unsynced) unsynced->add(placement.targets());
    dead_letters_.add_refused(refusals, message);
    queues.clear();
    queues_ = std::move(queues);
    return out;
}

ForwardedPublishes::Published ForwardedPublishes::publish(
    const ShardPublish& item, ClusterNode from) {
    // What is there already may be on its way to the other nodes still.
    if (!shards_.is_news(item.shard, from, item.mark)) {
        // The log does not tell whether a queue had room for it.
        const auto may_have_refused = [&](storage::QueueUid uid) {
            const Queue* const queue = core_.topology.find_queue(uid);
            return queue && queue->refuses_when_full;
        };
        return {std::ranges::any_of(item.queues, may_have_refused), true};
    }
    MessagePtr message = item.message;
    message.mutable_get()->set_published_at_ms(core_.wall_ms());
    // A node of version 0.2.0 forwards transient messages as they are.
    if (!message->persistent()) message.mutable_get()->keep();
    return publish(item.queues, message);
}

void ForwardedPublishes::take(RemoteNode& peer, PeerPublish& item) {
    item.message.mutable_get()->set_published_at_ms(core_.wall_ms());
    note(peer, publish(item.queues, item.message, &peer.unsynced), item.awaited);
    if (!item.awaited || item.queues.size() != 1) return;
    flood_ = std::exchange(flooded_, item.queues.front()) == item.queues.front() ? flood_ + 1 : 1;
}

void ForwardedPublishes::take(RemoteNode& peer, LentPublish& item) {
    take(peer, item.publish);
    peer.borrowed.add(peer.received, std::move(item.publish.message));
}

void ForwardedPublishes::take(RemoteNode& peer, const ShardPublish& item) {
    peer.unsynced.insist_on_commit();
    // Its mark would stand for earlier ones too, which were lost while this node did not serve the shard. The node tells them all again.
    if (takes_claims(peer) && !peer.follows.contains(item.shard))
        return note(peer, {true, false}, item.awaited);
    note(peer, publish(item, {peer.id, peer.starts}), item.awaited);
}

void ForwardedPublishes::note(RemoteNode& peer, const Published& published, bool awaited) {
    ++peer.received;
    if (published.stored) {
        peer.ticket = core_.commits.ticket();
        if (awaited) peer.unsynced.note_awaited();
    }
    if (published.refused) tell(peer, PeerRefused{peer.received});
}

void ForwardedPublishes::answer(RemoteNode& peer) {
    const bool is_flood = std::exchange(flood_, 0) >= Pacing::kFloodOfNode;
    if (const Queue* const queue = is_flood ? core_.topology.find_queue(flooded_) : nullptr)
        pacing_.on_flood(peer, *queue);
    if (peer.settled == peer.received) return;
    const std::uint64_t first = std::exchange(peer.settled, peer.received) + 1;
    if (peer.unsynced.end_batch(peer.received, core_.now.monotonic)) core_.commits.request();
    const Waiter::PublishedFor batch{peer.id, peer.stream, first, peer.received};
    if (core_.commits.durable(peer.ticket))
        tell_answer(peer, batch);
    else
        core_.wait({peer.ticket, {}, batch});
}

void ForwardedPublishes::answer_consumed(RemoteNode& peer) {
    const bool acks_count = !core_.commits.has_unsynced_transaction();
    if (const std::uint64_t up_to = acks_count ? peer.unsynced.take_consumed(core_.topology) : 0) {
        tell_published(peer, up_to);
        core_.commits.forget_settled(core_.topology);
    }
    if (peer.unsynced.take_overdue(core_.now.monotonic)) core_.commits.request();
}

void ForwardedPublishes::tell_answer(RemoteNode& peer, const Waiter::PublishedFor& done) {
    if (!peer.up || peer.stream != done.stream || !peer.unsynced.on_committed(done.up_to)) return;
    for (std::uint64_t number = done.first; done.refused && number <= done.up_to; ++number)
        tell(peer, PeerRefused{number});
    tell_published(peer, done.up_to);
}

}  // namespace lvt::broker
