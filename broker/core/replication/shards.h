// Shards: the Raft logs of replicated queues. The leader of a shard runs its queues like local
// ones, but writes their changes to the shard's log. When Raft has committed an entry, every member
// adds it to a commit of its own and to its queue records. So a follower works like a continuous
// recovery, and a new leader builds its queues as a restart does.
#pragma once

#include "broker/core/api/shard_status.h"
#include "broker/core/commit/queue_log.h"
#include "broker/core/commit/recovery.h"
#include "broker/core/context/core_context.h"
#include "broker/core/replication/committed_entries.h"
#include "broker/core/replication/shard_entry.h"
#include "broker/core/replication/unsubmitted_entries.h"
#include "cluster/raft/raft_group.h"

#include <deque>
#include <map>
#include <memory>
#include <optional>

namespace lvt::broker {

/// Tells the rest of the core when this node gains or loses the leadership of a shard.
class ShardListener {
public:
    /// This node now leads the shard, and its records have all committed entries.
    virtual void on_shard_gained(cluster::NodeId shard, cluster::Term term) = 0;
    /// Another node may lead the shard by now. Uncommitted entries may be lost.
    virtual void on_shard_lost(cluster::NodeId shard) = 0;
    /// This node is about to submit its last entries and hand a shard over.
    virtual void on_handover() = 0;
    /// Returns the delivered messages of each queue, for the shard's next leader.
    virtual std::vector<storage::DeliveredAtStopEntry> unacknowledged(cluster::NodeId shard) = 0;
    /// This node holds the lease again, so no other node can be leading the shard.
    virtual void on_lease_regained(cluster::NodeId shard) = 0;
    /// A member that was due to leave has been removed from the shard's Raft group.
    virtual void on_member_left(cluster::NodeId shard, cluster::NodeId node) = 0;

protected:
    ~ShardListener() = default;
};

class Shards final : private ShardLog {
public:
    /// `reader` must have read the journal. All arguments must outlive this object.
    Shards(CoreContext& core, QueueLogReader& reader, ShardListener& listener)
        : core_(core), reader_(reader), listener_(listener) {}

    /// Restores the shards' logs at the end of recovery. Returns `corrupt` if one is incomplete.
    Result<void> restore(GroupLogs logs, storage::Lsn last);
    bool any() const { return !shards_.empty(); }
    /// Returns true if the log starts after what this node has applied. The node must then copy the
    /// queues first.
    bool is_behind(cluster::NodeId shard) const;
    /// Returns true if the leader's log contradicts this node's replica.
    bool has_diverged(cluster::NodeId shard) const;
    /// Returns how many more entries of the metadata group the shards that this node leads need.
    std::uint64_t missing_definitions() const;
    /// Returns the index at which the log of a lagging shard begins.
    std::uint64_t log_begin(cluster::NodeId shard) const {
        return shards_.at(shard)->group.log().snapshot_index().value();
    }
    /// Requests a commit that brings the committed entries into the queue records.
    void hurry_records(cluster::NodeId shard);
    /// Reports that a copy has brought this node up to `index`.
    void on_copied(cluster::NodeId shard, std::uint64_t index);
    /// Records a publish, and returns false if the shard has it already. `mark` is its number
    /// within the process `from`. `position` is CommitBuilder::messages_added() before the publish
    /// is enqueued.
    bool is_news(
        cluster::NodeId shard, ClusterNode from, std::uint64_t mark, std::uint64_t position);
    /// Returns an id for a body that is written in pieces. It is valid in any shard.
    std::uint64_t new_body_id() override;
    /// Requires that this node is a member of the shard.
    cluster::Term term_of(cluster::NodeId shard) const { return shards_.at(shard)->group.term(); }
    /// Returns the term in which this node leads the shard, or nothing if it does not.
    std::optional<cluster::Term> leading_term(cluster::NodeId shard) const {
        const auto found = shards_.find(shard);
        return found == shards_.end() ? std::nullopt : found->second->leads_term;
    }
    std::vector<ShardStatus> status() const;
    /// Returns the memory of all shards' logs.
    std::uint64_t log_bytes() const;
    /// See Core::check_invariants().
    void check_invariants() const;

    // The following functions handle events. They take the time from the context.

