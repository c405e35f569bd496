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
    /// Confirms a publish to transient queues without the node's answer (see SilentNodes).
    void confirm_unanswered(RemoteNode& peer, std::uint64_t number);
    /// Stops expecting the node's answer to a publish. Returns what waits for that answer.
    static std::optional<AwaitedPublish> withdraw(RemoteNode& peer, const KeptPublish& kept);
    /// Nacks the unanswered publishes to the unreplicated queues of a node whose stream has ended.
    void lose_publishes(RemoteNode& peer);
    /// Handles a publish that has missed transient queues of an unreachable node. It is confirmed
    /// if these turn out to have died, and nacked if the node may still serve them.
    void miss_transient(cluster::NodeId node, AwaitedPublish publish);
    /// Reports that the process of a node whose stream has ended is known to have exited.
    void on_node_gone(cluster::NodeId node);
    void on_timer();
    std::optional<Milliseconds> next_deadline() const { return next_check_; }

private:
    /// Describes the last end of the stream to a node.
    struct Outage {
        bool has_exited = false;
        /// The majority deletes the transient queues of a lost node before this monotonic time.
        Milliseconds deleted_by{0};
        std::vector<AwaitedPublish> undecided;
    };

    /// Counts a part that has passed the message over. Returns true if that fails the publish.
    bool pass_over(RemoteWait& wait);
    bool has_transient_queues(cluster::NodeId node) const;
    void decide(Outage& outage, bool lost);
    void send(const ChannelKey& key, Waiter::ConfirmRun run, bool is_nack);

    CoreContext& core_;
    Sessions& sessions_;
    FlowControl& flow_control_;
    RemoteMover& mover_;
    WaiterListener& listener_;
    std::map<cluster::NodeId, Outage> outages_;
    std::optional<Milliseconds> next_check_;
};

}  // namespace lvt::broker
