// ShardLeaders: which node serves the queues of each shard, and what changes with it. Nodes tell each other; Shards says what this one serves.
#pragma once

#include "broker/core/definitions/definitions.h"
#include "broker/core/methods/transactions.h"
#include "broker/core/peer/remote_peers.h"
#include "broker/core/replication/shard_catch_up.h"

#include <map>
#include <optional>
#include <set>

namespace lvt::broker {

class BasicMethods;
class ForwardedSessions;
class Peers;
class RemoteAnswers;
class RemoteMover;
class Sessions;
class ClusterChanges;
struct ReplicationEvents;

class ShardLeaders final : public ShardListener {
public:
    /// All but `core` may be made after it.
    ShardLeaders(
        CoreContext& core, Shards& shards, ShardCatchUp& copies, Definitions& definitions,
        Transactions& transactions, ClusterChanges& changes, ReplicationEvents& replication,
        Sessions& sessions, Peers& peers, ForwardedSessions& guests, BasicMethods& basic,
        RemoteMover& mover, RemoteAnswers& answers)
        : core_(core),
          shards_(shards),
          copies_(copies),
          definitions_(definitions),
          transactions_(transactions),
          changes_(changes),
          replication_(replication),
          sessions_(sessions),
          peers_(peers),
          guests_(guests),
          basic_(basic),
          mover_(mover),
          answers_(answers) {}

    /// Returns the node or shard for a new queue. All replicated queues that are declared at this
    /// node go to one shard, as long as that shard is available.
    cluster::NodeId home_for(const PutQueue& queue);

    /// There are new shards, or a member may be behind.
    void look();
    /// For listings: who can be reached.
    void note_members();
    Result<void> take(RemoteNode& peer, const PeerLeads& item);
    void take(const RemoteNode& peer, const PeerAttached& item);
    void on_timer();
    std::optional<Milliseconds> next_deadline() const;
    /// A stream to it begins.
    void tell(RemoteNode& peer);
    /// It has ended.
    void lose(const RemoteNode& peer);

    void on_shard_gained(cluster::NodeId shard, cluster::Term term) override;
    void on_shard_lost(cluster::NodeId shard) override;
    std::vector<storage::DeliveredAtStopEntry> handed_out(cluster::NodeId shard) override;
    void on_shard_sure(cluster::NodeId shard) override { let_run(shard); }
    void on_member_left(cluster::NodeId shard, cluster::NodeId node) override;

private:
    struct Server {
        /// In which it leads the shard's group.
        cluster::Term term;
        /// 0: none is known.
        cluster::NodeId node;
    };

    /// Of a shard that has come to this node.
    struct Attaching {
        cluster::Term term;
        /// Nodes that have not told all that their clients have in hand.
        std::set<cluster::NodeId> awaited;
        Milliseconds until{0};
    };

    /// Returns true if the shard has a leader, or can be expected to elect one soon.
    bool is_available(cluster::NodeId shard, const ShardPlace& place);
    void set_server(cluster::NodeId shard, cluster::NodeId node);
    void await_consumers(cluster::NodeId shard, cluster::Term term);
    void end_attaching(std::map<cluster::NodeId, Attaching>::iterator which);
    /// Its queues hand out what they have.
    void let_run(cluster::NodeId shard);
    /// Null: this node, or nobody.
    RemoteNode* leader_of(cluster::NodeId shard) const;
    void begin_copies();
    /// What waits for an answer that there may never be is refused.
    void refuse_waiting();
    /// Nobody will come back to the shard's queues with what clients have in hand.
    void disown(cluster::NodeId shard);

    CoreContext& core_;
    Shards& shards_;
    ShardCatchUp& copies_;
    Definitions& definitions_;
    Transactions& transactions_;
    ClusterChanges& changes_;
    ReplicationEvents& replication_;
    Sessions& sessions_;
    Peers& peers_;
    ForwardedSessions& guests_;
    BasicMethods& basic_;
    RemoteMover& mover_;
    RemoteAnswers& answers_;
    std::map<cluster::NodeId, Server> servers_;
    std::map<cluster::NodeId, Attaching> attaching_;
    /// The monotonic time when is_available() first found a shard without its leader.
    std::map<cluster::NodeId, Milliseconds> leaderless_since_;
};

}  // namespace lvt::broker
