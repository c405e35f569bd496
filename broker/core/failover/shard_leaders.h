// ShardLeaders: tracks the leader of each shard, and runs the failover when it changes. Shards
// reports this node's own leadership, and the other nodes announce theirs.
//
// In a failover, unconfirmed publishes are retried (remote/publish_retries), uncommitted acks are
// sent again (remote/ack_barriers), consumers attach to the new leader (remote/consumer_failover),
// and waiting commands resume (remote/leader_wait).
#pragma once

#include "broker/core/definitions/definitions.h"
#include "broker/core/methods/transactions.h"
#include "broker/core/peer/remote_peers.h"
#include "broker/core/replication/shard_catch_up.h"

#include <map>
#include <optional>
#include <set>

namespace lvt::broker {

class AckBarriers;
class BasicMethods;
class ConsumerFailover;
class DetachedDeliveries;
class ForwardedSessions;
class LeaderWait;
class Peers;
class Proposals;
class PublishRetries;
class RemoteAnswers;
class RemoteMover;
class Sessions;
class Shards;

class ShardLeaders final : public ShardListener {
public:
    ShardLeaders(
        CoreContext& core, Sessions& sessions, Peers& peers, Shards& shards, ShardCatchUp& catch_up,
        ForwardedSessions& forwarded_sessions, RemoteMover& mover, PublishRetries& retries,
        LeaderWait& leader_wait, DetachedDeliveries& detached, AckBarriers& ack_barriers,
        ConsumerFailover& consumer_failover, RemoteAnswers& answers, Proposals& proposals,
        Definitions& definitions, Transactions& transactions, BasicMethods& basic)
        : core_(core),
          sessions_(sessions),
          peers_(peers),
          shards_(shards),
          catch_up_(catch_up),
          forwarded_sessions_(forwarded_sessions),
          mover_(mover),
          retries_(retries),
          leader_wait_(leader_wait),
          detached_(detached),
          ack_barriers_(ack_barriers),
          consumer_failover_(consumer_failover),
          answers_(answers),
          proposals_(proposals),
          definitions_(definitions),
          transactions_(transactions),
          basic_(basic) {}

    /// Applies announced leaders, and starts catch-ups. It is called when shards may have changed.
    void apply_leaders();
    /// Records which members are reachable, for listings.
    void note_members();
    Result<void> handle(RemoteNode& peer, const PeerLeads& item);
    void handle(const RemoteNode& peer, const PeerAttached& item);
    void on_timer();
    std::optional<Milliseconds> next_deadline() const;
    /// See Core::check_invariants().
    void check_invariants() const;
    /// Announces the shards that this node leads to a node whose stream has begun.
    void announce_shards(RemoteNode& peer);
    /// Handles the end of the stream to a node.
    void lose(const RemoteNode& peer);

    void on_shard_gained(cluster::NodeId shard, cluster::Term term) override;
    void on_shard_lost(cluster::NodeId shard) override;
    void on_handover() override { transactions_.finish_at_once(); }
    std::vector<storage::DeliveredAtStopEntry> unacknowledged(cluster::NodeId shard) override;
    void on_lease_regained(cluster::NodeId shard) override { resume_queues(shard); }
    void on_member_left(cluster::NodeId shard, cluster::NodeId node) override;

private:
    struct Leader {
        /// The term in which the node leads the shard's group.
        cluster::Term term;
        /// This is 0 if no leader is known.
        cluster::NodeId node;
    };

    /// The state of a shard that this node has just begun to lead.
    struct Attaching {
        cluster::Term term;
        /// The nodes that have not yet reported all unacknowledged messages of their clients.
        std::set<cluster::NodeId> awaited;
        /// Deliveries wait until this monotonic time at most. It is empty once they have resumed.
        std::optional<Milliseconds> until;
    };

    void change_leader(cluster::NodeId shard, cluster::NodeId node);
    void await_consumers(cluster::NodeId shard, cluster::Term term);
    void end_attaching(std::map<cluster::NodeId, Attaching>::iterator which);
    /// Resumes the deliveries of the shard's queues.
    void resume_queues(cluster::NodeId shard);
    /// Returns null if this node is the leader, or if there is none.
    RemoteNode* leader_of(cluster::NodeId shard) const;
    void begin_copies();
    /// Fails the requests that wait for a commit which may never complete.
    void refuse_waiting();
    /// Detaches the clients' unacknowledged messages from the shard's local queues, which are about
    /// to be removed.
    void disown(cluster::NodeId shard);

    CoreContext& core_;
    Sessions& sessions_;
    Peers& peers_;
    Shards& shards_;
    ShardCatchUp& catch_up_;
    ForwardedSessions& forwarded_sessions_;
    RemoteMover& mover_;
    PublishRetries& retries_;
    LeaderWait& leader_wait_;
    DetachedDeliveries& detached_;
    AckBarriers& ack_barriers_;
    ConsumerFailover& consumer_failover_;
    RemoteAnswers& answers_;
    Proposals& proposals_;
    Definitions& definitions_;
    Transactions& transactions_;
    BasicMethods& basic_;
    std::map<cluster::NodeId, Leader> leaders_;
    std::map<cluster::NodeId, Attaching> attaching_;
};

}  // namespace lvt::broker
