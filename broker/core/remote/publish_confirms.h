// PublishConfirms: turns the answers of other nodes and shards into confirms, tx.commit-ok and
// close-ok for the clients of this node.
//
// When a node is lost, unanswered publishes to its unreplicated queues are nacked. Publishes to
// replicated queues are not: PublishRetries withdraws them, and their confirms wait for the next
// leader. Neither are those to exclusive and non-durable queues that have died with the node.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"

#include <map>
#include <optional>
#include <set>
#include <vector>

namespace lvt::broker {

class FlowControl;
class RemoteMover;
class Sessions;

class PublishConfirms {
public:
    PublishConfirms(
        CoreContext& core, Sessions& sessions, FlowControl& flow_control, RemoteMover& mover,
        WaiterListener& listener)
        : core_(core),
          sessions_(sessions),
          flow_control_(flow_control),
          mover_(mover),
          listener_(listener) {}

    Result<void> handle(RemoteNode& peer, PeerPublished& item);
    Result<void> handle(RemoteNode& peer, PeerRefused& item);
    Result<void> handle(RemoteNode& peer, PeerPassedOver& item);
    /// Counts one of the answers that `wait` needs. The last one triggers the reply to the client.
    void answered(const RemoteWaitPtr& wait, bool refused);
    /// Confirms the publish, or nacks it if it is `lost`.
    void finish_publish(AwaitedPublish& done, bool lost);
    /// Stops expecting the node's answer to a publish. Returns what waits for that answer.
    static std::optional<AwaitedPublish> withdraw(RemoteNode& peer, const KeptPublish& kept);
    /// Nacks the unanswered publishes to the unreplicated queues of a node whose stream has ended.
    void lose_publishes(RemoteNode& peer);
    /// Handles a publish that has missed transient queues of an unreachable node. It is confirmed
    /// when these have ended with the node's process or service, and nacked if the node returns.
    void miss_transient(cluster::NodeId node, AwaitedPublish publish);
    /// Returns true if such a publish waits.
    bool has_missed(cluster::NodeId node) const { return missed_.contains(node); }
    /// Reports that the process of a node whose stream has ended is known to have exited.
    void on_node_gone(cluster::NodeId node);
    void on_peer_up(cluster::NodeId node);
    void on_definitions();

private:
    /// Counts a part that has passed the message over. Returns true if that fails the publish.
    bool pass_over(RemoteWait& wait);
    bool has_transient_queues(cluster::NodeId node) const;
    void finish_missed(cluster::NodeId node, bool lost);
    void send(const ChannelKey& key, Waiter::ConfirmRun run, bool is_nack);

    CoreContext& core_;
    Sessions& sessions_;
    FlowControl& flow_control_;
    RemoteMover& mover_;
    WaiterListener& listener_;
    std::map<cluster::NodeId, std::vector<AwaitedPublish>> missed_;
    /// These nodes have had no stream since their process ended.
    std::set<cluster::NodeId> exited_;
};

}  // namespace lvt::broker
