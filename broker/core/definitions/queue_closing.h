// QueueClosing: deletes a queue on a condition, such as if-empty, if-unused, expiry and
// auto-delete. A single node judges the condition at once. In a cluster, the queue is closed first,
// because other nodes may have messages or consumers on their way to it:
//
// 1. An entry in the definitions closes the queue. Every node then holds back what is new for it.
// 2. The queue's node asks each node in service for a marker, which follows all that the node has
//    sent to the queue. It judges the condition when it has them all, and still leads the queue.
// 3. Its verdict deletes or reopens the queue, and names the closing that it belongs to.
//
// Reopening is always safe, and voids a late verdict. So a queue's new leader reopens it at once,
// and any node does so if the verdict is overdue.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/peer/remote_peers.h"

#include <functional>
#include <map>
#include <optional>
#include <set>

namespace lvt::broker {

class ClusterChanges;
class ConsumerFailover;
class Definitions;
class Peers;
class PublishRetries;
class QueueLimits;

struct DeletionConditions {
    bool if_empty = false;
    /// It is empty without the condition if-unused.
    std::function<bool(const Queue&)> is_used;
};

/// Judges the conditions by what this node has. The outcome is `done`, `in_use` or `not_empty`, and
/// `count` has the ready messages.
AdminReply check_conditions(
    const CoreContext& core, const Queue& queue, const DeletionConditions& conditions);

class QueueClosing {
public:
    /// An expulsion ends the wait for a marker well before this time.
    static constexpr Milliseconds kVerdictTimeout{20'000};
    /// Gets the result of check_conditions(), or `unavailable` if the queue could not be judged.
    using Judged = std::function<void(const AdminReply&)>;

    QueueClosing(
        CoreContext& core, Peers& peers, QueueLimits& queue_limits, PublishRetries& retries,
        ConsumerFailover& consumer_failover, Definitions& definitions, ClusterChanges& changes)
        : core_(core),
          peers_(peers),
          queue_limits_(queue_limits),
          retries_(retries),
          consumer_failover_(consumer_failover),
          definitions_(definitions),
          changes_(changes) {}

    /// Returns true if a method for the queue must wait until its deletion is decided.
    bool holds(const QueueEntry& queue) const {
        return queue.going || queue.is_judged || core_.is_closed(queue);
    }
    /// Requires a cluster, and that holds() is false. It calls `done` in a later turn.
    void judge(Queue& queue, DeletionConditions conditions, Judged done);
    /// Deletes a queue that has expired or has lost its last consumer, unless it is used meanwhile.
    /// Returns false, and does not call `done`, if there is no verdict to wait for.
    bool delete_unused(Queue& queue, std::function<void()> done = {});

    void handle(RemoteNode& peer, const PeerAsksMarker& item);
    void handle(const RemoteNode& peer, const PeerMarker& item);
    bool is_active() const { return !judgements_.empty() || !core_.closed_queues.empty(); }
    /// Takes the steps that have become possible.
    void advance();
    /// Fails all judgements, because the node has left service.
    void give_up();
    std::optional<Milliseconds> next_deadline() const;

private:
    struct Judgement {
        std::uint64_t token = 0;
        DeletionConditions conditions;
        Judged done;
        /// This is the number of the proposal that closes the queue.
        std::uint64_t closing = 0;
        Milliseconds next_question{0};
        std::set<cluster::NodeId> marked;
        /// The markers together say this of the queue's delayed messages.
        KnownDelays delayed = KnownDelays::unknown;
        /// The last marker has arrived at this monotonic time.
        std::optional<Milliseconds> quiet_since;
        /// It is set when the verdict has been proposed.
        std::optional<AdminReply> verdict;
    };

    /// Returns true if this node has nothing left to send to the queue's leader.
    bool is_quiet(const QueueEntry& queue) const;
    /// Returns true if all markers are there, and asks for those that are missing.
    bool collect_markers(const QueueEntry& queue, Judgement& judgement);
    /// Returns nothing while it is too early for a verdict.
    std::optional<AdminReply> find_verdict(storage::QueueUid uid, Judgement& judgement);
    void propose_verdict(storage::QueueUid uid, Judgement& judgement, AdminReply verdict);
    void finish(storage::QueueUid uid, std::uint64_t token);
    void reopen_abandoned();

    CoreContext& core_;
    Peers& peers_;
    QueueLimits& queue_limits_;
    PublishRetries& retries_;
    ConsumerFailover& consumer_failover_;
    Definitions& definitions_;
    ClusterChanges& changes_;
    std::map<storage::QueueUid, Judgement> judgements_;
};

}  // namespace lvt::broker
