// RepeatedPublishes: what clients here have published to queues of shards, and whose node went before it answered. It is told to whoever serves
// the shard next, in its order. Each publish has a number there, so that none is in a queue twice.
#pragma once

#include "broker/core/core_context.h"
#include "broker/core/remote_peers.h"

#include <deque>
#include <map>

namespace lvt::broker {

class GuestPublishes;
class Peers;
class RemotePublishes;

class RepeatedPublishes {
public:
    RepeatedPublishes(
        CoreContext& core, Peers& peers, RemotePublishes& remote_publishes,
        GuestPublishes& guest_publishes)
        : core_(core),
          peers_(peers),
          remote_publishes_(remote_publishes),
          guest_publishes_(guest_publishes) {}

    /// Of the next publish to the shard.
    std::uint64_t next_mark(cluster::NodeId shard) { return ++marks_[shard]; }
    /// The node, which may go on, does not serve the shard any more.
    void take_back(RemoteNode& peer, cluster::NodeId shard);
    /// Somebody may serve what nobody did, or the time of some is over: these are nacked.
    void go_on();
    /// Others to the shard have to wait: some here come first.
    bool holds(cluster::NodeId shard) const { return items_.contains(shard); }
    std::optional<Milliseconds> next_deadline() const;

private:
    /// A publish, and what waits for its answer.
    struct Item {
        ShardPublish publish;
        std::optional<AwaitedPublish> awaited;
        /// Monotonic: it is given up then.
        Milliseconds until{0};
    };

    void repeat(RemoteNode& peer, Item& item);
    void repeat_here(Item& item);

    CoreContext& core_;
    Peers& peers_;
    RemotePublishes& remote_publishes_;
    GuestPublishes& guest_publishes_;
    std::map<cluster::NodeId, std::uint64_t> marks_;
    /// By shard.
    std::map<cluster::NodeId, std::deque<Item>> items_;
};

}  // namespace lvt::broker
