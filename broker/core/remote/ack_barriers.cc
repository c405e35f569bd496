#include "broker/core/remote/ack_barriers.h"

#include "broker/core/context/peers.h"
#include "broker/core/context/sessions.h"
#include "broker/core/remote/detached_deliveries.h"
#include "broker/core/remote/publish_confirms.h"
#include "broker/core/replication/shards.h"

namespace lvt::broker {

using cluster::NodeId;

namespace {

/// This bit marks the number of a barrier as a round of RemoteNode::acks.
constexpr std::uint64_t kAckRoundBit = std::uint64_t{1} << 63;

}  // namespace

template <class Which>
std::vector<std::uint64_t> AckBarriers::numbers(Which&& which) const {
    std::vector<std::uint64_t> out;
    for (const auto& [number, barrier] : barriers_)
        if (which(barrier)) out.push_back(number);
    return out;
}

void AckBarriers::ask(ChannelState& channel, const RemoteWaitPtr& wait) {
    if (!channel.remote) return;
    const Milliseconds until = core_.now.monotonic + kLeaderTimeout;
    for (auto& [shard, open] : channel.remote->pending_acks.shards) {
        // A shard answers barriers in order, so the last one stands for all.
        auto last = barriers_.find(open.last_question);
        if (std::exchange(open.changed, false)) {
            Barrier barrier;
            barrier.channel = key_of(channel);
            barrier.is_unconfirmed = channel.mode == ChannelMode::plain;
            barrier.of_acks = !open.acked.empty() || !open.discarded.empty() ||
                              (last != barriers_.end() && last->second.of_acks);
            barrier.discarded = {shard, DetachedAction::discard, std::exchange(open.discarded, {})};
            barrier.of_transaction = channel.mode == ChannelMode::transaction;
            barrier.item = {shard, ++last_number_, std::exchange(open.acked, {})};
            barrier.until = until;
            send(barrier);
            open.last_question = barrier.item.number;
            last = barriers_.emplace(open.last_question, std::move(barrier)).first;
        }
        if (!wait || last == barriers_.end()) continue;
        ++wait->awaited;
        last->second.waits.push_back(wait);
        // The acks of a transaction must not outlast the wait of its publishes for a leader.
        if (!last->second.of_transaction) last->second.until = until;
    }
}

void AckBarriers::send_all() {
    for (const ChannelKey& key : std::exchange(core_.pending_acks, {}))
        if (ChannelState* const channel = sessions_.find_channel(key)) ask(*channel, nullptr);
}

void AckBarriers::resend_barriers(NodeId shard) {
    const auto of_shard = [shard](const Barrier& one) { return one.item.shard == shard; };
    for (const std::uint64_t number : numbers(of_shard))
        if (const auto found = barriers_.find(number); found != barriers_.end())
            send(found->second);
    send_all();
}

void AckBarriers::give_up(NodeId shard) {
    send_all();
    const auto of_shard = [shard](const Barrier& one) { return one.item.shard == shard; };
    for (const std::uint64_t number : numbers(of_shard)) finish(number, true, true);
}

void AckBarriers::send(const Barrier& barrier) {
    const PeerAckBarrier& item = barrier.item;
    detached_.send(barrier.discarded);
    const NodeId leader = core_.topology.shards().at(item.shard).server;
    if (leader == core_.node.id) {
        answer(item, leader, 0);
    } else if (RemoteNode* const peer = peers_.reachable(leader)) {
        tell(*peer, item);
    }
}

void AckBarriers::note_ack(const RemoteChannel::Place& place) {
    RemoteNode::AckRounds& acks = place.peer->acks;
    // The channel is missing while RemoteAnswers::lose_stub is removing its session stub.
    const auto channel = place.shadow->channels.find(place.channel);
    if (channel != place.shadow->channels.end()) channel->second.ack_round = acks.asked + 1;
    if (!acks.next) acks.next = core_.now.monotonic + core_.options.state_interval;
}

void AckBarriers::send_owner_barriers() {
    for (const auto& [id, peer] : peers_.all()) {
        if (!peer->acks.next || *peer->acks.next > core_.now.monotonic) continue;
        peer->acks.next.reset();
        const std::uint64_t number = kAckRoundBit | ++peer->acks.asked;
        tell(*peer, PeerAckBarrier{id, number, {}});
    }
}

void AckBarriers::on_stub_lost(const RemoteNode& peer, const Shadow& stub) {
    for (const auto& [id, channel] : stub.channels)
        if (channel.ack_round > peer.acks.receipted)
            sessions_.deny_close(channel.key, kAcksInDoubt);
}

void AckBarriers::handle(RemoteNode& peer, const PeerAckBarrierDone& item) {
    if ((item.number & kAckRoundBit) == 0) return finish(item.number, item.refused, true);
    peer.acks.receipted = std::max(peer.acks.receipted, item.number & ~kAckRoundBit);
}

void AckBarriers::finish(std::uint64_t number, bool refused, bool ends) {
    const auto found = barriers_.find(number);
    if (found == barriers_.end()) return;
    Barrier& barrier = found->second;
    const std::vector<RemoteWaitPtr> waits = std::exchange(barrier.waits, {});
    // A transaction reports the failure in the answer to its commit.
    if (refused && !barrier.of_transaction && (ends || !waits.empty()))
        sessions_.deny_close(barrier.channel, barrier.of_acks ? kAcksInDoubt : kPublishesInDoubt);
    // A later close waits for the barrier again.
    const bool stays = !barrier.of_transaction && (barrier.of_acks || barrier.is_unconfirmed);
    if (ends || !stays) barriers_.erase(found);
    for (const RemoteWaitPtr& wait : waits) confirms_.answered(wait, refused);
}

void AckBarriers::on_timer() {
    if (!detached_.is_settling())
        for (const Waiter::Receipt& one : std::exchange(parked_, {})) reply_when_committed(one);
    send_owner_barriers();
    if (core_.pending_acks_since + core_.options.state_interval <= core_.now.monotonic) send_all();
    const auto overdue = numbers([&](const Barrier& one) {
        return one.until <= core_.now.monotonic ||
               (core_.stopping && core_.topology.shards().at(one.item.shard).server == NodeId{});
    });
    for (const std::uint64_t number : overdue) finish(number, true, false);
}

std::optional<Milliseconds> AckBarriers::next_deadline() const {
    if (!parked_.empty() && !detached_.is_settling()) return core_.now.monotonic;
    std::optional<Milliseconds> out;
    if (!core_.pending_acks.empty())
        out = core_.pending_acks_since + core_.options.state_interval;
    else if (!barriers_.empty())
        out = core_.now.monotonic + core_.options.state_interval;
    for (const auto& [id, peer] : peers_.all())
        if (const auto next = peer->acks.next) out = std::min(out.value_or(*next), *next);
    return out;
}

void AckBarriers::handle(const RemoteNode& peer, const PeerAckBarrier& item) {
    // Otherwise the peer resends the barrier when it knows the shard's leader.
    if (peer.follows.contains(item.shard)) return answer(item, peer.id, peer.stream);
    // An acknowledgement that waits for its turn is in no commit yet, so the round stays open.
    if (item.shard == core_.node.id && !sessions_.has_yielded())
        reply_when_committed({peer.id, peer.stream, item.shard, {}, item.number, false});
}

void AckBarriers::answer(const PeerAckBarrier& item, NodeId peer, std::uint64_t stream) {
    const auto term = shards_.leading_term(item.shard);
    if (!term) return;
    const bool all = detached_.acknowledge(item.acked);
    const Waiter::Receipt receipt{peer, stream, item.shard, *term, item.number, !all};
    if (parked_.empty() && !detached_.is_settling()) return reply_when_committed(receipt);
    parked_.push_back(receipt);
}

void AckBarriers::reply_when_committed(const Waiter::Receipt& receipt) {
    core_.commits.request();
    core_.wait({core_.commits.ticket(), {}, receipt});
}

void AckBarriers::reply(const Waiter::Receipt& receipt) {
    if (receipt.shard != core_.node.id && shards_.leading_term(receipt.shard) != receipt.term)
        return;
    const PeerAckBarrierDone item{receipt.number, receipt.refused};
    if (receipt.peer == core_.node.id) return finish(item.number, item.refused, true);
    RemoteNode& peer = peers_.of(receipt.peer);
    if (peer.stream == receipt.stream) tell(peer, item);
}

}  // namespace lvt::broker
