#include "broker/core/remote/remote_answers.h"

#include "broker/core/context/flow_control.h"
#include "broker/core/context/peers.h"
#include "broker/core/context/sessions.h"
#include "broker/core/delivery/successors.h"
#include "broker/core/message/stream_offset.h"
#include "broker/core/remote/ack_barriers.h"
#include "broker/core/remote/consumer_failover.h"
#include "broker/core/remote/leader_wait.h"
#include "broker/core/remote/publish_confirms.h"
#include "broker/core/topology/topology_errors.h"

#include <algorithm>

namespace lvt::broker {

using amqp::AmqpError;
using amqp::ReplyCode;

namespace {

/// Returns true if the node's items for the slot refer to the current consumer. A node that hung
/// may refer to an earlier consumer until it sends consume-ok.
bool is_current_consumer(const RemoteChannel& remote, const RemoteNode& peer, ConsumerSlot slot) {
    return remote.consumes_at(slot) == &peer && !remote.asks_to_consume(&peer, slot);
}

void note_stream_delivery(
    RemoteConsumer& consumer, const QueueEntry& stream, const Deliver& delivery) {
    const std::optional<std::uint64_t> offset = stream_offset_of(*delivery.message);
    if (!offset || consumer.drops_deliveries) return;
    if (!consumer.hand) consumer.hand = std::make_unique<RemoteUnacked>();
    const storage::Seq seq = *offset - stream.settings.initial_offset.value_or(0) + 1;
    consumer.hand->add(delivery.index, seq);
    consumer.stream->next = seq + 1;
    consumer.stream->from_ms = 0;
}

}  // namespace

Shadow* RemoteAnswers::find_stub(RemoteNode& peer, SessionId id) {
    Shadow* const stub = id.slot < peer.shadows.size() ? peer.shadows[id.slot].get() : nullptr;
    return stub && stub->id == id ? stub : nullptr;
}

/// Returns the client's channel, or null if it is closed.
ChannelState* RemoteAnswers::client_of(RemoteNode& peer, SessionId session, ChannelId channel) {
    Shadow* const stub = find_stub(peer, session);
    if (!stub) return nullptr;
    const auto found = stub->channels.find(channel);
    return found == stub->channels.end() ? nullptr : sessions_.find_channel(found->second.key);
}

Result<void> RemoteAnswers::handle(RemoteNode& peer, Deliver& item) {
    Shadow* const stub = find_stub(peer, item.session);
    if (!stub) return {};
    const std::uint64_t bytes = item.message->charge();
    ChannelState* const channel = client_of(peer, item.session, item.channel);
    RemoteConsumer* const consumer = channel ? channel->remote->consumer(item.slot) : nullptr;
    // A node that hung does not know yet that the queue has another leader.
    const bool has_moved = consumer && !is_current_consumer(*channel->remote, peer, item.slot);
    if (!channel || has_moved) {
        // The delivery is dropped. Its credit is returned for the session's other consumers.
        if (!stub->closing) tell(peer, DeliveriesTaken{stub->id, bytes});
        return {};
    }
    SessionState& session = *channel->session;
    const QueueEntry* const queue =
        consumer ? core_.topology.find_entry(consumer->source) : nullptr;
    if (queue && item.no_ack) free_id(core_, *channel, *queue, *item.message);
    if (consumer && !item.no_ack) {
        consumer->next = item.index + 1;
        if (consumer->stream && queue) note_stream_delivery(*consumer, *queue, item);
        if (queue) hold_id(*channel, item.slot, item.index, *queue, *item.message);
    }
    count_job(core_, session, *item.message);
    stub->outstanding += bytes;
    session.delivery_credit.take(bytes);
    core_.effects(session.lane)
        .emplace_back(
            Deliver{
                session.id,
                channel->id,
                item.redelivered,
                item.no_ack,
                item.slot,
                item.index,
                std::move(item.message)});
    return {};
}

Result<void> RemoteAnswers::handle(RemoteNode& peer, ShardDeliver& item) {
    const Deliver& deliver = item.deliver;
    ChannelState* const channel = client_of(peer, deliver.session, deliver.channel);
    RemoteConsumer* const consumer = channel ? channel->remote->consumer(deliver.slot) : nullptr;
    if (consumer && !consumer->drops_deliveries &&
        is_current_consumer(*channel->remote, peer, deliver.slot)) {
        if (!consumer->hand) consumer->hand = std::make_unique<RemoteUnacked>();
        consumer->hand->add(deliver.index, item.seq);
    }
    return handle(peer, item.deliver);
}

Result<void> RemoteAnswers::handle(RemoteNode& peer, StreamStart& item) {
    ChannelState* const channel = client_of(peer, item.session, item.channel);
    if (!channel || !channel->remote->asks_to_consume(&peer, item.slot)) return {};
    if (RemoteConsumer* const consumer = channel->remote->consumer(item.slot))
        consumer->stream = item.place;
    return {};
}

/// Translates the delivery index of the queue's node into the one that the client's lane uses.
Result<void> RemoteAnswers::handle(RemoteNode& peer, GotMessage& item) {
    ChannelState* const channel = client_of(peer, item.session, item.channel);
    if (!channel || channel->remote->asked != &peer) return {};
    const QueueEntry* const queue = core_.topology.find_entry(channel->remote->asked_queue);
    const bool is_late = queue && queue->replicated && queue->server != peer.id;
    if (queue && item.no_ack) free_id(core_, *channel, *queue, *item.message, is_late);
    if (!item.no_ack) {
        const DeliveryIndex index = channel->gets.skip();
        channel->remote->gets[index] = {&peer, item.index, channel->remote->asked_queue};
        item.index = index;
        if (queue) hold_id(*channel, 0, index, *queue, *item.message, is_late);
    }
    count_job(core_, *channel->session, *item.message);
    channel->remote->asked = nullptr;
    item.session = channel->session->id;
    item.channel = channel->id;
    core_.effects(channel->session->lane).push_back(std::move(item));
    sessions_.resume(*channel);
    return {};
}

Result<void> RemoteAnswers::handle(RemoteNode& peer, ShardGot& item) {
    ChannelState* const channel = client_of(peer, item.got.session, item.got.channel);
    if (channel && channel->remote->asked == &peer)
        channel->remote->pending_acks.unacked[{0, channel->gets.next_index()}] = {
            channel->remote->asked_queue, item.seq};
    return handle(peer, item.got);
}

Result<void> RemoteAnswers::handle(RemoteNode& peer, NotLeader& item) {
    ChannelState* const channel = client_of(peer, item.session, item.channel);
    if (!channel || channel->remote->asked != &peer) return {};
    RemoteChannel& remote = *channel->remote;
    if (!remote.again) return fail_asked(*channel), Result<void>();
    if (const auto* const consume = std::get_if<Consume>(&*remote.again))
        remote.consumers[consume->slot] = {};
    ask_next_leader(*channel);
    return {};
}

void RemoteAnswers::ask_next_leader(ChannelState& channel) {
    channel.remote->asked = nullptr;
    leader_wait_.wait(channel, *std::exchange(channel.remote->again, std::nullopt));
    leader_wait_.wake_soon();
}

Result<void> RemoteAnswers::handle(RemoteNode& peer, Reply& item) {
    // The client has had its reply from this node.
    if (std::holds_alternative<amqp::BasicQosOk>(*item.method)) return {};
    ChannelState* const channel = client_of(peer, item.session, item.channel);
    if (!channel || channel->remote->asked != &peer) return {};
    answer_asked(*channel, std::move(item.method));
    return {};
}

void RemoteAnswers::answer_asked(ChannelState& channel, std::unique_ptr<amqp::Method> method) {
    SessionState& session = *channel.session;
    channel.remote->asked = nullptr;
    if (!channel.remote->silent)
        core_.effects(session.lane).push_back(Reply{session.id, channel.id, std::move(method)});
    sessions_.resume(channel);
}

Result<void> RemoteAnswers::handle(RemoteNode& peer, ChannelFailed& item) {
    Shadow* const stub = find_stub(peer, item.session);
    const auto found =
        stub ? stub->channels.find(item.channel) : std::map<ChannelId, ShadowChannel>::iterator();
    if (!stub || found == stub->channels.end() || found->second.closing) return {};
    ChannelState* const channel = sessions_.find_channel(found->second.key);
    stub->channels.erase(found);
    if (!channel) return {};
    std::erase_if(channel->remote->places, [&](const auto& place) { return place.peer == &peer; });
    if (!channel->session->closing) sessions_.fail(*channel, std::move(*item.error));
    return {};
}

Result<void> RemoteAnswers::handle(RemoteNode& peer, SessionFailed& item) {
    Shadow* const stub = find_stub(peer, item.session);
    if (!stub) return {};
    if (item.error->code == ReplyCode::connection_forced) ack_barriers_.on_stub_lost(peer, *stub);
    if (stub->closing) return {};
    SessionState* const session = sessions_.find(stub->lane, stub->client);
    // connection_forced means that the node is stopping. Any other error is the client's fault.
    if (session && !session->closing && item.error->code != ReplyCode::connection_forced) {
        if (session->leaving_since)
            sessions_.deny_close({stub->lane, stub->client, {}}, kCommandsDropped);
        session->closing = true;
        core_.effects(session->lane).push_back(SessionFailed{session->id, std::move(item.error)});
        return {};
    }
    abandon(peer, *stub);
    return {};
}

Result<void> RemoteAnswers::handle(RemoteNode& peer, ChannelClosed& item) {
    Shadow* const stub = find_stub(peer, item.session);
    if (!stub) return {};
    const auto found = stub->channels.find(item.channel);
    if (found == stub->channels.end()) return {};
    const RemoteWaitPtr wait = std::move(found->second.wait);
    stub->channels.erase(found);
    if (wait) confirms_.answered(wait, false);
    return {};
}

Result<void> RemoteAnswers::handle(RemoteNode& peer, SessionClosed& item) {
    Shadow* const stub = find_stub(peer, item.session);
    if (!stub) return {};
    const std::unique_ptr<Shadow> gone = std::move(peer.shadows[item.session.slot]);
    peer.free_shadows.push_back(item.session.slot);
    lose_stub(peer, *gone);
    return {};
}

/// Detaches the consumer until its queue has a new leader. Returns false if the queue is deleted or
/// not replicated, or if `cancelled_by` still leads it.
bool RemoteAnswers::detach_consumer(
    const ChannelKey& key, ConsumerSlot slot, const RemoteNode* cancelled_by) {
    RemoteConsumer& consumer = *sessions_.find_channel(key)->remote->consumer(slot);
    const QueueEntry* const queue =
        consumer.again ? core_.topology.find_entry(consumer.queue) : nullptr;
    if (!queue || !queue->replicated) return false;
    if (cancelled_by && queue->server == cancelled_by->id) return false;
    consumer.peer = nullptr;
    consumer_failover_.add(key, slot);
    return true;
}

void RemoteAnswers::abandon_former_leader(RemoteNode& before) {
    const auto is_led_there = [&](cluster::NodeId home) {
        const auto place = core_.topology.shards().find(home);
        return place == core_.topology.shards().end() || place->second.server == before.id;
    };
    // Channels resume during the loop, and may add session stubs.
    for (std::size_t slot = 0; slot < before.shadows.size(); ++slot) {
        Shadow* const stub = before.shadows[slot].get();
        if (stub && std::ranges::none_of(stub->homes, is_led_there)) abandon(before, *stub);
    }
}

void RemoteAnswers::abandon(RemoteNode& peer, Shadow& stub) {
    if (!std::exchange(stub.closing, true)) tell(peer, CloseSession{stub.id, {}});
    lose_stub(peer, stub);
}

void RemoteAnswers::detach_consumers(cluster::NodeId shard, const RemoteNode& before) {
    for (const auto& place : before.shadows) {
        if (!place) continue;
        for (const auto& [id, there] : place->channels) {
            const ChannelState* const channel = sessions_.find_channel(there.key);
            if (!channel) continue;
            const RemoteChannel& remote = *channel->remote;
            for (ConsumerSlot slot = 0; slot < remote.consumers.size(); ++slot) {
                const RemoteConsumer& consumer = remote.consumers[slot];
                const QueueEntry* const queue = core_.topology.find_entry(consumer.queue);
                if (consumer.peer != &before || !queue || queue->home != shard) continue;
                if (!remote.asks_to_consume(&before, slot)) (void)detach_consumer(there.key, slot);
            }
        }
    }
}

Result<void> RemoteAnswers::handle(RemoteNode& peer, ConsumerCancelled& item) {
    const ChannelState* const channel = client_of(peer, item.session, item.channel);
    if (!channel || !is_current_consumer(*channel->remote, peer, item.slot)) return {};
    if (detach_consumer(key_of(*channel), item.slot, &peer)) return {};
    if (!channel->remote->consumer(item.slot)->cancel()) return {};
    item.session = channel->session->id;
    item.channel = channel->id;
    core_.effects(channel->session->lane).push_back(item);
    return {};
}

void RemoteAnswers::lose_stubs(RemoteNode& peer) {
    const auto shadows = std::exchange(peer.shadows, {});
    peer.free_shadows.clear();
    for (const auto& stub : shadows) {
        if (!stub) continue;
        ack_barriers_.on_stub_lost(peer, *stub);
        lose_stub(peer, *stub);
    }
}

void RemoteAnswers::lose_stub(RemoteNode& peer, Shadow& stub) {
    SessionState* const session = sessions_.find(stub.lane, stub.client);
    if (session && session->remote) {
        std::erase_if(
            session->remote->shadows, [&](const auto& one) { return one.second == &stub; });
    }
    for (auto& [id, channel] : std::exchange(stub.channels, {})) {
        lose_place(peer, channel.key);
        if (channel.wait) confirms_.answered(channel.wait, false);
    }
    if (const RemoteWaitPtr wait = std::exchange(stub.wait, nullptr))
        confirms_.answered(wait, false);
}

/// Cancels consumers as RabbitMQ does when the node of their queue is down.
void RemoteAnswers::lose_place(RemoteNode& peer, const ChannelKey& key) {
    ChannelState* const channel = sessions_.find_channel(key);
    if (!channel) return;
    RemoteChannel& remote = *channel->remote;
    const auto places =
        std::erase_if(remote.places, [&](const auto& place) { return place.peer == &peer; });
    if (places == 0) return;
    for (auto& [index, got] : remote.gets)
        if (got.peer == &peer) got.peer = nullptr;
    EffectBatch& out = core_.effects(key.lane);
    for (ConsumerSlot slot = 0; slot < remote.consumers.size(); ++slot) {
        if (remote.consumers[slot].peer != &peer) continue;
        const bool is_asked = remote.asks_to_consume(&peer, slot);
        // This also applies if the node still leads: a stopping node ends its forwarded sessions
        // before the handover.
        if (!is_asked && detach_consumer(key, slot)) continue;
        // The consumer's deliveries may still be acknowledged.
        remote.consumers[slot].peer = nullptr;
        if (remote.consumers[slot].cancel() && !is_asked)
            out.push_back(ConsumerCancelled{key.session, key.channel, slot});
    }
    if (remote.asked != &peer) return;
    if (remote.if_lost) return answer_asked(*channel, std::move(remote.if_lost));
    if (remote.again && !channel->session->closing) return ask_next_leader(*channel);
    fail_asked(*channel);
}

void RemoteAnswers::fail_asked(ChannelState& channel) {
    RemoteChannel& remote = *channel.remote;
    const QueueEntry* const queue = core_.topology.find_entry(remote.asked_queue);
    AmqpError error =
        queue ? peers_.unreachable(*queue) : AmqpError{ReplyCode::not_found, "the queue is gone"};
    error.class_id = remote.asked_class;
    error.method_id = remote.asked_method;
    remote.asked = nullptr;
    if (!channel.session->closing) sessions_.fail(channel, std::move(error));
}

}  // namespace lvt::broker
