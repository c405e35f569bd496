// ForwardedPublishes: what clients of other nodes publish to queues here. Their node has routed and counted it, and hears of it once a batch.
#pragma once

#include "broker/core/context/pacing.h"
#include "broker/core/delivery/dead_letters.h"
#include "broker/core/peer/remote_peers.h"
#include "broker/core/replication/shards.h"

#include <vector>

namespace lvt::broker {

class ForwardedPublishes {
public:
    ForwardedPublishes(
        CoreContext& core, RefusingQueues& refusing, DeadLetters& dead_letters, Shards& shards,
        Pacing& pacing)
        : core_(core),
          refusing_(refusing),
          dead_letters_(dead_letters),
          shards_(shards),
          pacing_(pacing) {}

    struct Published {
        bool refused = false;
        /// It is to become durable.
        bool stored = false;
    };
    /// To queues here, each of which may refuse it. `unsynced` hears where it is stored, unless it is null.
    Published publish(
        const std::vector<storage::QueueUid>& uids, const MessagePtr& published,
        UnsyncedPublishes* unsynced = nullptr);
    /// To a shard that this node serves; `from` numbers its publishes there.
    Published publish(const ShardPublish& item, ClusterNode from);

    void take(RemoteNode& peer, PeerPublish& item);
    void take(RemoteNode& peer, LentPublish& item);
    void take(RemoteNode& peer, const ShardPublish& item);
    /// One answer for all of a batch.
    void answer(RemoteNode& peer);
    /// Once a turn: answers the batches that need no commit any more, and asks for one where consumers are late.
    void answer_consumed(RemoteNode& peer);
    /// All of this one is durable, or refused.
    static void tell_answer(RemoteNode& peer, const Waiter::PublishedFor& done);

private:
    void note(RemoteNode& peer, const Published& published, bool awaited);

    CoreContext& core_;
    RefusingQueues& refusing_;
    DeadLetters& dead_letters_;
    Shards& shards_;
    Pacing& pacing_;
    /// Of the batch that is being taken: how many publishes in a row went to this queue alone, and wait for an answer.
    storage::QueueUid flooded_;
    std::size_t flood_ = 0;
    /// Memory to work in.
    std::vector<Queue*> queues_;
};

}  // namespace lvt::broker
