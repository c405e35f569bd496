#include "broker/core/remote/ack_barriers.h"

#include "broker/core/context/peers.h"
#include "broker/core/context/sessions.h"
#include "broker/core/remote/detached_deliveries.h"
#include "broker/core/remote/publish_confirms.h"
#include "broker/core/replication/late_acks.h"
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
    for (const auto& [number, question] : questions_)
        if (which(question)) out.push_back(number);
    return out;
}

void AckBarriers::ask(ChannelState& channel, const RemoteWaitPtr& wait) {
    if (!channel.remote) return;
    const Milliseconds until = core_.now.monotonic + kLeaderTimeout;
    for (auto& [shard, open] : channel.remote->pending_acks.shards) {
        // A shard answers barriers in order, so the last one stands for all.
        auto last = questions_.find(open.last_question);
        if (std::exchange(open.changed, false)) {
            Question question;
            question.channel = key_of(channel);
            question.is_unconfirmed = channel.mode == ChannelMode::plain;
            question.of_acks = !open.acked.empty() || !open.discarded.empty() ||
                               (last != questions_.end() && last->second.of_acks);
            question.discarded = {
                shard, DetachedAction::discard, std::exchange(open.discarded, {})};
            question.of_transaction = channel.mode == ChannelMode::transaction;
            question.item = {shard, ++last_number_, std::exchange(open.acked, {})};
            question.until = until;
            if (!send(question)) continue;
            open.last_question = question.item.number;
            last = questions_.emplace(open.last_question, std::move(question)).first;
        }
        if (!wait || last == questions_.end()) continue;
        ++wait->awaited;
        last->second.waits.push_back(wait);
        last->second.until = until;
    }
}

void AckBarriers::ask_all() {
    for (const ChannelKey& key : std::exchange(core_.pending_acks, {}))
        if (ChannelState* const channel = sessions_.find_channel(key)) ask(*channel, nullptr);
}

void AckBarriers::ask_again(NodeId shard) {
    const auto never_answered =
        numbers([&](const Question& one) { return one.item.shard == shard && !send(one); });
    for (const std::uint64_t number : never_answered) finish(number, true, true);
    ask_all();
}

bool AckBarriers::send(const Question& question) {
    const PeerAckBarrier& item = question.item;
    detached_.send(question.discarded);
    const NodeId server = core_.topology.shards().at(item.shard).server;
    if (server == core_.node.id) {
        answer(item, server, 0);
    } else if (RemoteNode* const peer = peers_.reachable(server)) {
        if (!takes_claims(*peer)) return false;
        tell(*peer, item);
    }
    return true;
}

void AckBarriers::note_ack(const RemoteChannel::Place& place) {
    RemoteNode::AckRounds& acks = place.peer->acks;
    // The channel is missing while RemoteAnswers::lose_shadow is removing its session stub.
    const auto channel = place.shadow->channels.find(place.channel);
    if (channel != place.shadow->channels.end()) channel->second.ack_round = acks.asked + 1;
    if (!acks.next) acks.next = core_.now.monotonic + core_.options.state_interval;
}

void AckBarriers::ask_homes() {
    for (const auto& [id, peer] : peers_.all()) {
        if (!peer->acks.next || *peer->acks.next > core_.now.monotonic) continue;
        peer->acks.next.reset();
        const std::uint64_t number = kAckRoundBit | ++peer->acks.asked;
        if (takes_claims(*peer)) tell(*peer, PeerAckBarrier{id, number, {}});
    }
}

void AckBarriers::on_shadow_lost(const RemoteNode& peer, const Shadow& shadow) {
    for (const auto& [id, channel] : shadow.channels)
        if (channel.ack_round > peer.acks.receipted)
            sessions_.deny_close(channel.key, kAcksInDoubt);
}

void AckBarriers::take(RemoteNode& peer, const PeerAckBarrierDone& item) {
    if ((item.number & kAckRoundBit) == 0) return finish(item.number, item.refused, true);
    peer.acks.receipted = std::max(peer.acks.receipted, item.number & ~kAckRoundBit);
}

void AckBarriers::finish(std::uint64_t number, bool refused, bool ends) {
    const auto found = questions_.find(number);
    if (found == questions_.end()) return;
    Question& question = found->second;
    const std::vector<RemoteWaitPtr> waits = std::exchange(question.waits, {});
    // A transaction reports the failure in the answer to its commit.
    if (refused && !question.of_transaction && (ends || !waits.empty()))
        sessions_.deny_close(question.channel, question.of_acks ? kAcksInDoubt : kPublishesInDoubt);
    // A later close waits for the barrier again.
    const bool stays = !question.of_transaction && (question.of_acks || question.is_unconfirmed);
    if (ends || !stays) questions_.erase(found);
    for (const RemoteWaitPtr& wait : waits) confirms_.answered(wait, refused);
}

void AckBarriers::on_timer() {
    if (!detached_.is_discarding())
        for (const Waiter::Receipt& one : std::exchange(parked_, {})) give_when_committed(one);
    ask_homes();
    if (core_.pending_acks_since + core_.options.state_interval <= core_.now.monotonic) ask_all();
    const auto overdue = numbers([&](const Question& one) {
        return one.until <= core_.now.monotonic ||
               (core_.stopping && core_.topology.shards().at(one.item.shard).server == NodeId{});
    });
    for (const std::uint64_t number : overdue) finish(number, true, false);
}

std::optional<Milliseconds> AckBarriers::next_deadline() const {
    if (!parked_.empty() && !detached_.is_discarding()) return core_.now.monotonic;
    std::optional<Milliseconds> out;
    if (!core_.pending_acks.empty())
        out = core_.pending_acks_since + core_.options.state_interval;
    else if (!questions_.empty())
        out = core_.now.monotonic + core_.options.state_interval;
    for (const auto& [id, peer] : peers_.all())
        if (const auto next = peer->acks.next) out = std::min(out.value_or(*next), *next);
    return out;
}

void AckBarriers::take(const RemoteNode& peer, const PeerAckBarrier& item) {
    // Otherwise the peer resends the barrier when it knows the shard's leader.
    if (peer.follows.contains(item.shard)) return answer(item, peer.id, peer.stream);
    // An acknowledgement that waits for its turn is in no commit yet, so the round stays open.
    if (item.shard == core_.node.id && !sessions_.has_yielded())
        give_when_committed({peer.id, peer.stream, item.shard, {}, item.number, false});
}

void AckBarriers::answer(const PeerAckBarrier& item, NodeId peer, std::uint64_t stream) {
    const auto term = shards_.serves_in(item.shard);
    if (!term) return;
    const bool all = late_acks_.settle(item.acked);
    const Waiter::Receipt receipt{peer, stream, item.shard, *term, item.number, !all};
    if (parked_.empty() && !detached_.is_discarding()) return give_when_committed(receipt);
    parked_.push_back(receipt);
}

void AckBarriers::give_when_committed(const Waiter::Receipt& receipt) {
    core_.commits.request();
    core_.wait({core_.commits.ticket(), {}, receipt});
}

void AckBarriers::give(const Waiter::Receipt& receipt) {
    if (receipt.shard != core_.node.id && shards_.serves_in(receipt.shard) != receipt.term) return;
    const PeerAckBarrierDone item{receipt.number, receipt.refused};
    if (receipt.peer == core_.node.id) return finish(item.number, item.refused, true);
    RemoteNode& peer = peers_.of(receipt.peer);
    if (peer.stream == receipt.stream) tell(peer, item);
}

}  // namespace lvt::broker
