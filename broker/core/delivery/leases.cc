#include "broker/core/delivery/leases.h"

#include "broker/core/delivery/consumers.h"
#include "broker/core/message/message_copy.h"

namespace lvt::broker {

namespace {

/// One turn takes over at most this many messages.
constexpr int kTakenAtOnce = 8192;

/// Converts a deadline on a clock that shows `now` to CoreContext::elapsed(), unless it has passed.
Milliseconds elapsed_at(const CoreContext& core, std::uint64_t until_ms, Milliseconds now) {
    const Milliseconds end(static_cast<std::int64_t>(until_ms));
    return core.elapsed() + std::max(end - now, Milliseconds(0));
}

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
        if (!one.lease) continue;
        unacked->handed_out_at = elapsed_at(core, one.lease->until_ms, core.now.wall);
        unacked->is_retry = false;
        if (!core.commits.keeps(*queue) || !entry.message->persistent()) continue;
        core.commits.add_lease(*queue, entry, *one.lease, core.now.monotonic);
        any = true;
    }
    if (any) channel.last_ticket = core.commits.ticket();
    if (command.number == 0) return;
    const Confirm confirm{command.session, command.channel, false, command.number, command.number};
    if (!any) return core.effects(key.lane).push_back(confirm);
    core.commits.request();
    core.wait({core.commits.ticket(), key, Waiter::Leased{confirm}});
}

void take_held(CoreContext& core, ChannelState& channel, Queue* queue, const TakeHeld& command) {
    if (queue && queue->held) {
        Consumer& holder = add_holder(core, channel, command.slot, *queue);
        for (int taken = 0; taken < kTakenAtOnce && !queue->held->empty(); ++taken) {
            ReservedMessages::Taken first = queue->held->take_first();
            first.entry.delivered = true;
            Unacked& unacked = deliver_to_holder(core, holder, *queue, std::move(first.entry));
            unacked.handed_out_at = elapsed_at(core, first.until_ms, core.clock.at(core.now));
            unacked.is_retry = first.is_retry;
        }
        if (queue->held->empty()) queue->held.reset();
    }
    core.effects(channel.session->lane)
        .push_back(
            Confirm{command.session, command.channel, false, command.number, command.number});
}

std::uint64_t purge_prepared(CoreContext& core, Consumers& consumers, Queue& queue) {
    if (!queue.entry.rules().keeps_order) return 0;
    std::uint64_t count = 0;
    const ChannelState* informed = nullptr;
    for (Consumer& consumer : queue.leasing) {
        std::vector<DeliveryIndex> prepared;
        consumer.unacked.for_each([&](const Unacked& one) {
            if (one.handed_out_at <= core.elapsed()) prepared.push_back(one.index);
        });
        for (const DeliveryIndex index : prepared) {
            consumer.unacked.take_range(index, index + 1, [&](Unacked&& one) {
                queue.uncount_unacked(*one.entry.message);
                core.settle(queue, one.entry.seq, *one.entry.message);
            });
        }
        count += prepared.size();
        consumers.release(consumer.prefetch, prepared.size());
        consumers.release(consumer.channel->credit, prepared.size());
        if (prepared.empty() || consumer.channel == informed) continue;
        informed = consumer.channel;
        auto method = std::make_unique<amqp::Method>(amqp::QueuePurgeOk{});
        core.effects(informed->session->lane)
            .push_back(Reply{informed->session->id, informed->id, std::move(method)});
    }
    consumers.release(core.all_unacked, 0);
    return count;
}

Consumer& add_holder(CoreContext& core, ChannelState& channel, ConsumerSlot slot, Queue& queue) {
    auto holder = std::make_unique<Consumer>(core.all_unacked);
    holder->channel = &channel;
    holder->slot = slot;
    queue.add_leasing(*holder);
    holder->channel_credit = &channel.credit;
    holder->session_credit = &channel.session->delivery_credit;
    if (channel.consumers.size() <= slot) channel.consumers.resize(slot + 1);
    ASSERT(!channel.consumers[slot] || !channel.consumers[slot]->queue);
    return *(channel.consumers[slot] = std::move(holder));
}

Unacked& deliver_to_holder(CoreContext& core, Consumer& holder, Queue& queue, QueuedMessage entry) {
    ChannelState& channel = *holder.channel;
    MessagePtr shown = as_seen(core.pool, entry.message);
    ConsumerRound::charge(holder, *shown);
    const bool was_delivered = std::exchange(entry.delivered, true);
    const DeliveryIndex index = holder.unacked.push(
        {std::move(entry), queue.uid, 0, channel.next_ordinal++, core.elapsed(), was_delivered});
    core.effects(channel.session->lane)
        .push_back(
            Deliver{
                channel.session->id,
                channel.id,
                was_delivered,
                false,
                holder.slot,
                index,
                std::move(shown)});
    return *holder.unacked.find(index);
}

}  // namespace lvt::broker
