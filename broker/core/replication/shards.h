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

/// What the rest of the core does when a shard's queues come or go.
class ShardListener {
public:
    /// All that was agreed on is in this node's records: it serves the shard from here on.
    virtual void on_shard_gained(cluster::NodeId shard, cluster::Term term) = 0;
    /// Another node may serve it by now. What was not agreed on may never be.
    virtual void on_shard_lost(cluster::NodeId shard) = 0;
    /// This node is about to submit its last entries and hand a shard over.
    virtual void on_handover() = 0;
    /// Another node is to serve it: which messages clients have had, of each queue.
    virtual std::vector<storage::DeliveredAtStopEntry> handed_out(cluster::NodeId shard) = 0;
    /// For a while it was not sure that no other node serves it too. It is again.
    virtual void on_shard_sure(cluster::NodeId shard) = 0;
    /// The node keeps it no more, and was to leave.
    virtual void on_member_left(cluster::NodeId shard, cluster::NodeId node) = 0;

protected:
    ~ShardListener() = default;
};

class Shards final : private ShardLog {
public:
    /// `reader` is to have read the journal. All must outlive it.
    Shards(CoreContext& core, QueueLogReader& reader, ShardListener& listener)
        : core_(core), reader_(reader), listener_(listener) {}

    /// At the end of a start: what the journal has of their logs. `corrupt` where it does not have all of one.
    Result<void> restore(GroupLogs logs, storage::Lsn last);
    bool any() const { return !shards_.empty(); }
    /// Its log begins behind what this node has of it. The queues have to be copied first.
    bool is_behind(cluster::NodeId shard) const;
    /// Where the log of one that is behind begins.
    std::uint64_t log_begin(cluster::NodeId shard) const {
        return shards_.at(shard)->group.log().snapshot_index().value();
    }
    /// What is agreed on is to be in the records soon.
    void hurry_records(cluster::NodeId shard);
    /// It has all up to `index` again.
    void on_copied(cluster::NodeId shard, std::uint64_t index);
    /// False: the shard's nodes have this publish already. Each node numbers its own in one process.
    /// `position` is CommitBuilder::messages_added() before the publish is enqueued.
    bool is_news(
        cluster::NodeId shard, ClusterNode from, std::uint64_t mark, std::uint64_t position);
    /// Of a content in pieces, for whatever shard.
    std::uint64_t new_body_id() override;
    /// Of one that this node is a member of.
    cluster::Term term_of(cluster::NodeId shard) const { return shards_.at(shard)->group.term(); }
    /// Nothing: this node does not serve it.
    std::optional<cluster::Term> serves_in(cluster::NodeId shard) const {
        const auto found = shards_.find(shard);
        return found == shards_.end() ? std::nullopt : found->second->serves;
    }
    std::vector<ShardStatus> status() const;

    // Events, each with the time in the context.

    /// Definitions have changed: there may be new shards, and entries that waited for their queues.
    void on_definitions();
    void receive(cluster::Message message);
    void on_timer();
    std::optional<Milliseconds> next_deadline() const;
    /// The process is gone, and not only out of reach: the shards that it leads elect another one at once.
    void on_node_gone(cluster::NodeId node);
    /// Waiter::ShardOpened.
    void open(cluster::NodeId shard, cluster::Term term);
    /// This node is about to stop: others serve its shards.
    void resign();
    /// False: this node does not serve it, or the other one cannot.
    bool hand_over(cluster::NodeId shard, cluster::NodeId to);
    /// False: nothing is kept of it here.
    bool shorten_log(cluster::NodeId shard);

    // Around each commit.

    /// Before it is built: what it would say of shards that are served here goes into their logs.
    void submit();
    /// It is, or several are: the last one.
    void on_built(storage::Lsn last);
    /// All up to `lsn` is on this node's disk.
    void on_durable(storage::Lsn lsn);
    /// Up to here it is, and what was said of shards is agreed on.
    storage::Lsn agreed();
    /// The journal is to forget what is old: the next commit has all that is needed of the logs.
    void checkpoint();

private:
    struct Shard {
        Shard(cluster::NodeId of, const cluster::RaftGroup::Options& options, cluster::LogStore log)
            : id(of), group(options, std::move(log)) {}

