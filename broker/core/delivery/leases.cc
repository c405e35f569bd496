#include "broker/core/delivery/leases.h"

#include "broker/core/message/message_copy.h"

namespace lvt::broker {

namespace {

/// A turn has room for so many.
constexpr int kTakenAtOnce = 8192;

}  // namespace

void lease(CoreContext& core, ChannelState& channel, const ChannelKey& key, const Lease& command) {
    bool any = false;
    for (const LeasedMessage& one : *command.messages) {
        Consumer* const consumer = channel.consumer(one.slot);
        Unacked* const unacked = consumer ? consumer->unacked.find(one.index) : nullptr;
        Queue* const queue = unacked ? core.topology.find_queue(unacked->queue) : nullptr;
        if (!queue) continue;
        QueuedMessage& entry = unacked->entry;
        entry.delivery_count = one.receives;
        if (!one.lease || !core.commits.keeps(*queue) || !entry.message->persistent()) continue;
        core.commits.add_lease(*queue, entry, *one.lease, core.now.monotonic);
        // The time that a consumer has for an ack begins behind it.
        const Milliseconds end(static_cast<std::int64_t>(one.lease->until_ms));
        unacked->handed_out_at =
            core.now.monotonic + std::max(end - core.now.wall, Milliseconds(0));
        any = true;
    }
    if (any) channel.last_ticket = core.commits.ticket();
    if (command.number == 0) return;
    const Confirm answer{command.session, command.channel, false, command.number, command.number};
    if (!any) return core.effects(key.lane).push_back(answer);
    core.commits.request();
    core.wait({core.commits.ticket(), key, Waiter::Leased{answer}});
}

void take_held(CoreContext& core, ChannelState& channel, Queue* queue, const TakeHeld& command) {
    EffectBatch& effects = core.effects(channel.session->lane);
    if (queue && queue->held) {
        auto holder = std::make_unique<Consumer>(core.all_unacked);
        holder->channel = &channel;
        holder->slot = command.slot;
        holder->channel_credit = &channel.credit;
        holder->session_credit = &channel.session->delivery_credit;
        if (channel.consumers.size() <= command.slot) channel.consumers.resize(command.slot + 1);
        ASSERT(!channel.consumers[command.slot] || !channel.consumers[command.slot]->queue);
        Consumer& consumer = *(channel.consumers[command.slot] = std::move(holder));
        for (int taken = 0; taken < kTakenAtOnce && !queue->held->empty(); ++taken) {
            QueuedMessage entry = queue->held->take_first();
            ConsumerRound::charge(consumer, *entry.message);
            MessagePtr shown = as_seen(core.pool, entry.message);
            const std::uint64_t ordinal = channel.next_ordinal++;
            const DeliveryIndex index = consumer.unacked.push(
                {std::move(entry), queue->uid, 0, ordinal, core.now.monotonic, true});
            effects.push_back(Deliver{
                command.session,
                command.channel,
                true,
                false,
                command.slot,
                index,
                std::move(shown)});
        }
        if (queue->held->empty()) queue->held.reset();
    }
    effects.push_back(
        Confirm{command.session, command.channel, false, command.number, command.number});
}

}  // namespace lvt::broker
