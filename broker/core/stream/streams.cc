#include "broker/core/stream/streams.h"

#include "broker/core/context/flow_control.h"
#include "broker/core/context/message_counts.h"
#include "broker/core/stream/retention.h"
#include "broker/core/stream/stream_arguments.h"
#include "broker/core/topology/argument_rules.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {

using amqp::AmqpError;
using amqp::ReplyCode;
using storage::Seq;

namespace {

/// A stream keeps at most this many stored bytes in memory for consumers that lag. All streams
/// together keep at most half of what queues may.
constexpr std::uint64_t kLaggingBytesMax = 4 * 1024 * 1024;

amqp::AmqpResult<void> check_stream_consumer(
    const ChannelState& channel, const QueueEntry& queue, const amqp::BasicConsume& method) {
    const Bytes name = fmt::format("queue '{}' in vhost '{}'", queue.name, queue.vhost->name());
    if (channel.prefetch == 0) {
        return AmqpError{
            ReplyCode::precondition_failed,
            "consumer prefetch count is not set for stream " + name};
    }
    if (method.no_ack) {
        return AmqpError{
            ReplyCode::not_implemented,
            "automatic acknowledgement not supported by stream " + name};
    }
    if (channel.credit.limit != 0)
        return AmqpError{ReplyCode::not_implemented, name + " does not support global qos"};
    return {};
}

/// The entry has no message and no queue, so whatever requeues it only returns its credit.
DeliveryIndex add_stream_unacked(Consumer& consumer, Seq seq, Milliseconds now) {
    return consumer.unacked.push({{seq, {}}, {}, 0, consumer.channel->next_ordinal++, now});
}

}  // namespace

bool has_messages_to_deliver(const Queue& stream) {
    return !stream.paused && std::ranges::any_of(stream.consumers.all(), [&](const Consumer* one) {
        return one->state == ConsumerState::active && one->cursor->lag(*stream.stream) > 0;
    });
}

amqp::AmqpResult<std::shared_ptr<StreamCursor>> Streams::open(
    const ChannelState& channel, const Queue& queue, const amqp::BasicConsume& method,
    const StreamPlace* resumed) const {
    // A basic.qos since the consumer's start must not end it at a failover.
    if (!resumed) {
        LVT_TRY(check_stream_consumer(channel, queue.entry, method));
    }
    auto cursor = make_cursor(queue, method, core_.wall_ms());
    if (cursor.has_value() && resumed && resumed->next != 0) {
        (*cursor)->place = *resumed;
        (*cursor)->start = 0;
    }
    return cursor;
}

void Streams::restore_unacked(Consumer& consumer, const ClaimList& claims, Milliseconds now) {
    for (const ClaimedMessage& one : claims.messages) {
        if (one.state != ClaimState::held) continue;
        consumer.prefetch.take(1);
        consumer.channel_credit->take(1);
        consumer.unacked.begin_at(one.index);
        add_stream_unacked(consumer, one.seq, now);
    }
    consumer.unacked.begin_at(claims.next);
}

void Streams::run(Queue& queue) {
    const bool lacks_time = queue.entry.settings.max_age_ms && core_.clock.is_held();
    if (!queue.paused && !lacks_time) {
        queue.consumers.visit_active([&](Consumer& consumer) {
            deliver(queue, consumer);
            return !core_.work.is_over();
        });
    }
    if (core_.work.is_over()) core_.list_to_run(queue);
    StreamCursor* reads = nullptr;
    Seq needed = queue.stream->end();
    for (const Consumer* const consumer : queue.consumers.all()) {
        StreamCursor& cursor = *consumer->cursor;
        if (StreamReader::needs_read(cursor) && (!reads || cursor.last_read < reads->last_read))
            reads = &cursor;
        // A reader that catches up from the store must find the newest messages in memory.
        needed = std::min(needed, cursor.place.next);
        remember(queue, *consumer);
        watch_acks(queue, *consumer);
    }
    if (reads && !queue.reading) reader_.read(queue, *reads);
    if (const auto next = apply_retention(core_, queue)) queue_limits_.arm(queue, *next);
    if (core_.commits.keeps(queue)) free_memory(queue, needed);
}