        const cluster::NodeId id;
        cluster::RaftGroup group;
        /// What this node's commits have, or the next one will.
        cluster::LogIndex applied;
        /// What is agreed on behind that, as far as its queues are known.
        CommittedEntries agreed;
        cluster::LogIndex seen;
        cluster::LogIndex committed;
        /// The term in which this node serves it, or will as soon as the disk has all.
        std::optional<cluster::Term> serves;
        std::optional<cluster::Term> opens;
        /// It serves, and the lease of the node before may last until then.
        std::optional<Milliseconds> hands_out_from;
        UnsubmittedEntries unsubmitted;
        /// Publishes that are agreed on, and those that were taken since this node serves.
        PublishMarks marks;
        TakenPublishes taken;
        /// Up to here they are in `marks`.
        cluster::LogIndex marked;
        /// Time runs ahead for the group by so much: its leader was seen to go.
        std::uint64_t ahead_ms = 0;
        std::optional<Milliseconds> elects_at;
        /// Until then another node may come to lead, so this one does not serve the queues.
        Milliseconds hands_over_until{0};
        /// Not asked before: the others may have to copy from this node first.
        Milliseconds next_handover{0};
        /// Whom to hand over to next, by its place.
        std::size_t heir = 0;
        /// An entry of this node that is not agreed on, and when it was made.
        std::optional<std::pair<cluster::LogIndex, Milliseconds>> measured;
        std::optional<Milliseconds> commit_time;
        /// The last one of which the listener was told.
        cluster::NodeId left;
        /// As the topology was last told.
        std::optional<cluster::Configuration> noted;

        bool is_behind() const { return applied < group.log().snapshot_index(); }
        /// It has no vote yet, and gets none before it has all.
        bool is_standby(cluster::NodeId self) const {
            return group.configuration().role_of(self) != cluster::Role::voter;
        }
    };
    /// A group's record that is not on the disk yet; lsn 0: not in a commit either.
    struct Unstored {
        storage::Lsn lsn;
        Shard* shard = nullptr;
        std::uint64_t ticket = 0;
    };
    /// The commit counts as durable when the shard has agreed on this entry.
    struct Awaited {
        storage::Lsn lsn;
        Shard* shard = nullptr;
        /// Nothing: it is not submitted yet.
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
    void end_entry(Shard& shard, std::uint64_t written);
    /// What waits goes into its log, with so many entries of pieces at most beside those that are not agreed on yet.
    void submit(Shard& shard, std::size_t pieces_ahead);
    void note_marks(Shard& shard);
    /// Carries out what the group wants.
    void serve(Shard& shard);
    void take(Shard& shard);
    /// What is agreed on is to go into a commit, as far as its queues are known.
    void apply(Shard& shard);
    /// What came until then goes into the next one.
    void write_agreed(Shard& shard, Milliseconds came_until);
    /// Whose word counts in the group.
    void note_voters(Shard& shard);
    /// There is to be a next one.
    void await_agreed(const Shard& shard);
    void write_all_agreed(Shard& shard) { write_agreed(shard, core_.now.monotonic); }
    /// Where the queue is served here, its messages may be handed out.
    void note_agreed(const QueueLogEntry& said);
    /// What a shortened log keeps for members that are a little behind.
    std::size_t trailing_bytes() const { return core_.options.shard_log_bytes_max / 4; }
    void shorten_log(Shard& shard, std::size_t trailing_bytes);
    void cut_log(Shard& shard, std::size_t trailing_bytes);
    /// A shard that one node founded alone may have queues from before: its log does not tell of
    /// all that they have, and who joins must not begin with it. True: it does not any more.
    bool may_grow(Shard& shard);
    void note_applied(Shard& shard, cluster::LogIndex index);
    void look_at_role(Shard& shard);
    /// Until when this node alone serves it.
    void note_lease(const Shard& shard);
    void lose(Shard& shard);
    void hand_over(Shard& shard);
    void stop_serving(Shard& shard);
    /// The next node to serve it knows exactly what was handed out.
    void tell_handed_out(Shard& shard);
    /// The leader brings its group's members to those that it is to have.
    void change_members(Shard& shard);
    /// This node has nothing to do with it any more.
    bool is_out(cluster::NodeId shard) const;

    CoreContext& core_;
    QueueLogReader& reader_;
    ShardListener& listener_;
    std::map<cluster::NodeId, std::unique_ptr<Shard>> shards_;
    std::size_t served_ = 0;
    /// Of all logs, since the last FollowJournalRequest.
    std::size_t unfollowed_bytes_ = 0;
    std::deque<Unstored> unstored_;
    std::deque<Awaited> awaited_;
    storage::Lsn durable_;
};

}  // namespace lvt::broker
