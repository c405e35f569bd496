// Requeue: puts unacknowledged messages back into their queue.
#pragma once

#include "broker/core/context/session_state.h"
#include "broker/core/delivery/consumers.h"
#include "broker/core/delivery/dead_letters.h"

#include <limits>
#include <vector>

namespace lvt::broker {

/// [first, end) of a slot.
struct DeliveryRange {
    DeliveryIndex first = 0;
    DeliveryIndex end = 0;
};

/// Returns [0, end) of the slot without the deliveries that the channel's transaction settles.
std::vector<DeliveryRange> outside_transaction(
    const ChannelState& channel, ConsumerSlot slot, DeliveryIndex end);

/// How a message came back.
enum class ReturnedBy : std::uint8_t {
    client,     // which refused it, or wants it anew
    loss,       // of its client, or it was held too long
    rejection,  // The client sent basic.reject.
    broker,     // It was never sent, or its reservation has ended. It gets no delayed retry.
};

class Requeue {
public:
    Requeue(CoreContext& core, Consumers& consumers, DeadLetters& dead_letters)
        : core_(core), consumers_(consumers), dead_letters_(dead_letters) {}

    /// Each to its place. What failed too often goes to the tail, so that it cannot stand in the way of the others, or is given up. So does what clients
    /// return to a quorum queue without a delivery limit.
    void give_back(Queue& queue, std::vector<QueuedMessage> entries, ReturnedBy by);
    /// basic.recover: what the client has in hand goes back.
    void return_range(UnackedList& list, DeliveryRange range);
    /// The channel ends: everything in hand of a slot goes back; what was never encoded was never given.
    void return_all(
        ChannelState& channel, UnackedList& list, DeliveryIndex encoded,
        std::size_t most = std::numeric_limits<std::size_t>::max());
    /// ... but for the rest, where it has very many: it is not done then.
    bool return_most(ChannelState& channel, const std::vector<SlotProgress>& progress);
    /// One message that a consumer holds too long goes back; its channel stays. Answers when the next one is due.
    std::optional<Milliseconds> take_back_overdue(Queue& queue, Milliseconds timeout);

private:
    /// Holds the message back if its queue has delayed retry, and returns whether it did.
    bool delay_retry(Queue& queue, QueuedMessage& entry, ReturnedBy by);
    template <class Adjust>
    void take_back(UnackedList& list, DeliveryRange range, ReturnedBy by, Adjust&& adjust);

    CoreContext& core_;
    Consumers& consumers_;
    DeadLetters& dead_letters_;
};

}  // namespace lvt::broker
