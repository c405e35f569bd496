#include "broker/core/context/peers.h"

#include "broker/core/topology/topology_errors.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

namespace lvt::broker {

namespace {

/// A stream ends if more of its batches wait for this node's metadata to catch up.
constexpr std::uint64_t kHeldBytesMax = std::uint64_t{64} << 20;

}  // namespace

RemoteNode& Peers::of(cluster::NodeId id) {
    std::unique_ptr<RemoteNode>& peer = peers_[id];
    if (!peer) {
        peer = std::make_unique<RemoteNode>();
        peer->id = id;
    }
    return *peer;
}

RemoteNode* Peers::reachable(cluster::NodeId id) const {
    const auto found = peers_.find(id);
    return found != peers_.end() && found->second->up ? found->second.get() : nullptr;
}

bool Peers::any_behind() const {
    return std::ranges::any_of(peers_, [](const auto& entry) {
        return entry.second->unanswered_bytes > kPeerUnansweredBytesMax / 2;
    });
}

amqp::AmqpError Peers::unreachable(const QueueEntry& queue) const {
    if (queue.replicated) return no_leader_error(queue);
    const auto found = peers_.find(queue.home);
    if (found != peers_.end() && !found->second->name.empty())
        return home_is_down(queue, found->second->name);
    return home_is_down(queue, fmt::format("{:016x}", queue.home.value()));
}

RemoteNode& Peers::begin_stream(cluster::NodeId id, ByteView name) {
    RemoteNode& peer = of(id);
    end_stream(peer);
    peer.name = name;
    peer.up = true;
    ++peer.stream;
    tell(peer, PeerHello{core_.node.id, core_.node.starts});
    return peer;
}

void Peers::end_stream(RemoteNode& peer) {
    if (!std::exchange(peer.up, false)) return;
    peer.greeted = false;
    peer.out.clear();
    peer.batches_sent = peer.batches_received = 0;
    peer.sent_needed_index = peer.needed_index = 0;
    peer.held.clear();
    peer.held_bytes = 0;
    peer.fault.reset();
    peer.received = peer.settled = 0;
    peer.uncommitted.clear();
    peer.ticket = {};
    peer.follows.clear();
    peer.import.reset();
    peer.refused_imports.clear();
    peer.alarm = {};
    peer.limit_counts = {};
    peer.limit_counts_sent = {};
    core_.output.relayed.push_back({peer.id, Relayed::Kind::unreachable, {}});
    listener_.on_stream_ended(peer);
}

void Peers::relay(cluster::NodeId id, Bytes bytes) {
    RemoteNode* const peer = reachable(id);
    if (!peer || !peer->greeted)
        core_.output.relayed.push_back({id, Relayed::Kind::unreachable, {}});
    else
        tell(*peer, PeerRelay{std::move(bytes)});
}

Result<void> Peers::on_batch(cluster::NodeId id, ByteView bytes) {
    RemoteNode& peer = of(id);
    if (!peer.up) return {};
    if (peer.held_bytes > kHeldBytesMax)
        peer.fault = Error{ErrorKind::invalid, "it needs definitions that do not reach this node"};
    if (!peer.fault && !peer.held.empty()) {
        peer.held_bytes += bytes.size();
        peer.held.emplace_back(bytes);
        return {};
    }
    Result<void> handled = peer.fault ? Result<void>(*peer.fault) : handle_batch(peer, bytes);
    if (handled.has_error()) end_stream(peer);
    return handled;
}

Result<void> Peers::handle_batch(RemoteNode& peer, ByteView bytes) {
    PeerBatchReader reader(bytes, core_.pool);
    LVT_TRY_ASSIGN(const std::uint64_t number, reader.number());
    if (number != ++peer.batches_received)
        return Error{
            ErrorKind::corrupt,
            fmt::format("batch {} arrived instead of {}", number, peer.batches_received)};
    return handle_items(peer, reader);
}

Result<void> Peers::handle_items(RemoteNode& peer, PeerBatchReader& reader) {
    PeerItem item;
    while (peer.needed_index <= core_.topology.applied().index) {
        LVT_TRY_ASSIGN(const bool found, reader.next(item));
        if (!found) {
            listener_.on_batch_handled(peer);
            return {};
        }
        LVT_TRY(handle_item(peer, item));
        if (!peer.up) return {};
    }
    peer.held.emplace_front(reader.rest());
    return {};
}

Result<void> Peers::handle_item(RemoteNode& peer, PeerItem& item) {
    if (const auto* const hello = std::get_if<PeerHello>(&item)) {
        if (hello->node != peer.id)
            return Error{ErrorKind::corrupt, "it is not the node that it claimed to be"};
        peer.greeted = true;
        peer.starts = hello->starts;
        return {};
    }
    if (!peer.greeted) return Error{ErrorKind::corrupt, "it does not identify itself"};
    if (const auto* const needs = std::get_if<PeerNeeds>(&item)) {
        peer.needed_index = needs->index;
        return {};
    }
    if (auto* const counts = std::get_if<LimitCounts>(&item)) {
        peer.limit_counts = std::move(*counts);
        return {};
    }
    return listener_.take(peer, item);
}

/// Resumes the batches that waited for this node to apply more of the metadata log.
void Peers::resume_held_batches() {
    for (const auto& [id, peer] : peers_) {
        bool has_begun = true;
        while (!peer->held.empty() && !peer->fault &&
               peer->needed_index <= core_.topology.applied().index) {
            const Bytes bytes = std::move(peer->held.front());
            peer->held.pop_front();
            if (!has_begun) peer->held_bytes -= bytes.size();
            PeerBatchReader rest(bytes, core_.pool);
            Result<void> handled =
                has_begun ? handle_items(*peer, rest) : handle_batch(*peer, bytes);
            if (handled.has_error()) peer->fault = std::move(handled).error();
            has_begun = false;
        }
    }
}

/// Adds this node's metadata index to the batch, whose items may depend on all definitions up to
/// it.
void Peers::add_needed_index(RemoteNode& peer) const {
    const std::uint64_t index = core_.topology.applied().index;
    if (peer.sent_needed_index == index) return;
    // The first batch must start with the greeting, and none of its items needs the index.
    if (std::exchange(peer.sent_needed_index, index) == 0)
        return append_peer_item(peer.out, PeerNeeds{index});
    Bytes batch;
    begin_peer_batch(batch, peer.batches_sent);
    const std::size_t header = batch.size();
    append_peer_item(batch, PeerNeeds{index});
    batch.append(peer.out, header);
    peer.out = std::move(batch);
}

void Peers::end_turn() {
    for (auto& [id, peer] : peers_) {
        if (peer->out.empty() || peer->out_has_transaction) continue;
        add_needed_index(*peer);
        peer->last_batch_bytes = peer->out.size();
        core_.output.peers.push_back({id, std::exchange(peer->out, {})});
    }
}

}  // namespace lvt::broker
