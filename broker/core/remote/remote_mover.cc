#include "broker/core/remote/remote_mover.h"

#include "broker/core/context/peers.h"
#include "broker/core/delivery/dead_letters.h"
#include "broker/core/delivery/deduplication.h"
#include "broker/core/remote/forwarded_publishes.h"
#include "broker/core/remote/outbox.h"
#include "protocol/base/assert.h"

#include <algorithm>
#include <iterator>

namespace lvt::broker {

void RemoteMover::move(RemoteMoves moves) {
    if (moves.empty()) return;
    const std::shared_ptr<RemoteMove::Original> common = moves.begin()->second.original;
    Queue* const source = common ? core_.topology.find_queue(common->queue) : nullptr;
    // A queue that limits its own messages in transit loses none of them.
    const bool is_paced = source && (source->delayed || has_room_in_transit(*source));
    if (source) {
        ++source->in_transit;
        source->in_transit_bytes += common->message->charge();
    }
    for (auto& [home, move] : moves) {
        if (move.original) move.original->began = core_.commits.ticket();
        move.refused =
            !is_paced && home != core_.node.id && peers_.of(home).moves_bytes > kPeerMovesBytesMax;
        move.refused ? settle_move(move) : move_to(home, std::move(move));
    }
}

/// What waits for an absent node does not count until it fills its own budget. So one absent node
/// does not stop the dead letters for all other queues.
bool RemoteMover::has_room_in_transit(const Queue& from) const {
    constexpr std::uint64_t kSentBytesMax = std::uint64_t{1024} * 1024;
    if (from.in_transit_bytes < kSentBytesMax) return true;
    std::uint64_t waiting = 0;
    for (const auto& [id, peer] : peers_.all()) waiting += peer->moves_bytes;
    return waiting < kPeerMovesBytesMax && from.in_transit_bytes < kSentBytesMax + waiting;
}

bool RemoteMover::is_down(const QueueEntry& target) const {
    return !target.here && !target.replicated && !peers_.reachable_home(target);
}

void RemoteMover::move_to(cluster::NodeId node, RemoteMove move) {
    if (node != core_.node.id) {
        RemoteNode& peer = peers_.of(node);
        return peer.up ? send_move(peer, std::move(move)) : keep_move(peer, std::move(move));
    }
    const bool can_return = move.original && move.original->sent;
    move.refused =
        (can_return && forwarded_publishes_.is_any_full(move.queues, *move.copy)) ||
        forwarded_publishes_.publish(move.queues, move.copy).acceptance != Acceptance::taken;
    moved_here_.push_back(std::move(move));
    core_.commits.request();
    core_.wait({core_.commits.ticket(), {}, Waiter::MovedHere{}});
}

void RemoteMover::on_moved_here(Ticket ticket) {
    RemoteMove move = std::move(moved_here_.front());
    moved_here_.pop_front();
    if (!core_.commits.is_given_up(ticket)) return settle_move(move);
    forward_move(std::move(move));
}

template <typename Visit>
void RemoteMover::for_each_original(Visit visit) const {
    const auto add = [&](const RemoteMove& move) {
        if (move.original) visit(*move.original);
    };
    std::ranges::for_each(moved_here_, add);
    for (const auto& [id, peer] : peers_.all()) {
        std::ranges::for_each(peer->moves, add);
        for (const AwaitedPublish& awaited : peer->awaited)
            if (const auto* const move = std::get_if<RemoteMove>(&awaited.what)) add(*move);
    }
}

std::map<storage::QueueUid, SeqSet> RemoteMover::unsettled_originals() const {
    std::map<storage::QueueUid, SeqSet> out;
    for_each_original([&](const RemoteMove::Original& one) { out[one.queue].insert(one.seq); });
    return out;
}

MovesInTransit RemoteMover::find_moves(const Queue& from) const {
    if (from.in_transit == 0) return {};
    MovesInTransit moves;
    for_each_original([&](const RemoteMove::Original& one) {
        if (one.queue == from.uid && one.progress) moves.insert(one.progress);
    });
    return moves;
}

void RemoteMover::send_move(RemoteNode& peer, RemoteMove move) {
    const bool can_return = move.original && move.original->sent;
    // A rejected message returns to its source, so a full target must neither dead-letter it nor
    // drop another one for it.
    const QueueEntry* const target = core_.topology.find_entry(move.queues.front());
    if (can_return && target && target->settings.has_length_limit())
        tell(peer, PeerImport{kSingleImport | peer.published});
    peer.outgoing.queues = move.queues;
    core_.disk.charge_sent(move.copy->charge());
    send_publish(peer, move.copy, true);
    peer.awaited.push_back({peer.published, std::move(move)});
}

void RemoteMover::keep_move(RemoteNode& peer, RemoteMove move) {
    peer.moves_bytes += move.copy->charge();
    awaited_queues_[peer.id].insert(move.queues.begin(), move.queues.end());
    peer.moves.push_back(std::move(move));
}

void RemoteMover::send_moves(RemoteNode& peer) {
    peer.moves_bytes = 0;
    awaited_queues_.erase(peer.id);
    for (RemoteMove& move : std::exchange(peer.moves, {})) send_move(peer, std::move(move));
}

void RemoteMover::forward_waiting(RemoteNode& peer) {
    peer.moves_bytes = 0;
    awaited_queues_.erase(peer.id);
    for (RemoteMove& move : std::exchange(peer.moves, {})) forward_move(std::move(move));
}

void RemoteMover::follow_topology() {
    if (std::exchange(topology_epoch_, core_.topology.epoch()) == core_.topology.epoch()) return;
    std::vector<cluster::NodeId> outdated;
    for (const auto& [node, queues] : awaited_queues_) {
        const auto is_elsewhere = [this, at = node](storage::QueueUid uid) {
            const QueueEntry* const queue = core_.topology.find_entry(uid);
            return !queue || queue->destination() != at;
        };
        if (std::ranges::any_of(queues, is_elsewhere)) outdated.push_back(node);
    }
    for (const cluster::NodeId node : outdated) forward_waiting(peers_.of(node));
}

void RemoteMover::forward_moves(cluster::NodeId shard) {
    const auto is_of_shard = [&](storage::QueueUid uid) {
        const QueueEntry* const queue = core_.topology.find_entry(uid);
        return queue && queue->home == shard;
    };
    for (const auto& [id, peer] : peers_.all()) {
        for (AwaitedPublish& awaited : peer->awaited) {
            if (auto* const move = std::get_if<RemoteMove>(&awaited.what))
                std::ranges::copy_if(move->queues, std::back_inserter(move->unserved), is_of_shard);
        }
    }
    forward_waiting(peers_.of(shard));
}

void RemoteMover::forward_move(RemoteMove move) {
    RemoteMoves parts;
    for (const storage::QueueUid uid : move.queues) {
        const QueueEntry* const queue = core_.topology.find_entry(uid);
        if (!queue) continue;
        RemoteMove& part = parts[queue->destination()];
        part.original = move.original;
        part.copy = move.copy;
        part.queues.push_back(uid);
    }
    if (parts.empty()) {
        move.refused = true;
        return settle_move(move);
    }
    if (move.original) move.original->awaited += parts.size() - 1;
    for (auto& [node, part] : parts) move_to(node, std::move(part));
}

void RemoteMover::settle_move(const RemoteMove& move) {
    if (!move.original) return;
    RemoteMove::Original& original = *move.original;
    // A node that wakes up may store a copy in a queue that has been deleted meanwhile.
    const bool is_deleted = !core_.topology.find_entry(move.queues.front());
    PendingDeadLetter* const death = original.death.get();
    const bool misses = death && is_deleted ? death->needs_target
                                            : move.refused || (original.progress && is_deleted);
    original.misses |= misses;
    if (death && misses) {
        death->rejected_by = move.queues.front();
        death->is_rejected_elsewhere = true;
    } else if (death && !is_deleted) {
        std::ranges::copy(move.queues, std::back_inserter(death->arrived));
    }
    ASSERT(original.awaited > 0);
    if (--original.awaited > 0) return;
    if (MoveProgress* const progress = original.progress.get()) {
        --progress->in_transit;
        progress->bytes_in_transit -= original.message->charge();
        progress->changed_at = core_.now.monotonic;
        progress->returned += original.misses ? 1 : 0;
        if (original.misses) progress->rejecting.insert(move.queues.begin(), move.queues.end());
    }
    Queue* const queue = core_.topology.find_queue(original.queue);
    // A queue that was rebuilt meanwhile has the message again, or another one with its seq.
    if (!queue || original.began.value() < queue->served_since) return;
    if (queue->delayed || !has_room_in_transit(*queue)) core_.list_to_run(*queue);
    queue->in_transit -= std::min(queue->in_transit, 1U);
    queue->in_transit_bytes -=
        std::min<std::uint64_t>(queue->in_transit_bytes, original.message->charge());
    if (death && original.misses) return dead_letters_.hold(*queue, std::move(*death));
    if (death) return dead_letters_.finish(*queue, *death);
    if (original.sent && original.misses)
        return dead_letters_.requeue(*queue, std::move(*original.sent));
    core_.settle(*queue, original.seq, *original.message);
}

void RemoteMover::finish_move(RemoteMove& move) {
    // A dead letter or a due message is retried by its own timer.
    const bool waits = move.original && move.original->death;
    if (!move.refused || waits || move.unserved.empty()) return settle_move(move);
    move.queues = std::exchange(move.unserved, {});
    move.refused = false;
    forward_move(std::move(move));
}

}  // namespace lvt::broker
