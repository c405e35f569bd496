#include "broker/core/remote/forwarded_publishes.h"

#include "broker/core/delivery/enqueuer.h"

#include <algorithm>

namespace lvt::broker {

ForwardedPublishes::Published ForwardedPublishes::publish(
    const std::vector<storage::QueueUid>& uids, const MessagePtr& published) {
    std::vector<Queue*> queues = std::exchange(queues_, {});
    for (const storage::QueueUid uid : uids) {
        if (Queue* const queue = core_.topology.find_queue(uid)) queues.push_back(queue);
    }
    const Enqueued enqueued = enqueuer_.enqueue(queues, MessagePtr(published), Origin::publisher);
    dead_letters_.add_rejected(enqueued);
    // A queue that this node does not know yet counts as rejecting the message.
    const Published out{
        queues.size() < uids.size() || !enqueued.rejected_by.empty(), enqueued.stored};
    queues.clear();
    queues_ = std::move(queues);
    return out;
}

ForwardedPublishes::Published ForwardedPublishes::publish(
    const ShardPublish& item, ClusterNode from) {
    // A duplicate counts as stored, because the original may not be replicated yet.
    if (!shards_.is_news(item.shard, from, item.mark, core_.commits.messages_added())) {
        // The log does not record whether a full queue rejected the original.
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

bool ForwardedPublishes::refuses_import(
    RemoteNode& peer, const std::vector<storage::QueueUid>& uids, const Message& message) {
    const std::optional<PeerImport> import = std::exchange(peer.import, std::nullopt);
    if (!import) return false;
    const auto is_full = [&](storage::QueueUid uid) {
        Queue* const queue = core_.topology.find_queue(uid);
        return queue && enqueuer_.is_full(*queue, message);
    };
    if (std::ranges::any_of(uids, is_full)) peer.refused_imports.insert(import->channel);
    return peer.refused_imports.contains(import->channel);
}

void ForwardedPublishes::handle(RemoteNode& peer, PeerPublish& item) {
    if (refuses_import(peer, item.queues, *item.message))
        return note(peer, {true, false}, item.awaited);
    item.message.mutable_get()->set_published_at_ms(core_.wall_ms());
    note(peer, publish(item.queues, item.message), item.awaited);
}

void ForwardedPublishes::handle(RemoteNode& peer, const ShardPublish& item) {
    if (refuses_import(peer, item.queues, *item.message))
        return note(peer, {true, false}, item.awaited);
    // The mark would also cover earlier publishes, which were lost while this node did not lead the
    // shard. The peer resends them all once it follows this leader.
    if (takes_claims(peer) && !peer.follows.contains(item.shard))
        return note(peer, {true, false}, item.awaited);
    note(peer, publish(item, {peer.id, peer.starts}), item.awaited);
}

void ForwardedPublishes::note(RemoteNode& peer, const Published& published, bool awaited) {
    ++peer.received;
    if (published.stored) {
        peer.ticket = core_.commits.ticket();
        if (awaited) core_.commits.request();
    }
    if (published.refused) tell(peer, PeerRefused{peer.received});
}

void ForwardedPublishes::answer(RemoteNode& peer) {
    if (peer.settled == peer.received) return;
    const std::uint64_t first = std::exchange(peer.settled, peer.received) + 1;
    const Waiter::PublishedFor batch{peer.id, peer.stream, first, peer.received};
    if (core_.commits.durable(peer.ticket))
        send_batch_answer(peer, batch);
    else
        core_.wait({peer.ticket, {}, batch});
}

void ForwardedPublishes::send_batch_answer(RemoteNode& peer, const Waiter::PublishedFor& done) {
    if (!peer.up || peer.stream != done.stream) return;
    for (std::uint64_t number = done.first; done.refused && number <= done.up_to; ++number)
        tell(peer, PeerRefused{number});
    tell(peer, PeerPublished{done.up_to});
}

}  // namespace lvt::broker
