// Shards: the Raft logs of replicated queues. The leader of a shard runs its queues like local
// ones, but writes their changes to the shard's log. When Raft has committed an entry, every member
// adds it to a commit of its own and to its queue records. So a follower works like a continuous
// recovery, and a new leader builds its queues as a restart does.
#pragma once

#include "broker/core/commit/recovery.h"
#include "broker/core/replication/shard_leadership.h"

#include <map>

namespace lvt::broker {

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
    bool is_behind(cluster::NodeId shard) const {
        return find(shard) && find(shard)->replica.is_behind();
    }
    /// Returns true if the leader's log contradicts this node's replica.
    bool has_diverged(cluster::NodeId shard) const {
        return find(shard) && find(shard)->replica.has_diverged();
    }
    /// Returns how many more entries of the metadata group the shards that this node leads need.
    std::uint64_t missing_definitions() const;
    /// Returns the index at which the log of a lagging shard begins.
    std::uint64_t log_begin(cluster::NodeId shard) const {
        return shards_.at(shard).replica.group().log().snapshot_index().value();
    }
    /// Requests a commit that brings the committed entries into the queue records.
    void hurry_records(cluster::NodeId shard);
    /// Reports that a copy has brought this node up to `index`.
    void on_copied(cluster::NodeId shard, std::uint64_t index);
    /// Records a publish, and returns false if the shard has it already. `mark` is its number
    /// within the process `from`.
    bool is_news(cluster::NodeId shard, ClusterNode from, std::uint64_t mark) {
        Shard* const found = find(shard);
        return !found || found->leadership.is_news(from, mark);
    }
    /// Records in the shard's log whether its queues have accepted a publish that was news.
    void note_answer(
        cluster::NodeId shard, ClusterNode from, std::uint64_t mark, bool is_accepted) {
        if (Shard* const found = find(shard))
            found->leadership.note_answer(from, mark, is_accepted);
    }
    /// Returns true if a publish that is no news is known to have been accepted.
    bool was_accepted(cluster::NodeId shard, ClusterNode from, std::uint64_t mark) const {
        return find(shard) && find(shard)->leadership.was_accepted(from, mark);
    }
    /// Returns an id for a body that is written in pieces. It is valid in any shard.
    std::uint64_t new_body_id() override;
    /// Requires that this node is a member of the shard.
    cluster::Term term_of(cluster::NodeId shard) const {
        return shards_.at(shard).replica.group().term();
    }
    /// Returns the term in which this node leads the shard, or nothing if it does not.
    std::optional<cluster::Term> leading_term(cluster::NodeId shard) const {
        const Shard* const found = find(shard);
        return found ? found->leadership.term() : std::nullopt;
    }
    std::vector<ShardStatus> status() const;
    /// Returns the memory of all shards' logs.
    std::uint64_t log_bytes() const;
    /// See Core::replica_disk_bytes().
    std::uint64_t disk_bytes() const;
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
    void open(cluster::NodeId shard, cluster::Term term) {
        shards_.at(shard).leadership.open(term);
    }
    /// Hands over all shards that this node leads, before it stops.
    void resign();
    /// Returns false if this node does not lead the shard, or if `to` cannot lead it.
    bool hand_over(cluster::NodeId shard, cluster::NodeId to) {
        return find(shard) && find(shard)->leadership.hand_over(to);
    }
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
        Shard(cluster::NodeId id, cluster::LogStore log, Shards& all);

        ShardReplica replica;
        ShardLeadership leadership;
    };

    storage::RecordWriter& writer(cluster::NodeId shard) override {
        return shards_.at(shard).leadership.writer();
    }
    void add_pieces(cluster::NodeId shard, UnsubmittedEntries::Write write) override {
        shards_.at(shard).leadership.add_pieces(std::move(write));
    }

    /// Returns null if this node has no log of the shard.
    const Shard* find(cluster::NodeId id) const {
        const auto found = shards_.find(id);
        return found == shards_.end() ? nullptr : &found->second;
    }
    Shard* find(cluster::NodeId id) { return const_cast<Shard*>(std::as_const(*this).find(id)); }
    void join(cluster::NodeId id, const ShardPlace& place, std::optional<cluster::LogStore> log);
    /// Returns true if this node is or was the only founder, which needs no vote to lead.
    bool founds_alone(const ShardPlace& place) const;

    CoreContext& core_;
    QueueLogReader& reader_;
    ShardListener& listener_;
    ShardCommits commits_;
    std::map<cluster::NodeId, Shard> shards_;
    /// The node has restarted, and its definitions may be old.
    bool awaits_join_ = false;
};

}  // namespace lvt::broker