[[gnu::flatten]] void Streams::deliver(Queue& queue, Consumer& consumer) {
    ChannelState& channel = *consumer.channel;
    SessionState& session = *channel.session;
    StreamCursor& cursor = *consumer.cursor;
    while (queue.consumers.has_credit(consumer)) {
        QueuedMessage* const entry = reader_.find_next(queue, cursor);
        if (!entry) return;
        const DeliveryIndex index = add_stream_unacked(consumer, entry->seq, core_.elapsed());
        MessagePtr message = reader_.take(queue, cursor, *entry);
        ConsumerRound::charge(consumer, *message);
        count_consumed(queue, channel, false, false);
        count_job(core_, session, *message);
        const MessagePtr traced = core_.any_traced ? message : MessagePtr();
        core_.effects(session.lane)
            .emplace_back(
                Deliver{
                    session.id,
                    channel.id,
                    false,
                    false,
                    consumer.slot,
                    index,
                    std::move(message)});
        if (traced) listener_.on_delivered(channel, queue, *traced, false);
    }
}

void Streams::settle(Consumer& consumer, const Settle& command) {
    ChannelState& channel = *consumer.channel;
    std::uint64_t count = 0;
    consumer.unacked.take_range(command.first, command.first + command.count, [&](Unacked&& one) {
        ++count;
        if (command.outcome == Outcome::requeue) consumer.cursor->place.hold(one.entry.seq);
    });
    // A consumer that is cancelled still moves its offset with its last acks.
    if (Queue* const queue = core_.topology.find_queue(consumer.cursor->queue)) {
        if (command.outcome == Outcome::ack) count_acked(*queue, channel, count);
        if (remember(*queue, consumer)) channel.last_ticket = core_.commits.ticket();
    }
    consumers_.release(consumer.prefetch, count);
    consumers_.release(channel.credit, count);
    consumers_.release(core_.all_unacked, 0);
}

bool Streams::remember(Queue& queue, const Consumer& consumer) {
    StreamCursor& cursor = *consumer.cursor;
    if (cursor.name.empty() || cursor.place.from_ms != 0) return false;
    const Unacked* const oldest = consumer.unacked.oldest();
    Seq seq = oldest ? oldest->entry.seq : std::max(cursor.place.next, cursor.start);
    if (cursor.place.held != 0) seq = std::min(seq, cursor.place.held);
    // Only a consumer that moves writes, so an idle one leaves a reset of its name alone.
    return std::exchange(cursor.remembered, seq) != seq && set_offset(queue, cursor.name, seq - 1);
}

bool Streams::set_offset(Queue& queue, ByteView name, std::optional<std::uint64_t> offset) {
    if (!queue.stream->set_offset(name, offset)) return false;
    if (core_.commits.keeps(queue))
        core_.commits.add_dirty(queue, core_.now.monotonic + core_.options.state_interval);
    return true;
}

void Streams::watch_acks(Queue& queue, const Consumer& consumer) {
    const Unacked* const oldest = consumer.unacked.oldest();
    const std::optional<Milliseconds> timeout =
        consumer.own_timeout ? consumer.own_timeout : queue_limits_.ack_timeout(queue);
    if (oldest && timeout && !consumer.unacked.is_overdue)
        queue_limits_.arm_elapsed(queue, oldest->handed_out_at + *timeout);
}

void Streams::free_memory(Queue& queue, Seq needed) {
    // From this request on, the store indexes commits as it writes them.
    if (!std::exchange(follows_journal_, true))
        core_.output.store.emplace_back(FollowJournalRequest{});
    StreamLog& log = *queue.stream;
    const Seq stored_end = queue.record.next_seq();
    log.kept.clear();
    const std::uint64_t budget = core_.options.resident_bytes_max / 2;
    const std::uint64_t left = budget - std::min(budget, core_.stream_bytes);
    log.evict_below(std::min(needed, stored_end));
    log.evict_below(stored_end, std::min(left, kLaggingBytesMax));
    log.kept.add(core_.stream_bytes, log.resident_bytes());
    // A shard's entries reach the record a little after they are committed, and nothing reports it.
    if (queue.entry.replicated && stored_end < queue.committed_end())
        queue_limits_.arm(queue, core_.now.monotonic + core_.options.state_interval);
}

}  // namespace lvt::broker
