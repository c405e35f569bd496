#include "broker/core/remote/remote_queues.h"

#include "broker/core/context/await_ack_barrier.h"
#include "broker/core/context/peers.h"
#include "broker/core/context/sessions.h"
#include "broker/core/remote/ack_barriers.h"
#include "broker/core/remote/detached_deliveries.h"
#include "broker/core/remote/leader_wait.h"
#include "broker/core/remote/outbox.h"
#include "broker/core/topology/topology_errors.h"
#include "protocol/base/assert.h"

#include <algorithm>
#include <limits>

namespace lvt::broker {

using amqp::AmqpError;
using amqp::ReplyCode;

namespace {

/// Earlier versions have accepted queue names over HTTP that no method can carry to another node.
AmqpError not_forwardable(const QueueEntry& queue) {
    return {
        ReplyCode::precondition_failed,
        fmt::format(
            "the queue's name has {} bytes, so it can only be used on the node that leads it",
            queue.name.size())};
}

}  // namespace

Shadow& RemoteQueues::open_stub(SessionState& session, RemoteNode& peer) {
    if (!session.remote) session.remote = std::make_unique<RemoteSession>();
    for (const auto& [at, stub] : session.remote->shadows) {
        if (at == &peer) return *stub;
    }
    if (peer.free_shadows.empty()) {
        peer.free_shadows.push_back(static_cast<std::uint32_t>(peer.shadows.size()));
        peer.shadows.emplace_back();
    }
    const std::uint32_t slot = peer.free_shadows.back();
    peer.free_shadows.pop_back();
    ASSERT(!peer.shadows[slot]);
    auto& stub = peer.shadows[slot] = std::make_unique<Shadow>();
    stub->id = {slot, ++peer.last_shadow_epoch};
    stub->lane = session.lane;
    stub->client = session.id;
    session.remote->shadows.emplace_back(&peer, stub.get());
    const auto name = session.client_properties.find("connection_name");
    tell(
        peer,
        OpenShadow{
            stub->id,
            session.user,
            session.peer,
            session.local,
            session.vhost->name(),
            Bytes(name ? name->string().value_or("") : ""),
            session.traits.has_no_consumer_timeout});
    return *stub;
}

RemoteChannel::Place* RemoteQueues::reach(ChannelState& channel, const QueueEntry& queue) {
    RemoteNode* const peer = peers_.reachable_home(queue);
    // A forwarded session is never forwarded again. The client's own node handles that case.
    if (!peer || sessions_.is_forwarded(*channel.session)) return nullptr;
    Shadow& stub = open_stub(*channel.session, *peer);
    stub.homes.insert(queue.home);
    if (RemoteChannel::Place* const there = remote_of(channel).place(peer)) return there;
    // The stub uses the client's channel number, which listings show, unless a closing stub has it.
    if (stub.channels.size() == std::numeric_limits<std::uint16_t>::max()) return nullptr;
    ChannelId id = channel.id;
    while (id.value() == 0 || stub.channels.contains(id)) id = ChannelId(++stub.last_channel);
    stub.channels[id] = {key_of(channel), false, nullptr};
    tell(*peer, OpenChannel{stub.id, id, false});
    channel.remote->places.push_back({peer, &stub, id});
    RemoteChannel::Place& place = channel.remote->places.back();
    const auto window = [&](std::uint64_t limit, bool global) {
        if (limit) send_method(place, amqp::BasicQos{0, static_cast<std::uint16_t>(limit), global});
    };
    window(channel.prefetch, false);
    window(channel.credit.limit, true);
    return &place;
}

void RemoteQueues::send_method(const RemoteChannel::Place& place, amqp::Method method) {
    tell(
        *place.peer,
        Perform{
            place.shadow->id, place.channel, std::make_unique<amqp::Method>(std::move(method))});
}

/// Pauses the channel until the reply has arrived.
template <class M>
void RemoteQueues::await_answer(
    ChannelState& channel, RemoteNode& peer, storage::QueueUid queue, bool silent) {
    RemoteChannel& remote = *channel.remote;
    remote.asked = &peer;
    remote.asked_queue = queue;
    remote.asked_class = M::kClassId;
    remote.asked_method = M::kMethodId;
    remote.asked_slot = 0;
    remote.silent = silent;
    remote.if_lost.reset();
    remote.again.reset();
    sessions_.pause(channel);
}

template <class M>
Done RemoteQueues::forward_method(
    ChannelState& channel, const QueueEntry& queue, M method, bool silent) {
    if (!ShortView::of(queue.name)) return not_forwardable(queue);
    const RemoteChannel::Place* const place = reach(channel, queue);
    std::optional<LaneCommand> again;
    if (queue.replicated) {
        M same = method;
        if constexpr (requires { same.no_wait; }) same.no_wait = silent;
        again = perform_again(channel, std::move(same));
    }
    if (!place) return leader_wait_.wait(channel, queue, std::move(again));
    await_answer<M>(channel, *place->peer, queue.uid, silent);
    send_method(*place, std::move(method));
    channel.remote->again = std::move(again);
    return {};
}

Done RemoteQueues::declare(ChannelState& channel, const QueueEntry& queue, bool silent) {
    amqp::QueueDeclare passive;
    passive.queue = queue.name;
    passive.passive = true;
    const RemoteChannel::Place* const place =
        channel.joined_group == queue.name ? reach(channel, queue) : nullptr;
    if (place) tell(*place->peer, JoinGroup{place->shadow->id, place->channel, queue.name});
    Done asked = forward_method(channel, queue, std::move(passive), silent);
    if (!asked.has_error()) channel.last_queue = queue.name;
    return asked;
}

bool RemoteQueues::return_to_origin(const ChannelState& channel) {
    return leader_wait_.return_to_origin(channel);
}

bool RemoteQueues::wait_for_deletion(
    ChannelState& channel, const QueueEntry& queue, const amqp::Method& method) {
    return leader_wait_.wait_for_deletion(channel, queue, method);
}

Done RemoteQueues::purge(ChannelState& channel, const QueueEntry& queue, bool silent) {
    amqp::QueuePurge purge;
    purge.queue = queue.name;
    return forward_method(channel, queue, std::move(purge), silent);
}

Done RemoteQueues::remove(
    ChannelState& channel, const QueueEntry& queue, const amqp::QueueDelete& method) {
    amqp::QueueDelete there = method;
    there.queue = queue.name;
    there.no_wait = false;
    return forward_method(channel, queue, std::move(there), method.no_wait);
}

Done RemoteQueues::leave_group(ChannelState& channel, const QueueEntry& queue) {
    const RemoteChannel::Place* const place = reach(channel, queue);
    std::optional<LaneCommand> again;
    if (queue.replicated) again = LeaveGroup{channel.session->id, channel.id, queue.name};
    if (!place) return leader_wait_.wait(channel, queue, std::move(again));
    await_answer<amqp::QueueDelete>(channel, *place->peer, queue.uid, false);
    tell(*place->peer, LeaveGroup{place->shadow->id, place->channel, queue.name});
    channel.remote->again = std::move(again);
    return {};
}

Done RemoteQueues::get(
    ChannelState& channel, const QueueEntry& queue, const amqp::BasicGet& method) {
    amqp::BasicGet there = method;
    there.queue = queue.name;
    return forward_method(channel, queue, std::move(there), false);
}

Done RemoteQueues::consume(ChannelState& channel, const QueueEntry& queue, const Consume& command) {
    if (channel.session->leaving_since && command.method->no_ack) return {};
    if (!ShortView::of(queue.name)) return not_forwardable(queue);
    const RemoteChannel::Place* const place = reach(channel, queue);
    std::optional<LaneCommand> again;
    if (queue.replicated) {
        again = Consume{
            command.session,
            command.channel,
            command.slot,
            std::make_unique<amqp::BasicConsume>(*command.method),
            command.subscription};
    }
    if (!place) return leader_wait_.wait(channel, queue, std::move(again));
    auto method = std::make_unique<amqp::BasicConsume>(*command.method);
    method->queue = queue.name;
    method->no_wait = false;
    std::vector<RemoteConsumer>& consumers = channel.remote->consumers;
    if (consumers.size() <= command.slot) consumers.resize(command.slot + 1);
    RemoteConsumer& consumer = consumers[command.slot] = {};
    consumer.peer = place->peer;
    consumer.source = queue.uid;
    consumer.no_ack = command.method->no_ack;
    // A durable queue may become replicated later.
    if (queue.persistent) {
        consumer.again = std::make_unique<amqp::BasicConsume>(*command.method);
        consumer.queue = queue.uid;
    }
    if (command.slot < channel.consumers.size()) channel.consumers[command.slot].reset();
    tell(*place->peer, Consume{place->shadow->id, place->channel, command.slot, std::move(method)});
    await_answer<amqp::BasicConsume>(channel, *place->peer, queue.uid, command.method->no_wait);
    channel.remote->asked_slot = command.slot;
    channel.remote->again = std::move(again);
    return {};
}

bool RemoteQueues::cancel(ChannelState& channel, Cancel& command) {
    RemoteNode* const peer = channel.remote->consumes_at(command.slot);
    const RemoteChannel::Place* const place = peer ? channel.remote->place(peer) : nullptr;
    if (RemoteConsumer* const consumer = channel.remote->consumer(command.slot)) {
        consumer->cancel();
        consumer->drops_deliveries = !command.keep;
    }
    if (command.slot && !command.keep) release_from(channel, command.slot, command.encoded);
    if (!place) return false;
    Bytes tag = *command.consumer_tag;
    const bool silent = command.no_wait;
    command.session = place->shadow->id;
    command.channel = place->channel;
    command.no_wait = false;
    tell(*peer, command);
    await_answer<amqp::BasicCancel>(channel, *peer, {}, silent);
    channel.remote->if_lost = std::make_unique<amqp::Method>(amqp::BasicCancelOk{std::move(tag)});
    return true;
}

void RemoteQueues::stop_consumers(SessionState& session) {
    for (const auto& [id, channel] : session.channels) {
        RemoteChannel* const remote = channel->remote.get();
        if (!remote) continue;
        stop_deliveries(*channel);
        for (ConsumerSlot slot = 0; slot < remote->consumers.size(); ++slot) {
            RemoteConsumer& consumer = remote->consumers[slot];
            if (!consumer.no_ack || !consumer.cancel()) continue;
            if (const RemoteChannel::Place* const place = remote->place(consumer.peer))
                tell(
                    *place->peer,
                    Cancel{place->shadow->id, place->channel, slot, 0, Bytes(), true});
        }
    }
}

void RemoteQueues::stop_deliveries(ChannelState& channel) {
    for (RemoteChannel::Place& place : channel.remote->places) {
        const auto is_there = [&](const RemoteConsumer& one) { return one.peer == place.peer; };
        if (place.is_stopped || std::ranges::none_of(channel.remote->consumers, is_there)) continue;
        place.is_stopped = true;
        tell(*place.peer, StopDeliveries{place.shadow->id, place.channel});
    }
}

void RemoteQueues::consumes_here(ChannelState& channel, ConsumerSlot slot) {
    if (RemoteConsumer* const consumer = channel.remote->consumer(slot)) *consumer = {};
}

void RemoteQueues::release_from(ChannelState& channel, ConsumerSlot slot, DeliveryIndex first) {
    const DeliveryRange rest{first, std::numeric_limits<DeliveryIndex>::max()};
    detached_.return_to_queue(channel, slot, rest, DetachedAction::release);
}

/// Records the settlement for the next leader of a replicated queue.
void RemoteQueues::note_settled(ChannelState& channel, const Settle& command) {
    const DeliveryIndex end = command.first + command.count;
    if (command.outcome == Outcome::requeue) {
        const DetachedAction action = command.by == ReturnedBy::client ? DetachedAction::requeue
                                      : command.by == ReturnedBy::rejection
                                          ? DetachedAction::reject
                                          : DetachedAction::release;
        return detached_.return_to_queue(channel, command.slot, {command.first, end}, action);
    }
    std::vector<storage::TargetRun> of_deleted;
    const auto runs_of = [&](storage::QueueUid uid) -> std::vector<storage::TargetRun>& {
        const QueueEntry* const queue = core_.topology.find_entry(uid);
        if (!queue || !queue->replicated || queue->is_stream) return of_deleted;
        return await_ack_barrier(core_, channel, queue->home).runs_of(command.outcome);
    };
    channel.remote->pending_acks.take_unacked_targets(
        command.slot, command.first, end, [&](storage::Target message) {
            append_to_runs(runs_of(message.queue), message.queue, message.seq);
        });
    const RemoteConsumer* const consumer = channel.remote->consumer(command.slot);
    if (!consumer || !consumer->hand) return;
    std::vector<storage::TargetRun>& runs = runs_of(consumer->queue);
    if (command.outcome == Outcome::ack)
        consumer->hand->take(command.first, end, consumer->queue, runs);
    else
        consumer->hand->discard(command.first, end, consumer->queue, runs, core_.now.monotonic);
}

void RemoteQueues::forward_settle(
    ChannelState& channel, const RemoteChannel::Place* place, storage::QueueUid uid,
    Settle command) {
    const QueueEntry* const queue = core_.topology.find_entry(uid);
    if (queue && queue->persistent && !queue->replicated && !queue->is_stream &&
        command.outcome != Outcome::requeue) {
        if (place)
            ack_barriers_.note_ack(*place);
        else
            sessions_.deny_close(key_of(channel), kAcksInDoubt);
    }
    if (!place || command.count == 0) return;
    command.session = place->shadow->id;
    command.channel = place->channel;
    tell(*place->peer, command);
}

bool RemoteQueues::settle(ChannelState& channel, const Settle& command) {
    RemoteChannel& remote = *channel.remote;
    note_settled(channel, command);
    const DeliveryIndex end = command.first + command.count;
    Settle there = command;
    if (command.slot) {
        const RemoteConsumer* const consumer = remote.consumer(command.slot);
        if (!consumer) return false;
        forward_settle(channel, remote.place(consumer->peer), consumer->queue, there);
        // If the queue has no leader, the settlement is sent to the next one.
        return consumer->peer || consumer->again;
    }
    for (auto at = remote.gets.lower_bound(command.first);
         at != remote.gets.end() && at->first < end;
         at = remote.gets.erase(at)) {
        there.first = at->second.index;
        there.count = 1;
        forward_settle(channel, remote.place(at->second.peer), at->second.queue, there);
    }
    return false;
}

void RemoteQueues::recover(ChannelState& channel, const Recover& command) {
    RemoteChannel& remote = *channel.remote;
    if (channel.mode == ChannelMode::transaction) {
        const auto return_to_queue = [&](ConsumerSlot slot, DeliveryIndex end) {
            for (const DeliveryRange range : outside_transaction(channel, slot, end)) {
                (void)settle(
                    channel,
                    {channel.session->id,
                     channel.id,
                     slot,
                     Outcome::requeue,
                     range.first,
                     range.end - range.first,
                     ReturnedBy::recovery});
            }
        };
        for (const SlotProgress& slot : command.progress) {
            if (slot.slot) return_to_queue(slot.slot, slot.encoded);
        }
        return return_to_queue(0, channel.gets.next_index());
    }
    remote.gets.clear();
    DetachedDeliveries& detached = detached_;
    detached.return_to_queue(channel, 0, {0, channel.gets.next_index()}, DetachedAction::release);
    for (const SlotProgress& slot : command.progress)
        detached.return_to_queue(channel, slot.slot, {0, slot.encoded}, DetachedAction::release);
    for (const RemoteChannel::Place& place : remote.places) {
        tell(
            *place.peer,
            Recover{
                place.shadow->id,
                place.channel,
                true,
                progress_at(remote, place, command.progress)});
    }
}

std::vector<SlotProgress> RemoteQueues::progress_at(
    const RemoteChannel& remote, const RemoteChannel::Place& place,
    const std::vector<SlotProgress>& all) {
    std::vector<SlotProgress> out;
    for (const SlotProgress& slot : all) {
        if (slot.slot && remote.consumes_at(slot.slot) == place.peer)
            out.push_back({place.channel, slot.slot, slot.encoded});
    }
    return out;
}

void RemoteQueues::qos(ChannelState& channel, const amqp::BasicQos& method) {
    for (const RemoteChannel::Place& place : channel.remote->places) send_method(place, method);
}

void RemoteQueues::grant(SessionState& session, std::uint64_t bytes) {
    for (const auto& [peer, stub] : session.remote->shadows) {
        const std::uint64_t part = std::min(bytes, stub->outstanding);
        if (part == 0) continue;
        stub->outstanding -= part;
        bytes -= part;
        tell(*peer, DeliveriesTaken{stub->id, part});
    }
}

void RemoteQueues::close(ChannelState& channel, const std::vector<SlotProgress>& progress) {
    RemoteChannel& remote = *channel.remote;
    remote.gets.clear();
    remote.asked = nullptr;
    // Consumers that wait for a new leader must not attach to it.
    for (RemoteConsumer& consumer : remote.consumers) consumer.cancel();
    const std::size_t slots = std::max(remote.consumers.size(), channel.consumers.size());
    for (ConsumerSlot slot = 0; slot == 0 || slot < slots; ++slot) release_from(channel, slot, 0);
    if (!remote.end) remote.end = std::make_shared<RemoteWait>();
    ack_barriers_.ask(channel, core_.options.close_barrier ? remote.end : nullptr);
    for (const RemoteChannel::Place& place : std::exchange(remote.places, {})) {
        tell(
            *place.peer,
            CloseChannel{
                place.shadow->id,
                place.channel,
                progress_at(remote, place, progress),
                who_ended(channel) == EndedBy::broker});
        ShadowChannel& stub = place.shadow->channels[place.channel];
        stub.closing = true;
        stub.wait = remote.end;
        ++remote.end->awaited;
    }
}

bool RemoteQueues::ends_elsewhere(ChannelState& channel, Waiter then) {
    RemoteChannel& remote = *channel.remote;
    const RemoteWaitPtr wait = remote.end;
    await_publishes(remote, wait);
    if (wait->awaited == 0) return false;
    wait->then = std::move(then);
    return true;
}

bool RemoteQueues::ends_elsewhere(SessionState& session, Ticket ticket) {
    const auto wait = std::make_shared<RemoteWait>();
    for (const auto& [id, channel] : session.channels) {
        if (channel->remote) await_publishes(*channel->remote, wait);
        if (core_.options.close_barrier) ack_barriers_.ask(*channel, wait);
    }
    if (session.remote) {
        for (const auto& [peer, stub] : std::exchange(session.remote->shadows, {})) {
            stub->closing = true;
            stub->wait = wait;
            ++wait->awaited;
            tell(*peer, CloseSession{stub->id, {}});
        }
    }
    if (wait->awaited == 0) return false;
    wait->then = Waiter{ticket, {session.lane, session.id, {}}, Waiter::SessionDone{}};
    return true;
}

}  // namespace lvt::broker
