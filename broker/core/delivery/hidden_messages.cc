#include "broker/core/delivery/hidden_messages.h"

#include "broker/core/delivery/leases.h"
#include "broker/core/topology/delay_placement.h"

#include <algorithm>

namespace lvt::broker {

namespace {

/// A message that the endpoint holds without a running lease is not in flight.
bool has_prepared_messages(const CoreContext& core, const Queue& queue) {
    const auto now_ms = static_cast<std::uint64_t>(core.now.wall.count());
    bool found = false;
    for (const Consumer* const consumer : queue.consumers.all()) {
        if (!times_its_own_messages(core, *consumer)) continue;
        consumer->unacked.for_each([&](const Unacked& one) {
            const MessageLease* const lease = queue.record.leases().find(one.entry.seq);
            found = found || !lease || lease->until_ms <= now_ms;
        });
    }
    return found;
}

bool has_delayed_messages(const QueueEntry& queue) {
    return std::ranges::any_of(queue.bound_from, [&](const Exchange* exchange) {
        if (exchange->messages_delayed() == 0) return false;
        const auto near = exchange->arguments.find(kNearQueueArgument);
        return near && near->string() == ByteView(queue.name);
    });
}

}  // namespace

bool has_hidden_messages(const CoreContext& core, const Queue& queue) {
    return queue.has_waiting_messages() || has_prepared_messages(core, queue) ||
           has_delayed_messages(queue.entry);
}

}  // namespace lvt::broker
