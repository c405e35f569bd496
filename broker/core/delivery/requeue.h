// Requeue: puts unacknowledged messages back into their queue.
#pragma once

#include "broker/core/context/session_state.h"
#include "broker/core/delivery/consumers.h"
#include "broker/core/delivery/dead_letters.h"

#include <limits>
#include <vector>

namespace lvt::broker {

class Sessions;

/// Describes the deliveries [first, end) of a consumer slot.
struct DeliveryRange {
    DeliveryIndex first = 0;
    DeliveryIndex end = 0;
};

/// Returns [0, end) of the slot without the deliveries that the channel's transaction settles.
std::vector<DeliveryRange> outside_transaction(
    const ChannelState& channel, ConsumerSlot slot, DeliveryIndex end);

class Requeue {
public:
    Requeue(CoreContext& core, Consumers& consumers, DeadLetters& dead_letters)
        : core_(core), consumers_(consumers), dead_letters_(dead_letters) {}

    /// Puts each message back into its place, with the counts that it has. One that has failed too often is dead-lettered, or
    /// goes to the tail so that it cannot block the others. A message that a client requeues to a
    /// quorum queue without a delivery limit also goes to the tail. Each message first waits for
    /// `delay_ms` or its queue's delayed retry, whichever is longer.
    void requeue(
        Queue& queue, std::vector<QueuedMessage> entries, ReturnedBy by,
        std::uint64_t delay_ms = 0);
    /// Requeues unacknowledged messages for basic.recover. Only the slot's oldest one has failed.
    void return_range(UnackedList& list, DeliveryRange range);
    /// Requeues up to `most` unacknowledged messages of a slot whose channel ends. At most the
    /// oldest one has failed. Those from `encoded` on were never sent, and count as undelivered.
    void return_all(
        ChannelState& channel, UnackedList& list, DeliveryIndex encoded,
        std::size_t most = std::numeric_limits<std::size_t>::max());
    /// Requeues one batch if a slot of the ending channel has very many unacknowledged messages,
    /// and then returns false. Returns true if the rest is small enough for return_all().
    bool return_most(ChannelState& channel, const std::vector<SlotProgress>& progress);
    /// Notes each consumer of the queue whose oldest ack is overdue. Returns the time when the
    /// next one is due.
    std::optional<Milliseconds> find_overdue(
        Queue& queue, std::optional<Milliseconds> queue_timeout);
    /// Closes the channels of those consumers, as RabbitMQ does.
    void close_overdue_channels(Sessions& sessions);

private:
    /// Holds the message back if it has a delay, and returns whether it did.
    bool delay_retry(Queue& queue, QueuedMessage& entry, ReturnedBy by, std::uint64_t delay_ms);
    /// Returns true if the end of the channel counts as a failure of the list's oldest message.
    bool blames_oldest(const ChannelState& channel, const UnackedList& list) const;
    /// Takes back the SQS endpoint's deliveries below `end`. Its clients have not failed, so a
    /// running lease becomes a reservation, as it does after a crash.
    void return_leased(UnackedList& list, DeliveryIndex end);
    template <class Adjust>
    void requeue_range(UnackedList& list, DeliveryRange range, ReturnedBy by, Adjust&& adjust);

    CoreContext& core_;
    Consumers& consumers_;
    DeadLetters& dead_letters_;
    std::vector<std::pair<ChannelKey, Milliseconds>> overdue_channels_;
};

}  // namespace lvt::broker
