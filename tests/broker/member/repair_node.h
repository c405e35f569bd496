// One process of the repair simulation. It runs the broker's own Formation, Membership, Departures,
// Proposals, Topology, RaftGroup, shard placement, ReplicaGuard and RepairProcess. What connects
// them here stands in for ClusterServer, Application and Shards: a message is one log entry, and no
// log is ever shortened.
#pragma once

#include "broker/core/replication/shard_sharing.h"
#include "broker/core/topology/topology.h"
#include "broker/member/replica_guard.h"
#include "cluster/node/departures.h"
#include "cluster/node/formation.h"
#include "cluster/node/membership.h"
#include "tests/broker/member/repair_world.h"

namespace lvt::broker::repair {

class Node final : public RepairHost, private LogSink {
public:
    /// Starts a process on the machine's disk.
    Node(World& world, Machine& machine);

    /// Handles the messages that have arrived, and the timers that are due.
    void run();
    void propose(std::vector<MetadataCommand> commands, Done done) override;
    /// Submits messages to each used shard that this node serves, until its log has `limit`.
    void publish(std::size_t count, std::size_t limit);

    const Topology& topology() const { return topology_; }
    const cluster::Membership* membership() const { return membership_.get(); }
    bool is_admitted() const { return membership_ != nullptr; }
    bool has_joined() const { return membership_ && membership_->caught_up(); }
    bool wants_set_aside() const { return wants_set_aside_; }
    bool is_repairing() const { return repair_.is_under_way() || !guard_.damage().empty(); }
    /// Returns what the node's health check would report.
    std::vector<std::string> problems() const;
    /// Returns the node's state for the report of a failure.
    std::string describe() const;
    bool serves(NodeId shard) const;

private:
    struct Replica {
        std::unique_ptr<cluster::RaftGroup> group;
        /// These records wait for space on the disk.
        std::vector<Bytes> unstored = {};
        std::uint64_t ticket = 0;
        std::size_t messages = 0;
        bool awaits_join = false;
        /// This is the term in which the node serves the shard, or 0.
        cluster::Term serves_in = {};
        NodeId left = {};
    };

    // repair_node.cc
    void serve_formation();
    void start_membership();
    void serve_departures(const cluster::FormationOutput& out);
    void serve_membership();
    void apply(cluster::LogIndex index, const cluster::ProposedCommand& proposal);
    void lead();
    void check_member_data();
    void broadcast_facts();
    void after(std::uint64_t delay_ms, Done done);
    void write(LogLevel level, std::string_view line) override;
    bool enabled(LogLevel) const override { return true; }
    Milliseconds now() const { return Milliseconds(world_.now_ms); }

    // repair_node_shards.cc
    void join_shards();
    void note_peers();
    void serve_shards();
    void advance(NodeId shard, Replica& replica);
    void store(NodeId shard, Replica& replica);
    void apply(NodeId shard, const Replica& replica, const cluster::Committed& entry);
    void open(NodeId shard, Replica& replica);
    void change_members(NodeId shard, Replica& replica);
    void hand_over(NodeId shard, Replica& replica);
    bool is_out(NodeId shard) const { return !topology_.shards().at(shard).has(self_); }
    std::vector<ShardStatus> shard_status() const;
    std::uint64_t used_bytes() const;

    // repair_node_host.cc
    std::vector<NodeId> others() const override;
    std::vector<PeerFacts> peers() const override;
    bool has_disk_alarm() const override;
    std::optional<std::uint64_t> free_bytes(const Path& directory) const override;
    bool is_copying() const override;
    void forget(NodeId member, Done done) override;
    void rescue(
        const Path& directory, const std::vector<const QueueEntry*>& queues, JobDone done) override;
    void rescue_delayed(const Path& directory, JobDone done) override;
    void discard_messages(const Path& directory, JobDone done) override;
    void delete_directory(const Path& directory) override;
    void mark_as_kept(const Path& directory) override;
    void clear_incomplete(const Path& directory) override;
    SetAsideDisk& old_data(const Path& directory);

    World& world_;
    Machine& machine_;
    MemberDisk& disk_;
    const NodeId self_;
    std::unique_ptr<cluster::Formation> formation_;
    std::unique_ptr<cluster::Membership> membership_;
    cluster::Departures departures_;
    cluster::Proposals proposals_;
    std::uint64_t last_proposal_ = 0;
    std::map<std::uint64_t, Done> proposed_;
    Topology topology_;
    std::map<NodeId, Replica> replicas_;
    ShardSharing sharing_;
    bool is_placing_ = false;
    std::map<NodeId, ToldFacts> facts_;
    ReplicaGuard guard_;
    RepairProcess repair_;
    const std::uint64_t started_ms_;
    std::uint64_t next_check_ms_;
    std::uint64_t next_shard_check_ms_ = 0;
    bool wants_set_aside_ = false;
};

}  // namespace lvt::broker::repair
