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
    /// Corrupt where the item makes no sense, which ends the stream.
    virtual Result<void> take(RemoteNode& peer, PeerItem& item) = 0;
    virtual void on_batch_taken(RemoteNode& peer) = 0;
    /// What was asked of the node gets no answer, and its clients are gone.
    virtual void on_stream_ended(RemoteNode& peer) = 0;

protected:
    ~PeerListener() = default;
};

class Peers {
public:
    Peers(CoreContext& core, PeerListener& listener) : core_(core), listener_(listener) {}

    const std::map<cluster::NodeId, std::unique_ptr<RemoteNode>>& all() const { return peers_; }
    RemoteNode& of(cluster::NodeId id);
    /// Null: there is no stream to the node.
    RemoteNode* reachable(cluster::NodeId id) const;
    RemoteNode* reachable_home(const QueueEntry& queue) const { return reachable(queue.server); }
    /// What a client is told in that case.
    amqp::AmqpError unreachable(const QueueEntry& queue) const;
    /// Returns true while a node has so many unanswered publishes that publishers stay throttled.
    bool any_behind() const;

    /// Ends the stream before, if there is one, and greets the node.
    RemoteNode& begin_stream(cluster::NodeId id, ByteView name);
    void end_stream(RemoteNode& peer);
    /// An error has ended the stream.
    Result<void> on_batch(cluster::NodeId id, ByteView bytes);
    void go_on_with_held();
    /// See Core::relay().
    void relay(cluster::NodeId id, Bytes bytes);

    /// The node hears how far this one has applied the metadata group's log.
    void tell_applied(RemoteNode& peer) const;
    /// Of the nodes that there is a stream to, and that are not overdue.
    bool all_have_applied(std::uint64_t index) const;
    /// Those that have not applied it are overdue.
    void stop_waiting_for(std::uint64_t index);

    /// What the turn has told the nodes goes into its output.
    void end_turn();

private:
    Result<void> take_batch(RemoteNode& peer, ByteView bytes);
    Result<void> take_items(RemoteNode& peer, PeerBatchReader& reader);
    Result<void> take(RemoteNode& peer, PeerItem& item);
    void tell_index(RemoteNode& peer) const;

    CoreContext& core_;
    PeerListener& listener_;
    std::map<cluster::NodeId, std::unique_ptr<RemoteNode>> peers_;
};

}  // namespace lvt::broker
