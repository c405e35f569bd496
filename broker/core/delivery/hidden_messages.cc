#include "broker/core/delivery/hidden_messages.h"

#include "broker/core/topology/delay_placement.h"

#include <algorithm>

namespace lvt::broker {

namespace {

/// Counts those messages of the SQS endpoint that are in flight at a client.
std::uint64_t count_in_flight(const Queue& queue, Milliseconds elapsed) {
    std::uint64_t count = 0;
    for (const Consumer& consumer : queue.leasing) {
        consumer.unacked.for_each([&](const Unacked& one) {
            if (!one.is_retry && one.handed_out_at > elapsed) ++count;
        });
    }
    return count;
}

bool has_prepared_messages(const Queue& queue, Milliseconds elapsed) {
    return queue.leased && queue.leased->count > count_in_flight(queue, elapsed);
}

}  // namespace

KnownDelays find_delayed_messages(const QueueEntry& queue) {
    const Exchange* const exchange = queue.vhost->find_exchange(delay_exchange(queue.name));
    if (!exchange || !std::ranges::contains(queue.bound_from, exchange)) return KnownDelays::none;
    KnownDelays found = KnownDelays::none;
    for (const auto& delays : exchange->delay_queues) {
        const Queue* const here = delays->here.get();
        if (!here)
            found = KnownDelays::unknown;
        else if (
            here->order.ready() + here->delayed->size() + here->waiting() + here->in_transit > 0)
            return KnownDelays::some;
    }
    return found;
}

bool has_hidden_messages(const CoreContext& core, const Queue& queue) {
    return queue.in_transit > 0 || (queue.held && queue.held->delayed_count() > 0) ||
           queue.waiting() > 0 || has_prepared_messages(queue, core.elapsed()) ||
           find_delayed_messages(queue.entry) == KnownDelays::some;
}

bool holds_leases(const Queue& queue) {
    const ReservedMessages* const held = queue.held.get();
    return held && (held->awaits() || held->tally().count > held->delayed_count());
}

Milliseconds last_in_flight(const Queue& queue, Milliseconds elapsed) {
    Milliseconds last{0};
    for (const Consumer& consumer : queue.leasing) {
        consumer.unacked.for_each([&](const Unacked& one) {
            if (!one.is_retry) last = std::max(last, one.handed_out_at);
        });
    }
    return std::min(last, elapsed);
}

MessageTally returning_messages(const Queue& queue) {
    const MessageTally held = queue.held ? queue.held->tally() : MessageTally();
    const MessageTally leased = queue.leased ? *queue.leased : MessageTally();
    return {held.count + leased.count, held.body_bytes + leased.body_bytes};
}

}  // namespace lvt::broker
