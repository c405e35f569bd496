// RemoteMover: moves dead letters and delayed messages to queues of other nodes. The original is
// settled when that node has the copy, so a crash may duplicate a message but loses none. While the
// node is down, the messages wait in memory and in the journal.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"
#include "broker/core/delivery/dead_letters.h"
#include "broker/core/record/seq_set.h"

#include <deque>
#include <map>
#include <set>

namespace lvt::broker {

class ForwardedPublishes;
class Peers;

class RemoteMover final : public MessageMover {
public:
    RemoteMover(
        CoreContext& core, Peers& peers, DeadLetters& dead_letters,
        ForwardedPublishes& forwarded_publishes)
        : core_(core),
          peers_(peers),
          dead_letters_(dead_letters),
          forwarded_publishes_(forwarded_publishes) {}

    void move(RemoteMoves moves) override;
    bool has_room_in_transit(const Queue& from) const override;
    bool is_down(const QueueEntry& target) const override;
    MovesInTransit find_moves(const Queue& from) const override;
    void send_moves(RemoteNode& peer);
    /// Redirects the shard's moves after its leader has changed. The previous leader may reject a
    /// pending move only because it has lost the shard.
    void forward_moves(cluster::NodeId shard);
    /// Redirects the waiting moves whose queues were deleted or have a new home, as after a repair.
    void follow_topology();
    /// Sends the move to the current nodes of its queues. It waits for those that are unreachable.
    void forward_move(RemoteMove move);
    /// Handles the answer to a move. If the queue's leader has changed meanwhile, a rejected
    /// move is retried there.
    void finish_move(RemoteMove& move);
    /// Handles Waiter::MovedHere.
    void on_moved_here(Ticket ticket);
    /// Returns the originals whose copies have not arrived yet. They return to their queues if the
    /// broker stops now.
    std::map<storage::QueueUid, SeqSet> unsettled_originals() const;

private:
    template <typename Visit>
    void for_each_original(Visit visit) const;
    void move_to(cluster::NodeId node, RemoteMove move);
    void send_move(RemoteNode& peer, RemoteMove move);
    void keep_move(RemoteNode& peer, RemoteMove move);
    void forward_waiting(RemoteNode& peer);
    void settle_move(const RemoteMove& move);

    CoreContext& core_;
    Peers& peers_;
    DeadLetters& dead_letters_;
    ForwardedPublishes& forwarded_publishes_;
    /// The moves to queues of this node that are not committed yet.
    std::deque<RemoteMove> moved_here_;
    /// It has each node or shard for which moves wait, with the queues of those moves.
    std::map<cluster::NodeId, std::set<storage::QueueUid>> awaited_queues_;
    std::uint64_t topology_epoch_ = 0;
};

}  // namespace lvt::broker
