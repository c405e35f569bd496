// Channel: consumers, deliveries and what becomes of them.
#include "broker/amqp/channel.h"
#include "protocol/amqp/frame.h"
#include "protocol/base/assert.h"

#include <fmt/format.h>

#include <utility>

namespace lvt::broker {
namespace {

using amqp::AmqpError;
using amqp::AmqpResult;
using amqp::ReplyCode;

}  // namespace

// Consumers.

AmqpResult<void> Channel::consume(amqp::BasicConsume&& method) {
    if (const auto limit = session_.options.consumers_per_channel_max;
        limit && slot_by_tag_.size() >= *limit) {
        return AmqpError{
            ReplyCode::not_allowed,
            fmt::format("reached maximum ({}) of consumers per channel", *limit),
            amqp::BasicConsume::kClassId,
            amqp::BasicConsume::kMethodId};
    }
    if (method.consumer_tag.empty()) {
        method.consumer_tag = "amq.ctag-" + session_.random.name();
    } else if (slot_by_tag_.contains(method.consumer_tag)) {
        return AmqpError{
            ReplyCode::not_allowed,
            fmt::format("attempt to reuse consumer tag '{}'", method.consumer_tag),
            amqp::BasicConsume::kClassId,
            amqp::BasicConsume::kMethodId};
    }
    const ConsumerSlot slot = free_slot();
    auto consumer = std::make_unique<LaneConsumer>();
    consumer->no_ack = method.no_ack;
    consumer->windowed = prefetch_ != 0;
    consumer->tag = method.consumer_tag;
    consumer->encoder = DeliveryEncoder(number_, method.consumer_tag);
    consumers_[slot] = std::move(consumer);
    slot_by_tag_.emplace(method.consumer_tag, slot);
    session_.core.consume(id(), slot, std::move(method));
    return {};
}

ConsumerSlot Channel::free_slot() {
    if (!free_slots_.empty()) {
        const ConsumerSlot slot = free_slots_.back();
        free_slots_.pop_back();
        return slot;
    }
    if (consumers_.empty()) consumers_.emplace_back();
    consumers_.emplace_back();
    return static_cast<ConsumerSlot>(consumers_.size() - 1);
}

/// The core is always asked for an answer: with it, the last delivery of the slot has come and the slot may be used again.
void Channel::cancel(amqp::BasicCancel&& method) {
    Cancel command;
    command.session = session_.core.id();
    command.channel = id();
    const auto found = slot_by_tag_.find(method.consumer_tag);
    if (found != slot_by_tag_.end()) {
        const ConsumerSlot slot = found->second;
        LaneConsumer& cancelled = *consumer(slot);
        cancelled.state = LaneConsumer::State::cancelling;
        command.slot = slot;
        command.encoded = cancelled.encoded;
        slot_by_tag_.erase(found);
        // What a no-ack consumer was handed is not the core's any more and cannot be taken back; a window that the client chose
        // is not much.
        cancelled.keeps = command.keep =
            cancelled.no_ack || cancelled.windowed || channel_prefetch_ != 0;
        if (!cancelled.keeps) session_.core.pending().drop_slot(id(), slot);
    }
    pending_cancels_.push_back({command.slot, method.no_wait});
    *command.consumer_tag = std::move(method.consumer_tag);
    session_.core.submit(std::move(command));
}

void Channel::cancel_by_broker(const Bytes& tag) {
    if (!slot_by_tag_.contains(tag)) return;
    cancel({tag, true});
    pending_cancels_.back().by_broker = true;
}

void Channel::send_cancel(const Bytes& tag) {
    if (session_.capabilities.consumer_cancel_notify)
        session_.send(number_, amqp::BasicCancel{tag, true});
}

bool Channel::finish_cancel() {
    ASSERT(!pending_cancels_.empty());
    const PendingCancel done = pending_cancels_.front();
    pending_cancels_.erase(pending_cancels_.begin());
    if (done.slot != 0) {
        for (const Deliver& delivery : session_.core.pending().take_slot(id(), done.slot))
            if (wants(delivery)) encode(delivery);
        consumer(done.slot)->state = LaneConsumer::State::cancelled;
        if (done.by_broker) send_cancel(consumer(done.slot)->tag);
        release_if_done(done.slot);
    }
    return !done.silent;
}

void Channel::on_reply(const amqp::Method& method) {
    if (std::holds_alternative<amqp::BasicCancelOk>(method) && !finish_cancel()) return;
    session_.send(number_, method);
}

void Channel::on_consumer_cancelled(ConsumerSlot slot) {
    LaneConsumer* const cancelled = consumer(slot);
    // Where the client's own cancel is under way, its answer settles the matter.
    if (!cancelled || cancelled->state != LaneConsumer::State::active) return;
    cancelled->state = LaneConsumer::State::cancelled;
    session_.core.pending().drop_slot(id(), slot);
    slot_by_tag_.erase(cancelled->tag);
    send_cancel(cancelled->tag);
    release_if_done(slot);
}

void Channel::release_if_done(ConsumerSlot slot) {
    LaneConsumer& done = *consumer(slot);
    if (done.state != LaneConsumer::State::cancelled || done.settled != done.encoded) return;
    consumers_[slot].reset();
    free_slots_.push_back(slot);
}

// Deliveries.

bool Channel::wants(const Deliver& delivery) const {
    const LaneConsumer* const to = consumer(delivery.slot);
    if (!to || state_ != State::open) return false;
    return to->state == LaneConsumer::State::active ||
           (to->state == LaneConsumer::State::cancelling && to->keeps);
}

void Channel::encode(const Deliver& delivery) {
    LaneConsumer& to = *consumer(delivery.slot);
    const std::uint64_t tag = ++last_tag_;
    to.encoder.encode(
        session_.output, delivery.message, tag, delivery.redelivered, session_.frame_max);
    if (delivery.no_ack) {
        if (delivery.index == kReplyIndex &&
            !session_.options.compatibility.replies_use_up_delivery_tags)
            --last_tag_;
        return;
    }
    ASSERT(delivery.index == to.encoded);
    ++to.encoded;
    tags_.push(tag, delivery.slot, delivery.index);
    if (session_.capabilities.wants_more_to_read) [[unlikely]] {
        session_.output.append(amqp::kHeartbeatFrame);
        session_.wake_ups_begin = true;
    }
}

bool Channel::skip(const Deliver& delivery) {
    if (delivery.no_ack) return true;
    LaneConsumer& to = *consumer(delivery.slot);
    if (delivery.index != to.encoded) return false;
    ++to.encoded;
    ++to.settled;
    return true;
}

void Channel::on_got_message(const GotMessage& got) {
    // After a close what is still on its way is taken back.
    if (state_ != State::open) return;
    amqp::BasicGetOk method;
    method.delivery_tag = ++last_tag_;
    method.redelivered = got.redelivered;
    method.exchange = Bytes(got.message->exchange());
    method.routing_key = Bytes(got.message->routing_key());
    method.message_count = got.message_count;
    encode_with_content(
        session_.output, number_, std::move(method), got.message, session_.frame_max);
    if (got.no_ack) return;
    ASSERT(got.index == got_);
    ++got_;
    tags_.push(last_tag_, 0, got.index);
}

// Settling.

bool Channel::settle(std::uint64_t delivery_tag, bool multiple, Outcome outcome, ReturnedBy by) {
    session_.wake_ups_begin = session_.capabilities.wants_more_to_read;
    if (transactional_) tags_.list(delivery_tag, multiple, uncommitted_);
    const auto emit = [&](const DeliveryRun& run) { emit_settle(run, outcome, by); };
    return multiple ? tags_.settle_through(delivery_tag, emit)
                    : tags_.settle_one(delivery_tag, emit);
}

void Channel::emit_settle(const DeliveryRun& run, Outcome outcome, ReturnedBy by) {
    session_.core.settle(id(), run, outcome, by);
    // In a transaction the core settles at the commit, and the client may take it back until then.
    if (transactional_) return;
    count_settled(run.slot, run.count);
}

void Channel::count_settled(ConsumerSlot slot, std::uint64_t count) {
    if (slot == 0) return;
    consumer(slot)->settled += count;
    release_if_done(slot);
}

void Channel::commit_tags() {
    for (const TagMap::Entry& entry : std::exchange(uncommitted_, {})) count_settled(entry.slot, 1);
}

void Channel::restore_tags() {
    for (const TagMap::Entry& entry : std::exchange(uncommitted_, {})) tags_.restore(entry);
}

void Channel::recover(bool no_wait) {
    Recover command{session_.core.id(), id(), no_wait, {}};
    append_progress(command.progress);
    session_.core.submit(std::move(command));
    tags_.clear();
    for (const auto& consumer : consumers_)
        if (consumer) consumer->settled = consumer->encoded;
    // What a transaction settles stays where it is.
    for (const TagMap::Entry& entry : uncommitted_)
        if (entry.slot != 0) --consumers_[entry.slot]->settled;
    for (ConsumerSlot slot = 1; slot < consumers_.size(); ++slot)
        if (consumers_[slot]) release_if_done(slot);
}

}  // namespace lvt::broker