    /// Joins new shards and applies entries that waited for their queues, after definitions change.
    void on_definitions();
    /// See Core::hold_shards().
    void await_join();
    /// Reports that this node's definitions have proved to be the cluster's.
    void on_joined();
    void receive(cluster::Message message);
    void on_timer();
    std::optional<Milliseconds> next_deadline() const;
    /// Starts elections at once in the shards that `node` leads. Requires that its process has
    /// ended, and is not merely unreachable.
    void on_node_gone(cluster::NodeId node);
    /// Handles Waiter::ShardOpened.
    void open(cluster::NodeId shard, cluster::Term term);
    /// Hands over all shards that this node leads, before it stops.
    void resign();
    /// Returns false if this node does not lead the shard, or if `to` cannot lead it.
    bool hand_over(cluster::NodeId shard, cluster::NodeId to);
    /// Returns false if this node has no log of the shard.
    bool shorten_log(cluster::NodeId shard);

    // The core calls the following functions around each commit.

    /// Appends the changes of the shards that this node leads to their logs, before a commit is
    /// built.
    void submit();
    /// Reports that one or more commits were built, of which `last` is the last.
    void on_built(storage::Lsn last);
    /// Reports that all commits up to `lsn` are on this node's disk.
    void on_durable(storage::Lsn lsn);
    /// Returns the last commit that is on this node's disk and whose shard entries Raft has
    /// committed.
    storage::Lsn agreed();
    /// Puts all that the logs still need into the next commit, so that the journal can drop old
    /// ones.
    void checkpoint();

private:
    struct Shard {
        Shard(
            cluster::NodeId of, const cluster::RaftGroup::Options& options, cluster::LogStore log,
            CoreContext& core)
            : id(of),
              group(options, std::move(log)),
              unwritten(
                  [this](cluster::LogIndex at) {
                      return ShardEntry(group.log().at(at).data).payload;
                  },
                  core.commits, core.options.state_interval) {}

        const cluster::NodeId id;
        cluster::RaftGroup group;
        /// The last entry that is in this node's commits, or will be in the next one.
        cluster::LogIndex applied;
        /// The committed entries after `applied`, as far as their queues are known.
        CommittedEntries unwritten;
        cluster::LogIndex seen;
        cluster::LogIndex committed;
        /// The term in which this node runs the queues, and the term in which it will once the disk
        /// has all entries.
        std::optional<cluster::Term> leads_term;
        std::optional<cluster::Term> opening_term;
        /// The previous leader's lease may last until this time, so nothing is delivered before it.
        std::optional<Milliseconds> delivers_from;
        UnsubmittedEntries unsubmitted;
        /// The committed publishes, and those that this node has accepted as the leader.
        PublishMarks marks;
        TakenPublishes taken;
        /// The last entry whose publishes are in `marks`.
        cluster::LogIndex marked;
        /// The group's clock is ahead by this much, which starts an election early when its leader
        /// ends.
        std::uint64_t ahead_ms = 0;
        std::optional<Milliseconds> elects_at;
        /// Until this time a handover may succeed, so this node does not run the queues.
        Milliseconds hands_over_until{0};
        /// No handover starts before this time, since the others may have to copy from this node
        /// first.
        Milliseconds next_handover{0};
        /// The position among the members of the next handover's target.
        std::size_t successor = 0;
        /// An uncommitted entry of this node and the time of its submission, to measure
        /// `commit_time`.
        std::optional<std::pair<cluster::LogIndex, Milliseconds>> measured;
        std::optional<Milliseconds> commit_time;
        /// The last removed member that was reported to the listener.
        cluster::NodeId left;
        /// The configuration that was last recorded in the topology.
        std::optional<cluster::Configuration> noted;
        /// The replica is from before the start, and may refer to definitions that the cluster has
        /// lost. Until the node has joined, it stands for election late and runs no queues.
        bool awaits_join = false;
        /// The node has elected itself as the only voter. After a rollback the shard may have other
        /// voters, so it stays silent until it has listened for their leader.
        bool listens_first = false;
        /// Such a leader exists.
        bool is_superseded = false;

        bool has_diverged() const { return is_superseded || group.has_diverged(); }
        bool is_behind() const { return applied < group.log().snapshot_index(); }
        /// Returns true if the node is not a voter. It becomes one only after it has caught up.
        bool is_standby(cluster::NodeId self) const {
            return group.configuration().role_of(self) != cluster::Role::voter;
        }
    };
    /// A group's record that is not on disk yet. `lsn` is 0 until the record is in a commit.
    struct Unstored {
        storage::Lsn lsn;
        Shard* shard = nullptr;
        std::uint64_t ticket = 0;
    };
    /// The commit `lsn` counts as durable once the shard has committed the entry `index`.
    struct Awaited {
        storage::Lsn lsn;
        Shard* shard = nullptr;
        /// This is empty until the entry is submitted.
        std::optional<cluster::LogIndex> index;
    };

