#include "broker/core/failover/consumer_takeover.h"

#include "broker/core/context/sessions.h"
#include "broker/core/delivery/attempts.h"
#include "broker/core/methods/acks.h"
#include "broker/core/methods/basic_methods.h"
#include "broker/core/remote/consumer_failover.h"
#include "broker/core/stream/streams.h"
#include "broker/core/topology/topology_errors.h"

#include <algorithm>

namespace lvt::broker {

void ConsumerTakeover::attach(ChannelState& channel, Attach& command) {
    if (command.method && !begin(channel, command)) return;
    Consumer* const consumer = channel.consumer(command.slot);
    Queue* const queue = consumer ? consumer->queue : nullptr;
    if (!queue) return;
    if (queue->stream) return Streams::restore_unacked(*consumer, *command.claims, core_.elapsed());
    const bool all_read = queue_limits_.reserve(*queue, command.claims->messages);
    const bool waits = core_.now.monotonic < queue->claims_until;
    if (!all_read && waits) return sessions_.wait_for_queue(channel, *queue, std::move(command));
    restore_unacked(channel, *consumer, *command.claims);
    settle_again(channel, command);
    release(*queue, command.claims->messages);
    core_.list_to_run(*queue);
}

void ConsumerTakeover::reserve_ahead(const ChannelState& channel, const Attach& command) {
    const QueueEntry* const entry =
        command.method ? channel.session->vhost->find_queue(command.method->queue) : nullptr;
    if (entry && entry->here) (void)queue_limits_.reserve(*entry->here, command.claims->messages);
}

bool ConsumerTakeover::begin(ChannelState& channel, Attach& command) {
    basic_.free_slot(channel, command.slot);
    const std::unique_ptr<amqp::BasicConsume> method = std::move(command.method);
    const QueueEntry* const entry = channel.session->vhost->find_queue(method->queue);
    if (!entry || !entry->here) {
        // The queue is deleted, or has yet another leader. The client's node knows which.
        if (entry && channel.remote && !sessions_.is_forwarded(*channel.session))
            consumer_failover_.add(key_of(channel), command.slot);
        else
            core_.effects(channel.session->lane)
                .push_back(ConsumerCancelled{channel.session->id, channel.id, command.slot});
        return false;
    }
    Consume consume{
        command.session,
        command.channel,
        command.slot,
        std::make_unique<amqp::BasicConsume>(std::move(*method))};
    const Done done = basic_.consume(channel, consume, &command.claims->stream);
    if (done.has_error()) {
        sessions_.fail(channel, caused_by<amqp::BasicConsume>(done.error()));
        return false;
    }
    Consumer& consumer = *channel.consumer(command.slot);
    consumer.unacked.begin_at(command.claims->next);
    // The single active consumer is the one that has worked on the queue.
    if (command.claims->next > 0) consumer.queue->consumers.prefer(consumer);
    return true;
}

void ConsumerTakeover::restore_unacked(
    ChannelState& channel, Consumer& consumer, const ClaimList& claims) {
    Queue& queue = *consumer.queue;
    UnackedList& list = consumer.unacked;
    // If the consumer got newer messages while the claimed ones were read, those are requeued.
    if (!queue.claimed || list.next_index() != claims.next) return;
    for (const ClaimedMessage& one : claims.messages) {
        std::optional<QueuedMessage> entry = queue.claimed->take(one.seq);
        if (!entry) continue;
        consumer.prefetch.take(1);
        consumer.channel_credit->take(1);
        count_claimed_delivery(queue, *entry);
        list.begin_at(one.index);
        list.push({std::move(*entry), queue.uid, 0, channel.next_ordinal++, core_.elapsed(), true});
    }
    list.begin_at(claims.next);
}

void ConsumerTakeover::release(Queue& queue, const std::vector<ClaimedMessage>& messages) {
    if (!queue.claimed) return;
    std::vector<QueuedMessage> back;
    for (const ClaimedMessage& one : messages) {
        queue.claimed->forget(one.seq);
        std::optional<QueuedMessage> entry = queue.claimed->take(one.seq);
        if (!entry) continue;
        queue.uncount_unacked(*entry->message);
        back.push_back(std::move(*entry));
    }
    if (!back.empty()) queue.order.requeue(std::move(back));
    if (queue.claimed->empty()) queue.claimed.reset();
}

/// Repeats the client's rejects, which the previous leader may not have committed.
void ConsumerTakeover::settle_again(ChannelState& channel, const Attach& command) {
    for (const ClaimedMessage& one : command.claims->messages) {
        if (one.state == ClaimState::discarded)
            acks_.settle(
                channel,
                {channel.session->id, channel.id, command.slot, Outcome::discard, one.index, 1});
    }
}

}  // namespace lvt::broker
