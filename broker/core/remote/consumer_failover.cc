#include "broker/core/remote/consumer_failover.h"

#include "broker/core/context/sessions.h"
#include "broker/core/delivery/consumers.h"
#include "broker/core/delivery/queue_limits.h"
#include "broker/core/remote/remote_queues.h"

#include <algorithm>
#include <map>

namespace lvt::broker {

namespace {

/// A new leader causes a try at once. The timer covers deleted queues and failed tries.
constexpr Milliseconds kMoveRetry{250};

/// Returns true if the client has left or closed the channel, but that close has to wait.
bool discards_deliveries(const ChannelState& channel) {
    return channel.session->leaving_since ||
           (!channel.deferred.empty() &&
            std::holds_alternative<CloseChannel>(channel.deferred.back()));
}

}  // namespace

void ConsumerFailover::add(const ChannelKey& channel, ConsumerSlot slot) {
    if (moving_.empty()) next_try_ = core_.now.monotonic + kMoveRetry;
    moving_.push_back({channel, slot});
}

bool ConsumerFailover::is_moving(storage::QueueUid queue) const {
    return std::ranges::any_of(moving_, [&](const Moving& one) {
        const ChannelState* const channel = sessions_.find_channel(one.channel);
        const RemoteConsumer* const consumer =
            channel ? channel->remote->consumer(one.slot) : nullptr;
        return consumer && consumer->again && consumer->queue == queue;
    });
}

void ConsumerFailover::attach_pending() {
    next_try_ = core_.now.monotonic + kMoveRetry;
    // A consumer that attaches may lose its leader at once, and be added to the list again.
    std::vector<Moving> all = std::exchange(moving_, {});
    // A client may have cancelled a waiting consumer and started another in the same slot. Only the
    // slot's last entry counts.
    std::map<std::pair<std::uint64_t, ConsumerSlot>, std::size_t> entries;
    for (const Moving& one : all) ++entries[{one.channel.incarnation, one.slot}];
    std::erase_if(all, [&](const Moving& one) {
        return --entries[{one.channel.incarnation, one.slot}] > 0 || move(one);
    });
    std::ranges::move(all, std::back_inserter(moving_));
}

std::optional<Milliseconds> ConsumerFailover::next_deadline() const {
    if (moving_.empty()) return std::nullopt;
    return next_try_;
}

bool ConsumerFailover::move(const Moving& one) {
    ChannelState* const channel = sessions_.find_channel(one.channel);
    RemoteConsumer* const consumer =
        channel && !channel->session->closing ? channel->remote->consumer(one.slot) : nullptr;
    // The client has cancelled the consumer or has disconnected.
    if (!consumer || consumer->peer || !consumer->again) return true;
    const QueueEntry* const queue = core_.topology.find_entry(consumer->queue);
    if (queue && !(consumer->no_ack && discards_deliveries(*channel)))
        return consume_again(*channel, *queue, one.slot);
    consumer->cancel();
    core_.effects(one.channel.lane)
        .push_back(ConsumerCancelled{one.channel.session, one.channel.channel, one.slot});
    return true;
}

bool ConsumerFailover::consume_again(
    ChannelState& channel, const QueueEntry& queue, ConsumerSlot slot) {
    RemoteConsumer& consumer = *channel.remote->consumer(slot);
    auto method = std::make_unique<amqp::BasicConsume>(*consumer.again);
    method->queue = queue.name;
    method->no_wait = true;
    ClaimList claims{consumer.next, {}};
    if (consumer.hand) claims.messages = consumer.hand->claims();
    claims.stream = consumer.stream.value_or(StreamPlace());
    Attach command{channel.session->id, channel.id, slot, std::move(method), std::move(claims)};
    if (queue.here) {
        for (const ClaimedMessage& one : command.claims->messages) {
            if (one.state == ClaimState::held && !queue.is_stream)
                channel.remote->pending_acks.unacked[{slot, one.index}] = {queue.uid, one.seq};
        }
        (void)queue_limits_.reserve(*queue.here, command.claims->messages);
        // The attach must precede the acks that the client sent while its channel was waiting.
        channel.deferred.push_front(std::move(command));
        // An alarm may outlast the reservation. The blocked publish parks the channel again.
        if (channel.parked == ParkReason::alarm || channel.parked == ParkReason::order)
            sessions_.resume(channel);
        else
            sessions_.run_deferred(channel);
        return true;
    }
    const RemoteChannel::Place* const place = remote_.reach(channel, queue);
    if (!place) return false;
    consumer.peer = place->peer;
    command.session = place->shadow->id;
    command.channel = place->channel;
    // The new leader continues this node's delivery indexes.
    if (queue.is_stream)
        tell(*place->peer, StreamAttach{std::move(command)});
    else
        tell(*place->peer, command);
    return true;
}

void ConsumerFailover::detach_local_consumer(Consumer& consumer) {
    ChannelState& channel = *consumer.channel;
    const ConsumerSlot slot = consumer.slot;
    std::vector<RemoteConsumer>& consumers = remote_of(channel).consumers;
    if (consumers.size() <= slot) consumers.resize(slot + 1);
    RemoteConsumer& there = consumers[slot] = {};
    there.no_ack = consumer.no_ack;
    there.again = std::make_unique<amqp::BasicConsume>();
    there.again->consumer_tag = consumer.tag;
    there.again->no_ack = consumer.no_ack;
    there.again->exclusive = consumer.exclusive;
    there.again->arguments = consumer.arguments;
    there.queue = there.source = consumer.queue->uid;
    there.next = consumer.unacked.next_index();
    there.hand = std::make_unique<RemoteUnacked>();
    consumer.unacked.for_each([&](const Unacked& one) {
        if (consumer.cursor || one.entry.message->persistent())
            there.hand->add(one.index, one.entry.seq);
    });
    if (consumer.cursor) there.stream = consumer.cursor->place;
    consumers_.forget_unacked(consumer);
    (void)consumers_.remove(consumer);
    channel.consumers[slot].reset();
    add(key_of(channel), slot);
}

}  // namespace lvt::broker