    storage::RecordWriter& writer(cluster::NodeId shard, std::uint64_t written) override;
    void add_pieces(
        cluster::NodeId shard, std::uint64_t written, UnsubmittedEntries::Write write) override;

    std::uint64_t now_ms(const Shard& shard) const;
    static Milliseconds monotonic_of(const Shard& shard, std::uint64_t group_ms);
    /// Returns false if the member must drop the message. Requires that the member is behind.
    bool admits_while_behind(Shard& shard, const cluster::Message& message);
    /// Returns true if the member must drop the message, because its log is full of entries that
    /// wait for metadata.
    bool is_backed_up(const Shard& shard, const cluster::Message& message) const;
    /// Writes what is known to be committed into the records, before a snapshot replaces the log.
    void save_log(Shard& shard, const cluster::Snapshot& snapshot);
    /// Returns the group's time at which its timer is due.
    std::uint64_t next_tick_ms(const Shard& shard) const;
    void join(cluster::NodeId id, const ShardPlace& place, std::optional<cluster::LogStore> log);
    /// Returns true if this node is or was the only founder, which needs no vote to lead.
    bool founds_alone(const ShardPlace& place) const;
    void hold(Shard& shard) const;
    void end_entry(Shard& shard, std::uint64_t written);
    /// Submits the waiting entries. Entries with pieces are submitted only while the log has fewer
    /// than `pieces_ahead` uncommitted entries.
    void submit(Shard& shard, std::size_t pieces_ahead);
    void note_marks(Shard& shard);
    /// Handles the group's output, applies committed entries, and updates the role and the lease.
    void advance(Shard& shard);
    void handle_output(Shard& shard);
    void report_divergence(Shard& shard, cluster::LogIndex index);
    /// Queues the committed entries for a commit, as far as their queues are known.
    void apply(Shard& shard);
    /// Writes waiting entries and cuts the log, if either takes too much memory.
    void limit_memory(Shard& shard);
    /// Records the shard's current voters in the topology.
    void note_voters(Shard& shard);
    /// Schedules a commit for the committed entries that are waiting.
    void schedule_commit(const Shard& shard);
    void write_all_committed(Shard& shard) {
        note_applied(shard, shard.unwritten.write_down_to(0));
    }
    /// Asserts that the changes of a log entry concern only the shard's own queues.
    void check_entry(const Shard& shard, const std::vector<QueueLogEntry>& changes) const;
    /// Allows the delivery of the entry's messages, if this node runs their queue.
    void note_committed(const QueueLogEntry& change);
    /// Returns how much a shortened log keeps for members that lag slightly.
    std::size_t trailing_bytes() const { return core_.options.shard_log_bytes_max / 4; }
    void shorten_log(Shard& shard, std::size_t trailing_bytes);
    void cut_log(Shard& shard, std::size_t trailing_bytes);
    /// Returns true once the shard may get more members. A single-member shard may have migrated
    /// queues whose messages are not in its log. So the log is cut first, which makes new members
    /// copy the queues.
    bool may_grow(Shard& shard);
    /// Does nothing for the index 0.
    void note_applied(Shard& shard, cluster::LogIndex index);
    void update_role(Shard& shard);
    /// Records in the topology until when this node is certain to be the only leader.
    void note_lease(const Shard& shard);
    void lose(Shard& shard);
    void hand_over(Shard& shard);
    void begin_handover(Shard& shard);
    /// Logs which messages were delivered, so that the next leader knows them exactly.
    void log_delivered(Shard& shard);
    /// Moves the group's members towards the shard's placement. Requires that this node leads.
    void change_members(Shard& shard);
    /// Returns true if this node has left the shard.
    bool is_out(cluster::NodeId shard) const;

    CoreContext& core_;
    QueueLogReader& reader_;
    ShardListener& listener_;
    std::map<cluster::NodeId, std::unique_ptr<Shard>> shards_;
    std::size_t led_count_ = 0;
    std::deque<Unstored> unstored_;
    std::deque<Awaited> awaited_;
    storage::Lsn durable_;
    /// The node has restarted, and its definitions may be old.
    bool awaits_join_ = false;
};

}  // namespace lvt::broker
