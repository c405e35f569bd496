// RepeatedPublishes: what clients here have published to queues of shards, and whose node went before it answered. It is told to whoever serves
// the shard next, in its order. Each publish has a number there, so that none is in a queue twice.
#pragma once

#include "broker/core/core_context.h"
#include "broker/core/remote_peers.h"

#include <deque>
#include <map>
#include <set>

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
    /// The stream to the node has ended. Answers what nobody else can answer, in its order.
    std::deque<AwaitedPublish> take(RemoteNode& lost);
    /// The node, which may go on, does not serve the shard any more.
    void take_back(RemoteNode& peer, cluster::NodeId shard);
    /// Somebody may serve what nobody did.
    void go_on();
    /// Others to the shard have to wait: some here come first.
    bool holds(cluster::NodeId shard) const;

private:
    /// A publish, what waits for its answer, or both.
    struct Item {
        std::optional<ShardPublish> publish;
        std::optional<AwaitedPublish> awaited;
        /// Monotonic: it is given up then.
        Milliseconds until{0};
    };

    void add(std::optional<ShardPublish> publish, std::optional<AwaitedPublish> awaited);
    bool go_on(Item& item, std::set<cluster::NodeId>& unserved);
    void finish(Item& item);
    /// False where nobody serves the shard.
    bool repeat(Item& item);
    void await(RemoteNode& peer, AwaitedPublish awaited);

    CoreContext& core_;
    Peers& peers_;
    RemotePublishes& remote_publishes_;
    GuestPublishes& guest_publishes_;
    std::map<cluster::NodeId, std::uint64_t> marks_;
    std::deque<Item> items_;
    /// Who was told some of them, since there were any.
    std::set<RemoteNode*> told_;
};

}  // namespace lvt::broker
