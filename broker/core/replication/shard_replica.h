// ShardReplica is this node's member of a shard's Raft group. It adds the committed entries to the
// node's own commits and queue records, and keeps the log short.
//
// A member that is still copying the queues votes by its log. It is also a candidate of last
// resort: its log may be the longest of the remaining majority, so that no other member can win. As
// the leader it runs no queues. It commits its log, which gives the others complete records, and
// then hands the leadership over.
#pragma once

#include "broker/core/api/shard_status.h"
#include "broker/core/commit/queue_log.h"
#include "broker/core/context/core_context.h"
#include "broker/core/replication/committed_entries.h"
#include "broker/core/replication/shard_commits.h"
#include "broker/core/replication/shard_entry.h"

namespace lvt::broker {

class ShardReplica {
public:
    /// The references must outlive this object.
    ShardReplica(
        cluster::NodeId id, cluster::LogStore log, CoreContext& core, QueueLogReader& reader,
        ShardCommits& commits);
    ShardReplica(const ShardReplica&) = delete;
    ShardReplica& operator=(const ShardReplica&) = delete;

    cluster::NodeId id() const { return id_; }
    cluster::RaftGroup& group() { return group_; }
    const cluster::RaftGroup& group() const { return group_; }
    const ShardPlace& place() const { return core_.topology.shards().at(id_); }
    /// Returns the time of the group's clock.
    std::uint64_t now_ms() const;
    Milliseconds monotonic_of(std::uint64_t group_ms) const;
    cluster::LogIndex committed() const { return committed_; }
    /// Returns the last committed entry whose queues are known.
    cluster::LogIndex seen() const { return seen_; }
    /// Returns the committed publishes.
    const PublishMarks& marks() const { return marks_; }
    bool is_leader() const { return group_.state() == cluster::GroupState::leader; }
    /// Returns true if this node has left the shard.
    bool is_out() const { return !place().has(core_.node.id); }
    // Shards describes these four.
    bool is_behind() const { return applied_ < group_.log().snapshot_index(); }
    bool has_diverged() const { return is_superseded_ || group_.has_diverged(); }
    std::uint64_t needed_definitions() const;
    void on_copied(cluster::LogIndex index);
    /// See Core::replica_disk_bytes().
    std::uint64_t disk_bytes() const;
    ShardStatus status() const;
    void check_invariants() const;

    // A replica from before the start may refer to definitions that the cluster has lost. Until the
    // node has joined, it stands for election late and runs no queues. If it is the only voter, it
    // also stays silent until it has listened for a leader, which exists after a rollback.

    void hold();
    void end_hold();
    /// It has no effect if another leader was heard. It returns true if the listening has ended.
    bool end_listening() { return !is_superseded_ && std::exchange(listens_first_, false); }
    bool awaits_join() const { return awaits_join_; }
    bool listens_first() const { return listens_first_; }

    /// Returns false if the message was dropped.
    bool receive(cluster::Message message);
    /// Returns true if the group's timer was due.
    bool tick();
    /// Returns Milliseconds::max() if there is no timer.
    Milliseconds next_deadline() const;
    /// Stands for election soon if `node`, whose process has ended, was the leader.
    void on_node_gone(cluster::NodeId node);
    /// Stores and sends what the group has produced.
    void handle_output();
    /// Queues the committed entries for a commit, as far as their queues are known. Those of
    /// `own_term` are checked.
    void apply(std::optional<cluster::Term> own_term);
    /// Measures the time until the last entry of the log is committed, unless it measures already.
    void measure();
    void stop_measuring() { measured_.reset(); }
    /// The topology may know more members than before, so the voters are recorded again.
    void on_definitions() { noted_.reset(); }

    void write_due() { note_applied(unwritten_.write_due(core_.now.monotonic)); }
    void write_all_committed() { note_applied(unwritten_.write_down_to(0)); }
    /// Schedules a commit for the committed entries that are waiting.
    void schedule_commit() const;
    /// Keeps some of the log for members that lag slightly, if `keeps_tail`.
    void shorten_log(bool keeps_tail);

private:
    /// Returns true if the node is not a voter. It becomes one only after it has caught up.
    bool is_standby() const {
        return group_.configuration().role_of(core_.node.id) != cluster::Role::voter;
    }
    /// Returns true if the node ignores the log while it copies the queues. If the log has outrun
    /// several copies, it follows the log as a voter does, or else it would never catch up.
    bool copies_in_silence() const { return is_standby() && copies_as_standby_ < kSilentCopiesMax; }
    /// Returns false if the member must drop the message. Requires that the member is behind.
    bool admits_while_behind(const cluster::Message& message);
    /// Returns the index of the definitions that the next committed entry awaits, or 0.
    std::uint64_t missing_definitions() const;
    /// Returns true if the member must drop the message, because its log is full of entries that
    /// wait for metadata.
    bool is_backed_up(const cluster::Message& message) const;
    /// Writes what is known to be committed into the records, before a snapshot replaces the log.
    void save_log(const cluster::Snapshot& snapshot);
    /// Returns the group's time at which its timer is due.
    std::uint64_t next_tick_ms() const;
    void note_marks();
    void report_divergence(cluster::LogIndex index);
    /// Writes waiting entries and cuts the log, if either takes too much memory.
    void limit_memory();
    /// Drops the entries that are in this node's commits from the log.
    void cut_log(std::size_t trailing_bytes);
    /// Records the shard's current voters in the topology.
    void note_voters();
    /// Asserts that the changes of a log entry concern only the shard's own queues.
    void check_entry(const std::vector<QueueLogEntry>& changes) const;
    /// Allows the delivery of the entry's messages, if this node runs their queue.
    void note_committed(const QueueLogEntry& change);
    /// Does nothing for the index 0.
    void note_applied(cluster::LogIndex index);

    static constexpr int kSilentCopiesMax = 3;

    const cluster::NodeId id_;
    CoreContext& core_;
    QueueLogReader& reader_;
    ShardCommits& commits_;
    cluster::RaftGroup group_;
    /// This is the last entry that is in this node's commits, or will be in the next one.
    cluster::LogIndex applied_;
    /// These are the committed entries after `applied_`, up to `seen_`.
    CommittedEntries unwritten_;
    cluster::LogIndex seen_;
    cluster::LogIndex committed_;
    PublishMarks marks_;
    /// This is the last entry whose publishes are in `marks_`.
    cluster::LogIndex marked_;
    /// The group's clock is ahead by this much, which starts an election early.
    std::uint64_t ahead_ms_ = 0;
    std::optional<Milliseconds> elects_at_;
    /// This is an uncommitted entry of this node, and the time of its submission.
    std::optional<std::pair<cluster::LogIndex, Milliseconds>> measured_;
    std::optional<Milliseconds> commit_time_;
    /// This configuration was last recorded in the topology.
    std::optional<cluster::Configuration> noted_;
    int copies_as_standby_ = 0;
    bool awaits_join_ = false;
    bool listens_first_ = false;
    /// The replica has heard another leader while it listened.
    bool is_superseded_ = false;
};

}  // namespace lvt::broker
