// RemoteMover: moves dead letters and delayed messages to queues of other nodes. The original is
// settled when that node has the copy, so a crash may duplicate a message but loses none. While the
// node is down, the messages wait in memory and in the journal.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"
#include "broker/core/delivery/dead_letters.h"
#include "broker/core/queue/seq_set.h"

#include <deque>
#include <map>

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

    bool move(
        RemoteMoves moves, const Queue& from, storage::Seq seq, const MessagePtr& message) override;
    void send_moves(RemoteNode& peer);
    /// Another node serves the shard, or none does. Whom it was told before refuses it perhaps for that alone.
    void forward_moves(cluster::NodeId shard);
    /// To where its queues are served by now. For those that cannot be reached it waits.
    void forward_move(RemoteMove move);
    /// A queue without room has refused it for good. Where another node may serve the queue by now, that one is asked.
    void finish_move(RemoteMove& move);
    /// Waiter::MovedHere.
    void on_moved_here(Ticket ticket);
    /// Returns the originals whose copies have not arrived yet. They return to their queues if the
    /// broker stops now.
    std::map<storage::QueueUid, SeqSet> unsettled_originals() const;

private:
    void move_to(cluster::NodeId node, RemoteMove move);
    void send_move(RemoteNode& peer, RemoteMove move);
    void keep_move(RemoteNode& peer, RemoteMove move);
    void settle_move(const RemoteMove& move);

    CoreContext& core_;
    Peers& peers_;
    DeadLetters& dead_letters_;
    ForwardedPublishes& forwarded_publishes_;
    /// To queues of this node, and not agreed on yet.
    std::deque<RemoteMove> moved_here_;
};

}  // namespace lvt::broker
