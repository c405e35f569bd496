// Claims: consumers that another node has served until this one came to serve their queue. Their clients see nothing of it: what they have in hand
// stays theirs, and they acknowledge it as before.
//
// The messages themselves are on the disk. Until they are read, the queue hands out nothing, and the channel waits.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/delivery/paging.h"
#include "broker/core/delivery/queue_limits.h"

namespace lvt::broker {

class BasicMethods;
struct ReplicationEvents;
class Sessions;

class ConsumerTakeover {
public:
    ConsumerTakeover(
        CoreContext& core, Paging& paging, QueueLimits& queue_limits, Sessions& sessions,
        BasicMethods& basic, ReplicationEvents& replication)
        : core_(core),
          paging_(paging),
          queue_limits_(queue_limits),
          sessions_(sessions),
          basic_(basic),
          replication_(replication) {}

    /// Where the channel does not wait.
    void attach(ChannelState& channel, Attach& command);
    /// Nobody else is to get them. False: some have to be read first.
    bool reserve(Queue& queue, const std::vector<ClaimedMessage>& messages);

private:
    /// False: the client does not consume here.
    bool begin(ChannelState& channel, Attach& command);
    void hand_back(ChannelState& channel, Consumer& consumer, const ClaimList& claims);
    /// What its consumer has not got is anybody's.
    void release(Queue& queue, const std::vector<ClaimedMessage>& messages);
    void settle_again(ChannelState& channel, const Attach& command);

    CoreContext& core_;
    Paging& paging_;
    QueueLimits& queue_limits_;
    Sessions& sessions_;
    BasicMethods& basic_;
    ReplicationEvents& replication_;
};

}  // namespace lvt::broker
