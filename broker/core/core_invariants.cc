// The invariants that hold between two turns. Checking them walks over all queues, channels and
// peers, so only the simulations do it. Those that are cheap are asserted where they apply.
#include "broker/core/core_state.h"
#include "protocol/base/assert.h"

#include <algorithm>

namespace lvt::broker {
namespace {

/// The publishes to a peer wait in the order of their numbers, and none has been answered.
void check_publishes_to(const RemoteNode& peer) {
    ASSERT(peer.answered <= peer.published);
    const auto check_numbers = [&](const auto& publishes) {
        std::uint64_t previous = peer.answered + 1;
        for (const auto& one : publishes) {
            ASSERT(previous <= one.number && one.number <= peer.published);
            previous = one.number;
        }
    };
    check_numbers(peer.awaited);
    check_numbers(peer.kept);
    check_numbers(peer.unanswered);
    for (const AwaitedPublish& one : peer.awaited) {
        if (const auto* const run = std::get_if<AwaitedPublish::Run>(&one.what))
            ASSERT(run->seqnos.first <= run->seqnos.last);
        else if (const auto* const wait = std::get_if<RemoteWaitPtr>(&one.what))
            ASSERT((*wait)->awaited > 0);
    }
    std::uint64_t bytes = 0;
    for (const RemoteNode::Unanswered& one : peer.unanswered) bytes += one.bytes;
    ASSERT(bytes == peer.unanswered_bytes);
    bytes = 0;
    for (const RemoteMove& move : peer.moves) bytes += move.copy->charge();
    ASSERT(bytes == peer.moves_bytes);
}

void check_publishes_from(const RemoteNode& peer) {
    ASSERT(peer.settled <= peer.received);
    std::uint64_t previous = 0;
    for (const RemoteNode::Uncommitted& run : peer.uncommitted) {
        ASSERT(previous <= run.first && run.first <= run.last && run.last <= peer.received);
        previous = run.last;
    }
}

void check_peer(const RemoteNode& peer, const Shards& shards) {
    check_publishes_to(peer);
    check_publishes_from(peer);
    // Nothing of a stream outlives it.
    ASSERT(peer.up || (peer.out.empty() && peer.held.empty() && peer.guests.empty()));
    ASSERT(peer.up || (peer.awaited.empty() && peer.kept.empty() && peer.shadows.empty()));
    ASSERT(peer.outgoing.queues.empty() && !peer.outgoing.message);
    for (const std::uint32_t slot : peer.free_shadows) ASSERT(!peer.shadows.at(slot));
    const auto free_slots = std::count(peer.shadows.begin(), peer.shadows.end(), nullptr);
    ASSERT(static_cast<std::size_t>(free_slots) == peer.free_shadows.size());
    for (const cluster::NodeId shard : peer.follows) ASSERT(shards.leading_term(shard));
}

/// A channel has one place at each peer that it uses, and the peer's session stub leads back to it.
void check_remote_channel(const ChannelState& channel) {
    const RemoteChannel& remote = *channel.remote;
    for (const RemoteChannel::Place& place : remote.places) {
        ASSERT(std::ranges::count(remote.places, place.peer, &RemoteChannel::Place::peer) == 1);
        const auto is_its_stub = [&](const auto& stub) { return stub.get() == place.shadow; };
        ASSERT(place.peer->up && std::ranges::any_of(place.peer->shadows, is_its_stub));
        const auto there = place.shadow->channels.find(place.channel);
        ASSERT(there != place.shadow->channels.end());
        ASSERT(there->second.key.incarnation == channel.incarnation);
    }
    for (const RemoteChannel::Published& last : remote.published)
        ASSERT(last.unconfirmed <= last.number && last.number <= last.peer->published);
    for (const RemoteConsumer& consumer : remote.consumers)
        ASSERT(!consumer.cancelled || !consumer.again);
}

/// Exactly the node that owns or leads a queue runs it.
void check_queue(const QueueEntry& entry, const CoreContext& core) {
    ASSERT(entry.replicated == (entry.shard != nullptr));
    ASSERT(!entry.here || !entry.replica);
    if (entry.replicated) {
        ASSERT(entry.persistent && entry.server == entry.shard->server);
        ASSERT((entry.here != nullptr) == (entry.server == core.node.id));
    }
    if (!entry.here) return;
    const Queue& queue = *entry.here;
    ASSERT(&queue.entry == &entry && queue.uid == entry.uid);
    ASSERT(queue.unacked > 0 || queue.unacked_body_bytes == 0);
    ASSERT(!queue.leased || queue.leased->count <= queue.unacked);
    for (const Consumer* const consumer : queue.consumers.all()) ASSERT(consumer->queue == &queue);
}

}  // namespace

void CoreState::check_invariants() const {
    core_.topology.for_each_entry([this](const QueueEntry& entry) { check_queue(entry, core_); });
    for (const auto& [id, peer] : peers_.all()) check_peer(*peer, shards_);
    sessions_.for_each_channel([](const ChannelState& channel) {
        if (channel.remote) check_remote_channel(channel);
    });
    shards_.check_invariants();
    retries_.check_invariants();
    leaders_.check_invariants();
}

}  // namespace lvt::broker
