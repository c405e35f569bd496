// LateAcks: applies, at a shard's new leader, the acks that clients sent to the previous leader.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/peer/peer_item.h"

#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace lvt::broker {

class Sessions;
class Settlement;

class LateAcks {
public:
    LateAcks(CoreContext& core, Sessions& sessions, Settlement& settlement)
        : core_(core), sessions_(sessions), settlement_(settlement) {}

    /// Settles acknowledged messages, most of which are settled already. Returns false if one
    /// remains because it is in a page or on its way to another queue. Adds those to `unread` that
    /// must be read from the store first, because a limit of their queue needs their size.
    bool settle(const std::vector<storage::TargetRun>& acked, std::vector<storage::Target>& unread);
    /// Dead-letters or drops rejected messages. Returns those that must be read from the store
    /// first.
    std::vector<storage::Target> discard(const std::vector<storage::TargetRun>& rejected);

private:
    using Messages = std::set<std::pair<storage::QueueUid, storage::Seq>>;

    /// Calls visit(Queue&, Seq) for each of the messages that is not settled.
    template <class Visit>
    void for_each_live(const std::vector<storage::TargetRun>& runs, Visit&& visit);
    /// Takes the message out of the queue's memory, if it is ready or held there.
    std::optional<QueuedMessage> take_resident(Queue& queue, storage::Seq seq);
    /// Returns false if the queue does not have the message.
    bool settle_in_queue(Queue& queue, storage::Seq seq, std::vector<storage::Target>& unread);
    /// Settles the messages that have been delivered again, and removes them from `messages`.
    void settle_unacked(Messages& messages, Outcome outcome);

    CoreContext& core_;
    Sessions& sessions_;
    Settlement& settlement_;
};

}  // namespace lvt::broker
