#include "broker/core/methods/acks.h"

#include "broker/core/context/peers.h"
#include "broker/core/context/sessions.h"
#include "broker/core/delivery/settlement.h"
#include "broker/core/delivery/successors.h"
#include "broker/core/remote/remote_queues.h"
#include "broker/core/stream/streams.h"

#include <algorithm>
#include <functional>

namespace lvt::broker {

namespace {

/// A turn settles this many messages of one ack, or an eighth as many of a reject or a nack.
constexpr std::uint64_t kSettledAtOnce = 20'000;

}  // namespace

storage::QueueUid source_of(ChannelState& channel, ConsumerSlot slot, DeliveryIndex index) {
    if (Consumer* const holder = channel.consumer(slot)) {
        if (holder->queue) return holder->queue->uid;
        if (const Unacked* const held = holder->unacked.find(index)) return held->queue;
    }
    const RemoteChannel* const remote = channel.remote.get();
    const Unacked* const own = slot == 0 ? channel.gets.find(index) : nullptr;
    if (!remote || (own && own->entry.message)) return own ? own->queue : storage::QueueUid();
    if (slot != 0 && slot < remote->consumers.size()) return remote->consumers[slot].source;
    const auto got = slot == 0 ? remote->gets.find(index) : remote->gets.end();
    return got == remote->gets.end() ? storage::QueueUid() : got->second.queue;
}

void Acks::perform(ChannelState& channel, Settle& command) {
    if (channel.mode == ChannelMode::transaction) {
        channel.transaction.settles.push_back(command);
        return;
    }
    if (sessions_.order().is_active() && !put_in_order(channel, command)) return;
    const bool may_wait = !channel.session->unstored.empty() || !channel.held_acks.empty();
    if (may_wait && hold(channel, command)) return;
    if (command.count > kSettledAtOnce / 8) [[unlikely]] {
        const std::uint64_t most =
            command.outcome == Outcome::ack ? kSettledAtOnce : kSettledAtOnce / 8;
        if (command.count <= most) return settle(channel, command);
        Settle first = command;
        first.count = most;
        command.first += most;
        command.count -= most;
        core_.client_work.add_settles(kSettledAtOnce);
        sessions_.yield(channel, command);
        return settle(channel, first);
    }
    settle(channel, command);
}

[[gnu::noinline]] bool Acks::put_in_order(ChannelState& channel, Settle& command) {
    const CommandOrder::Verdict verdict = sessions_.order().judge(sender_of(channel));
    if (verdict == CommandOrder::Verdict::requeue && command.outcome != Outcome::requeue) {
        command.outcome = Outcome::requeue;
        // An alarm is no fault of the job, so it must not use up a delivery limit.
        command.by = channel.session->blocked ? ReturnedBy::unused : ReturnedBy::client;
    }
    if (verdict != CommandOrder::Verdict::wait) return true;
    free_deferred_ids(core_, channel, command);
    sessions_.park(channel, command, ParkReason::order);
    return false;
}

bool Acks::is_stored(const LoggedPublish& publish) const {
    if (publish.log == core_.node.id) return core_.commits.durable(Ticket(publish.number));
    if (!core_.topology.shards().contains(publish.log))
        return peers_.of(publish.log).answered >= publish.number;
    const auto answered = core_.answered_marks.find(publish.log);
    return answered != core_.answered_marks.end() && answered->second >= publish.number;
}

void Acks::hurry(cluster::NodeId log) {
    const auto shard = core_.topology.shards().find(log);
    const cluster::NodeId node =
        shard == core_.topology.shards().end() ? log : shard->second.server;
    if (node == core_.node.id) return core_.commits.request();
    // A node commits when it is asked for a receipt.
    if (RemoteNode* const peer = peers_.reachable(node)) peer->acks.next = core_.now.monotonic;
}

[[gnu::noinline]] bool Acks::hold(ChannelState& channel, const std::optional<Settle>& command) {
    std::vector<LoggedPublish>& unstored = channel.session->unstored;
    std::erase_if(unstored, std::bind_front(&Acks::is_stored, this));
    // Only the deliveries of basic.get, which have slot 0, can come from several queues.
    const QueueEntry* const source =
        command && (command->slot != 0 || command->count == 1)
            ? core_.topology.find_entry(source_of(channel, command->slot, command->first))
            : nullptr;
    // A log takes the commands of a node in their order, so it keeps the ack back by itself.
    HeldAck held{command, {}};
    std::ranges::copy_if(unstored, std::back_inserter(held.awaited), [&](const LoggedPublish& one) {
        return !source || one.log != source->home;
    });
    if (held.awaited.empty() && channel.held_acks.empty()) return false;
    for (const LoggedPublish& publish : held.awaited) hurry(publish.log);
    if (command) free_deferred_ids(core_, channel, *command);
    if (channel.held_acks.empty()) holding_.push_back(key_of(channel));
    channel.held_acks.push_back(std::move(held));
    return true;
}

bool Acks::hold_commit(ChannelState& channel) {
    if (std::exchange(channel.transaction.is_in_order, true) || !hold(channel, std::nullopt))
        return false;
    sessions_.park(channel, perform_again(channel, amqp::TxCommit{}), ParkReason::acks);
    return true;
}

bool Acks::release(ChannelState& channel) {
    for (; !channel.held_acks.empty(); channel.held_acks.pop_front()) {
        HeldAck& held = channel.held_acks.front();
        if (!std::ranges::all_of(held.awaited, std::bind_front(&Acks::is_stored, this)))
            return false;
        if (held.command) {
            if (held.is_void && held.command->outcome != Outcome::requeue) {
                held.command->outcome = Outcome::requeue;
                held.command->by = ReturnedBy::unused;
            }
            settle(channel, *held.command);
        } else if (held.is_void) {
            channel.transaction.error = std::make_unique<amqp::AmqpError>(earlier_publish_failed());
        }
    }
    return true;
}

void Acks::release() {
    for (const ChannelKey& key : std::exchange(holding_, {})) {
        ChannelState* const channel = sessions_.find_channel(key);
        if (!channel || channel->session->closing) continue;
        if (!release(*channel))
            holding_.push_back(key);
        else if (channel->parked == ParkReason::acks)
            sessions_.resume(*channel);
    }
}

void Acks::on_failure(cluster::NodeId log) {
    const auto is_of_log = [log](const LoggedPublish& one) { return one.log == log; };
    sessions_.for_each_channel([&](ChannelState& channel) {
        std::erase_if(channel.session->unstored, is_of_log);
        for (HeldAck& held : channel.held_acks) {
            std::erase_if(held.awaited, std::bind_front(&Acks::is_stored, this));
            held.is_void |= std::erase_if(held.awaited, is_of_log) > 0;
        }
    });
}

void Acks::settle(ChannelState& channel, const Settle& command) {
    if (channel.held_ids) [[unlikely]]
        forget_settled_ids(core_, channel, command);
    if (channel.remote && remote_.settle(channel, command)) return;
    Consumer* const consumer = channel.consumer(command.slot);
    if (consumer && consumer->cursor) return streams_.settle(*consumer, command);
    settlement_.settle(channel, command);
}

}  // namespace lvt::broker
