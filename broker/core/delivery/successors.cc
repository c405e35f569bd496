#include "broker/core/delivery/successors.h"

#include "broker/core/delivery/deduplication.h"

#include <limits>

namespace lvt::broker {

namespace {

constexpr DeliveryIndex kAllDeliveries = std::numeric_limits<DeliveryIndex>::max();

auto ids_settled_by(HeldIds& ids, const Settle& command) {
    return std::pair(
        ids.lower_bound({command.slot, command.first}),
        ids.lower_bound({command.slot, command.first + command.count}));
}

void forget_ids_before(HeldIds& ids, ConsumerSlot slot, DeliveryIndex end) {
    ids.erase(ids.lower_bound({slot, 0}), ids.lower_bound({slot, end}));
}

/// Calls `take(const HeldId&)` with the message's ID in each queue of the route that has one for it.
/// Returns true if any call does.
template <class Take>
bool take_any_id(const Route& route, const Message& message, Take take) {
    bool any = false;
    MessageIds ids(message);
    const auto check = [&](const QueueEntry& queue) {
        const std::optional<DeduplicationKey> key = ids.key_in(queue.settings);
        if (key && take(HeldId{queue.uid, *key})) any = true;
    };
    for (const Queue* const queue : route.queues) check(queue->entry);
    for (const QueueEntry* const queue : route.elsewhere) check(*queue);
    return any;
}

}  // namespace

void hold_id(
    ChannelState& channel, ConsumerSlot slot, DeliveryIndex index, const QueueEntry& queue,
    const Message& message) {
    if (channel.session->internal || caches_ids(queue.settings)) return;
    const std::optional<DeduplicationKey> key = MessageIds(message).key_in(queue.settings);
    if (!key) return;
    if (!channel.held_ids) channel.held_ids = std::make_unique<HeldIds>();
    (*channel.held_ids)[{slot, index}] = {queue.uid, *key};
}

void forget_settled_ids(CoreContext& core, ChannelState& channel, const Settle& command) {
    if (!channel.held_ids) return;
    const auto [first, end] = ids_settled_by(*channel.held_ids, command);
    if (core.clustered() && command.outcome != Outcome::requeue) {
        for (auto at = first; at != end; ++at) core.freed_ids.add(at->second, core.now.monotonic);
    }
    channel.held_ids->erase(first, end);
}

void forget_ids_of_slot(ChannelState& channel, ConsumerSlot slot) {
    if (channel.held_ids) forget_ids_before(*channel.held_ids, slot, kAllDeliveries);
}

void forget_recovered_ids(ChannelState& channel, const Recover& command) {
    if (!channel.held_ids) return;
    HeldIds& ids = *channel.held_ids;
    // The deliveries that an open transaction has settled are not requeued.
    HeldIds kept;
    for (const Settle& settle : channel.transaction.settles) {
        const auto [first, end] = ids_settled_by(ids, settle);
        kept.insert(first, end);
    }
    forget_ids_before(ids, 0, kAllDeliveries);
    for (const SlotProgress& slot : command.progress)
        forget_ids_before(ids, slot.slot, slot.encoded);
    ids.merge(kept);
}

std::set<HeldId> ids_ending_with_commit(const ChannelState& channel) {
    std::set<HeldId> out;
    if (!channel.held_ids || channel.transaction.publishes.empty()) return out;
    for (const Settle& command : channel.transaction.settles) {
        if (command.outcome == Outcome::requeue) continue;
        for (auto [at, end] = ids_settled_by(*channel.held_ids, command); at != end; ++at)
            out.insert(at->second);
    }
    return out;
}

void note_announced_settle(ChannelState& channel, const AnnounceSettle& command) {
    const ChannelState* const holder = channel.session->channel(command.delivered_on);
    if (!holder || !holder->held_ids) return;
    const auto found = holder->held_ids->find({command.slot, command.index});
    if (found != holder->held_ids->end()) channel.transaction.ending_ids.insert(found->second);
}

void mark_successor(std::set<HeldId>& ending, const Route& route, MessagePtr& message) {
    if (message->provenance() == Provenance::moved) return;
    if (take_any_id(route, *message, [&](const HeldId& id) { return ending.erase(id) > 0; }))
        message.mutable_get()->set_provenance(Provenance::successor);
}

bool takes_freed_id(CoreContext& core, const Route& route, const Message& message) {
    return take_any_id(route, message, [&](const HeldId& id) {
        return core.freed_ids.take(id, core.now.monotonic);
    });
}

}  // namespace lvt::broker
