// PublishRetries: carries publishes and their confirms through a failover. It keeps what this
// node's clients publish to shards until it is committed, and retries it in order at the next
// leader. The confirm waits meanwhile, and becomes a nack after kLeaderTimeout without a leader.
//
// Each publish has a number in its shard, so that a retry does not enqueue it twice. This also
// holds while this node is the leader.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/peer/remote_peers.h"

#include <deque>
#include <map>
#include <unordered_map>

namespace lvt::broker {

class ForwardedPublishes;
class Peers;
class PublishConfirms;
class Sessions;
class Shards;

class PublishRetries {
public:
    PublishRetries(
        CoreContext& core, Sessions& sessions, Peers& peers, Shards& shards,
        ForwardedPublishes& forwarded_publishes, PublishConfirms& confirms)
        : core_(core),
          sessions_(sessions),
          peers_(peers),
          shards_(shards),
          forwarded_publishes_(forwarded_publishes),
          confirms_(confirms) {}

    /// A publish, and what waits for its answer.
    struct Item {
        ShardPublish publish;
        std::optional<AwaitedPublish> awaited;
        /// See KeptPublish.
        std::optional<ChannelKey> unconfirmed;
    };

    /// Returns the number of the next publish to the shard.
    std::uint64_t next_mark(cluster::NodeId shard) { return ++marks_[shard]; }
    /// Does the same for a shard that this node leads, and adds the number to the shard's log.
    /// Requires that the publish is the last message that was added to the commit.
    std::uint64_t take_own_mark(cluster::NodeId shard);
    /// Keeps a publish that this node has enqueued as the leader until it is committed.
    void keep_own(Item item, bool refused = false);
    /// Handles Waiter::PublishedHere.
    void on_committed(Ticket ticket);
    /// Prepares the retry of what keep_own() has for a shard whose leadership this node has lost.
    void reclaim_own(cluster::NodeId shard);
    /// Adds the confirms that keep_own() delays to `counts`, by the incarnations of channels.
    void count_unconfirmed(std::unordered_map<std::uint64_t, std::uint64_t>& counts) const;
    /// Prepares the retry of the publishes that `peer` has not answered. It has lost the shard's
    /// leadership, but may still be running.
    void reclaim(RemoteNode& peer, cluster::NodeId shard);
    /// Keeps the publish, which has its number, until its shard has a leader.
    void await_leader(Item item);
    /// Retries the publishes whose shard has a leader.
    void retry_pending();
    /// Returns the shards whose oldest publish has waited too long for a leader.
    std::vector<cluster::NodeId> overdue_shards() const;
    /// Fails all publishes to the shard that another node has yet to answer.
    void give_up(cluster::NodeId shard);
    /// Returns true if the shard has pending retries, which new publishes must wait for.
    bool holds(cluster::NodeId shard) const { return items_.contains(shard); }
    std::optional<Milliseconds> next_deadline() const;
    /// See Core::check_invariants().
    void check_invariants() const;

private:
    struct Waiting {
        Item item;
        /// The monotonic time at which the publish is nacked.
        Milliseconds until{0};
    };
    struct Own {
        Item item;
        Ticket ticket;
        /// A full queue has rejected the message.
        bool refused = false;
    };

    void retry(RemoteNode& peer, Item& item);
    void retry_here(Item& item);
    void abandon(Item& item);

    CoreContext& core_;
    Sessions& sessions_;
    Peers& peers_;
    Shards& shards_;
    ForwardedPublishes& forwarded_publishes_;
    PublishConfirms& confirms_;
    /// These publishes are in the order of their tickets.
    Ring<Own> own_;
    std::map<cluster::NodeId, std::uint64_t> marks_;
    /// The publishes that wait for a leader, by shard.
    std::map<cluster::NodeId, std::deque<Waiting>> items_;
};

}  // namespace lvt::broker
