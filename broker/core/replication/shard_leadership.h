// ShardLeadership is this node's role as the leader of one shard. It opens the shard, submits the
// changes of its queues, holds the lease, changes the members and hands the shard over.
#pragma once

#include "broker/core/replication/shard_replica.h"
#include "broker/core/replication/unsubmitted_entries.h"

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

class ShardLeadership {
public:
    /// `submit_all` calls Shards::submit(). The references must outlive this object.
    ShardLeadership(
        ShardReplica& replica, CoreContext& core, ShardCommits& commits, ShardListener& listener,
        std::function<void()> submit_all)
        : replica_(replica),
          group_(replica.group()),
          core_(core),
          commits_(commits),
          listener_(listener),
          submit_all_(std::move(submit_all)) {}

    /// Returns the term in which this node runs the queues.
    std::optional<cluster::Term> term() const { return leads_term_; }
    /// Returns Milliseconds::max() if there is no timer.
    Milliseconds next_deadline() const;
    void check_invariants() const;

    /// Handles the group's output, applies committed entries, and updates the role and the lease.
    void advance();
    void on_timer();
    /// Moves the group's members towards the shard's placement. Requires that this node leads.
    void change_members();
    /// Hands the shard over to the next member in turn.
    void hand_over();

    // Shards and ShardLog describe these.

    void on_joined();
    void open(cluster::Term term);
    bool hand_over(cluster::NodeId to);
    bool is_news(ClusterNode from, std::uint64_t mark) {
        return !leads_term_ || taken_.take(from.id, {from.starts, mark});
    }
    void note_answer(ClusterNode from, std::uint64_t mark, bool is_accepted) {
        if (leads_term_) taken_.note_answer(from.id, {from.starts, mark}, is_accepted);
    }
    bool was_accepted(ClusterNode from, std::uint64_t mark) const {
        return taken_.was_accepted(from.id, {from.starts, mark});
    }
    storage::RecordWriter& writer();
    void add_pieces(UnsubmittedEntries::Write write);
    /// Submits the changes of the commit that is being built.
    void end_commit();

private:
    /// Submits the waiting entries. Entries with pieces are submitted only while the log has fewer
    /// than `pieces_ahead` uncommitted entries.
    void submit(std::size_t pieces_ahead);
    void update_role();
    /// Returns false if no other node can have led the shard. Requires that this node leads.
    bool has_predecessor() const;
    /// Records in the topology until when this node is certain to be the only leader.
    void note_lease();
    void lose();
    void begin_handover();
    /// Logs which messages were delivered, so that the next leader knows them exactly.
    void log_delivered();
    /// Returns true once the shard may get more members. A single-member shard may have migrated
    /// queues whose messages are not in its log. So the log is cut first, which makes new members
    /// copy the queues.
    bool may_grow();

    ShardReplica& replica_;
    cluster::RaftGroup& group_;
    CoreContext& core_;
    ShardCommits& commits_;
    ShardListener& listener_;
    std::function<void()> submit_all_;
    std::optional<cluster::Term> leads_term_;
    /// This node will run the queues in this term, once the disk has all entries.
    std::optional<cluster::Term> opening_term_;
    /// The previous leader's lease may last until this time, so nothing is delivered before it.
    std::optional<Milliseconds> delivers_from_;
    UnsubmittedEntries unsubmitted_;
    /// This node has accepted these publishes as the leader.
    TakenPublishes taken_;
    /// Until this time a handover may succeed, so this node does not run the queues.
    Milliseconds hands_over_until_{0};
    /// No handover starts before this time, since the others may have to copy from this node first.
    Milliseconds next_handover_{0};
    /// This is the position among the members of the next handover's target.
    std::size_t successor_ = 0;
    /// This removed member was last reported to the listener.
    cluster::NodeId left_;
};

}  // namespace lvt::broker
