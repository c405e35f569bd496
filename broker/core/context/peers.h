// Peers: the other nodes of the cluster and the ordered streams to them, with one batch per turn in
// each direction. A batch waits until this node has applied the definitions that it needs.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/peer/remote_peers.h"

#include <map>
#include <memory>

namespace lvt::broker {

class PeerListener {
public:
    /// Handles one item. Returns `corrupt` if the item is invalid, which ends the stream.
    virtual Result<void> take(RemoteNode& peer, PeerItem& item) = 0;
    virtual void on_batch_handled(RemoteNode& peer) = 0;
    /// Requests to the node will get no reply, and its forwarded sessions have ended.
    virtual void on_stream_ended(RemoteNode& peer) = 0;

protected:
    ~PeerListener() = default;
};

class Peers {
public:
    Peers(CoreContext& core, PeerListener& listener) : core_(core), listener_(listener) {}

    const std::map<cluster::NodeId, std::unique_ptr<RemoteNode>>& all() const { return peers_; }
    RemoteNode& of(cluster::NodeId id);
    /// Returns null if there is no stream to the node.
    RemoteNode* reachable(cluster::NodeId id) const;
    RemoteNode* reachable_home(const QueueEntry& queue) const { return reachable(queue.server); }
    /// Returns the error for a client whose queue is on an unreachable node.
    amqp::AmqpError unreachable(const QueueEntry& queue) const;
    /// Returns true while a node has so many unanswered publishes that publishers stay throttled.
    bool any_behind() const;

    /// Ends the previous stream, if there is one, and sends the greeting.
    RemoteNode& begin_stream(cluster::NodeId id, ByteView name);
    void end_stream(RemoteNode& peer);
    /// Handles a batch from a peer. If it returns an error, it has ended the stream.
    Result<void> on_batch(cluster::NodeId id, ByteView bytes);
    void resume_held_batches();
    /// See Core::relay().
    void relay(cluster::NodeId id, Bytes bytes);

    /// Moves the batches of this turn into the turn's output.
    void end_turn();

private:
    Result<void> handle_batch(RemoteNode& peer, ByteView bytes);
    Result<void> handle_items(RemoteNode& peer, PeerBatchReader& reader);
    Result<void> handle_item(RemoteNode& peer, PeerItem& item);
    void add_needed_index(RemoteNode& peer) const;

    CoreContext& core_;
    PeerListener& listener_;
    std::map<cluster::NodeId, std::unique_ptr<RemoteNode>> peers_;
};

}  // namespace lvt::broker
