// Transactions: tx. What a channel publishes and settles between tx.select and tx.commit.
#pragma once

#include "broker/core/delivery/requeue.h"
#include "broker/core/methods/publishing.h"

namespace lvt::broker {

class BasicMethods;
struct ReplicationEvents;
class Sessions;

class Transactions {
public:
    Transactions(
        CoreContext& core, Publishing& publishing, Sessions& sessions,
        ReplicationEvents& replication, BasicMethods& basic)
        : core_(core),
          publishing_(publishing),
          sessions_(sessions),
          replication_(replication),
          basic_(basic) {}

    void add(ChannelState& channel, Publish& command, const Route& route);
    void commit(ChannelState& channel);
    /// The channel ends while its commit takes its turns: what has begun is done as a whole.
    void complete(ChannelState& channel) {
        (void)publish(channel, nullptr);
        finish(channel);
    }
    void fail_partial(ChannelState& channel);

    /// One is being committed over several turns: nothing of it is to be written before the rest.
    bool is_under_way() const { return under_way_; }
    /// What it did is written.
    void on_commit_built() { unwritten_ = false; }

private:
    /// There are too many octets in transactions.
    void end_largest();
    /// False where there is more, for the next turn.
    bool publish(ChannelState& channel, const RemoteWaitPtr& elsewhere);
    void finish(ChannelState& channel);

    CoreContext& core_;
    Publishing& publishing_;
    Sessions& sessions_;
    ReplicationEvents& replication_;
    BasicMethods& basic_;
    /// Of all that await their commit.
    std::uint64_t bytes_ = 0;
    bool under_way_ = false;
    /// One was under way, and what it did is not written yet.
    bool unwritten_ = false;
};

/// [0, end) of the slot without what the channel's transaction is to settle; ascending.
std::vector<DeliveryRange> outside_transaction(
    const ChannelState& channel, ConsumerSlot slot, DeliveryIndex end);

}  // namespace lvt::broker
