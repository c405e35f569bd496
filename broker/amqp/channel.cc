#include "broker/amqp/channel.h"

#include "broker/core/api/direct_login.h"
#include "broker/core/message/publish_check.h"
#include "protocol/amqp/frame.h"
#include "protocol/amqp/method_frame.h"
#include "protocol/amqp/postpone.h"
#include "protocol/base/assert.h"
#include "protocol/base/utf8.h"

#include <fmt/format.h>

#include <algorithm>
#include <type_traits>
#include <utility>

namespace lvt::broker {
namespace {

using amqp::AmqpError;
using amqp::AmqpResult;
using amqp::ReplyCode;

/// The methods of a client that only the core can carry out.
template <class M>
inline constexpr bool kForCore =
    std::is_same_v<M, amqp::AccessRequest> || std::is_same_v<M, amqp::ChannelFlow> ||
    std::is_same_v<M, amqp::ExchangeDeclare> || std::is_same_v<M, amqp::ExchangeDelete> ||
    std::is_same_v<M, amqp::ExchangeBind> || std::is_same_v<M, amqp::ExchangeUnbind> ||
    std::is_same_v<M, amqp::QueueDeclare> || std::is_same_v<M, amqp::QueueBind> ||
    std::is_same_v<M, amqp::QueuePurge> || std::is_same_v<M, amqp::QueueDelete> ||
    std::is_same_v<M, amqp::QueueUnbind> || std::is_same_v<M, amqp::BasicQos> ||
    std::is_same_v<M, amqp::BasicGet> || std::is_same_v<M, amqp::TxSelect> ||
    std::is_same_v<M, amqp::TxCommit> || std::is_same_v<M, amqp::TxRollback> ||
    std::is_same_v<M, amqp::ConfirmSelect>;

template <class M>
AmqpError error_of(ReplyCode code, Bytes text) {
    return AmqpError{code, std::move(text), M::kClassId, M::kMethodId};
}

template <class M>
AmqpError unknown_tag(std::uint64_t delivery_tag) {
    return error_of<M>(
        ReplyCode::precondition_failed, fmt::format("unknown delivery tag {}", delivery_tag));
}

/// RabbitMQ wants UTF-8 everywhere but in basic.publish.
template <class M>
bool well_formed_texts(M& method) {
    bool good = true;
    if constexpr (!std::is_same_v<M, amqp::BasicPublish>) {
        method.for_each_field([&](const char*, const auto& field) {
            if constexpr (std::is_same_v<std::decay_t<decltype(field)>, Bytes>)
                good = good && is_utf8(field);
        });
    }
    return good;
}

template <class M>
constexpr std::uint32_t ids() {
    return std::uint32_t{M::kClassId} << 16 | M::kMethodId;
}

}  // namespace

// Opening and closing.

bool Channel::is_link_source() const { return session_.is_direct && number_ == kLinkChannel; }

void Channel::open() {
    ASSERT(openable());
    // It is new, or was reset when it ended.
    close_ok_owed_ = std::exchange(crossed_, false);
    state_ = State::open;
    session_.core.open_channel(id(), true, false, is_link_source());
    if (!session_.core.limits_channels()) session_.send(number_, amqp::ChannelOpenOk{});
}

void Channel::reset() {
    crossed_ = failed_meanwhile_ = confirming_ = transactional_ = false;
    assembler_ = {};
    builder_ = {};
    session_.bodies.remove(std::exchange(partial_bytes_, 0));
    refusal_.reset();
    last_seqno_ = last_tag_ = 0;
    prefetch_ = channel_prefetch_ = 0;
    confirms_ = {};
    tags_.clear();
    uncommitted_.clear();
    got_ = 0;
    consumers_.clear();
    free_slots_.clear();
    slot_by_tag_.clear();
    pending_cancels_.clear();
}

void Channel::close_in_core() {
    std::vector<SlotProgress> progress;
    append_progress(progress);
    if (is_link_source())
        for (SlotProgress& slot : progress) slot.encoded = 0;
    session_.core.close_channel(id(), std::move(progress));
}

void Channel::close_by_client() {
    close_in_core();
    state_ = State::closing_by_client;
}

void Channel::fail(const AmqpError& error, bool core_knows) {
    // The core may have failed it on its own while a close was under way: the client has been told already, or is told now.
    if (state_ == State::closed || state_ == State::closing_by_broker || failed_meanwhile_) return;
    flush_confirms();
    amqp::ChannelClose close;
    close.reply_code = static_cast<std::uint16_t>(error.code);
    close.reply_text = error.reply_text();
    close.class_id = error.class_id;
    close.method_id = error.method_id;
    session_.send(number_, close);
    if (state_ == State::closing_by_client) {
        failed_meanwhile_ = true;
        return;
    }
    if (!core_knows) {
        session_.report_error(id(), error);
        close_in_core();
    }
    reset();
    state_ = State::closing_by_broker;
}

void Channel::on_closed_in_core() {
    if (state_ != State::closing_by_client || session_.core.unanswered_closes(id()) > 0) return;
    const bool failed_meanwhile = failed_meanwhile_;
    flush_confirms();
    reset();
    send_close_ok();
    // The client owes an answer to our channel.close then, but may use the number at once.
    state_ = failed_meanwhile ? State::closing_by_broker : State::closed;
    crossed_ = failed_meanwhile;
}

void Channel::send_close_ok() { session_.send(number_, amqp::ChannelCloseOk{}); }

void Channel::on_frame_while_closing(const amqp::Frame& frame) {
    if (frame.type != amqp::FrameType::method) return;
    const auto method = load_big_endian<std::uint32_t>(frame.payload.data());
    if (method == ids<amqp::ChannelCloseOk>()) {
        state_ = State::closed;
        crossed_ = false;
    } else if (method == ids<amqp::ChannelClose>() && !crossed_) {
        crossed_ = true;
        send_close_ok();
    }
}

void Channel::append_progress(std::vector<SlotProgress>& out) const {
    if (got_ > 0) out.push_back({id(), 0, got_});
    for (ConsumerSlot slot = 1; slot < consumers_.size(); ++slot) {
        const LaneConsumer* const one = consumers_[slot].get();
        if (!one || one->no_ack) continue;
        // While a commit is pending, the core may still have the slot's previous consumer. Without
        // an entry, it counts all deliveries of the slot as sent.
        if (transactional_ && one->encoded == 0) continue;
        out.push_back({id(), slot, one->encoded});
    }
}

// Methods.

AmqpResult<void> Channel::on_frame(const amqp::Frame& frame) {
    auto step = assembler_.next(frame);
    if (step.has_error()) return std::move(step).error();
    switch (step->kind) {
        case amqp::AssemblyStep::Kind::method:
            return on_method(std::move(assembler_.method()));
        case amqp::AssemblyStep::Kind::content_header:
            return on_content_header(*step);
        case amqp::AssemblyStep::Kind::body:
            break;
    }
    if (!refusal_ && !step->body.empty()) builder_.append(step->body);
    if (step->complete) return finish_publish();
    if (!refusal_) {
        partial_bytes_ += step->body.size();
        session_.bodies.add(step->body.size());
    }
    return {};
}

AmqpResult<void> Channel::on_method(amqp::Method&& any) {
    return std::visit(
        [&](auto&& method) -> AmqpResult<void> {
            using M = std::decay_t<decltype(method)>;
            if (!well_formed_texts(method))
                return AmqpError{ReplyCode::frame_error, "Malformed UTF-8 in shortstr"};
            if constexpr (std::is_same_v<M, amqp::BasicPublish>) {
                if (method.immediate)
                    return error_of<M>(ReplyCode::not_implemented, "immediate=true");
                // Its content follows; the names are needed then.
                return {};
            } else if constexpr (kForCore<M>) {
                if constexpr (std::is_same_v<M, amqp::QueueBind>)
                    if (method.queue == amqp::kPostponeQueue) return postpone(method);
                // Numbers count from the select on, whatever is pipelined behind it.
                if constexpr (std::is_same_v<M, amqp::ConfirmSelect>) confirming_ = true;
                if constexpr (std::is_same_v<M, amqp::BasicQos>)
                    (method.global ? channel_prefetch_ : prefetch_) = method.prefetch_count;
                if constexpr (std::is_same_v<M, amqp::TxSelect>) transactional_ = true;
                if constexpr (std::is_same_v<M, amqp::TxCommit>) commit_tags();
                if constexpr (std::is_same_v<M, amqp::TxRollback>) restore_tags();
                session_.core.perform(id(), std::move(method));
                return {};
            } else if constexpr (std::is_same_v<M, amqp::BasicConsume>) {
                return consume(std::move(method));
            } else if constexpr (std::is_same_v<M, amqp::BasicCancel>) {
                cancel(std::move(method));
                return {};
            } else if constexpr (std::is_same_v<M, amqp::BasicAck>) {
                return on_ack(method.delivery_tag, method.multiple);
            } else if constexpr (std::is_same_v<M, amqp::BasicNack>) {
                const Outcome outcome = method.requeue ? Outcome::requeue : Outcome::discard;
                if (settle(method.delivery_tag, method.multiple, outcome)) return {};
                return unknown_tag<M>(method.delivery_tag);
            } else if constexpr (std::is_same_v<M, amqp::BasicReject>) {
                const Outcome outcome = method.requeue ? Outcome::requeue : Outcome::discard;
                if (settle(method.delivery_tag, false, outcome, ReturnedBy::rejection)) return {};
                return unknown_tag<M>(method.delivery_tag);
            } else if constexpr (
                std::is_same_v<M, amqp::BasicRecover> ||
                std::is_same_v<M, amqp::BasicRecoverAsync>) {
                if (!method.requeue)
                    return error_of<M>(ReplyCode::not_implemented, "requeue=false");
                recover(std::is_same_v<M, amqp::BasicRecoverAsync>);
                return {};
            } else if constexpr (std::is_same_v<M, amqp::ChannelClose>) {
                close_by_client();
                return {};
            } else if constexpr (std::is_same_v<M, amqp::ChannelCloseOk>) {
                // Late, of a channel.close that crossed the client's own.
                if (std::exchange(close_ok_owed_, false)) return {};
                return error_of<M>(ReplyCode::command_invalid, "unimplemented method");
            } else if constexpr (std::is_same_v<M, amqp::ChannelOpen>) {
                return error_of<M>(ReplyCode::channel_error, "second 'channel.open' seen");
            } else {
                return error_of<M>(ReplyCode::command_invalid, "unimplemented method");
            }
        },
        std::move(any));
}

AmqpResult<void> Channel::postpone(const amqp::QueueBind& method) {
    const std::optional<amqp::Postpone> request = amqp::Postpone::of(method);
    if (!request)
        return error_of<amqp::QueueBind>(
            ReplyCode::precondition_failed,
            "a delayed requeue needs no-wait, and the integers 'delivery-tag' and 'delay'");
    if (transactional_) tags_.list(request->delivery_tag, false, uncommitted_);
    const auto emit = [&](const DeliveryRun& run) {
        session_.core.postpone(id(), run, request->delay_ms);
        if (!transactional_) count_settled(run.slot, run.count);
    };
    if (tags_.settle_one(request->delivery_tag, emit)) return {};
    return unknown_tag<amqp::QueueBind>(request->delivery_tag);
}

AmqpResult<void> Channel::on_ack(std::uint64_t delivery_tag, bool multiple) {
    if (settle(delivery_tag, multiple, Outcome::ack)) return {};
    return unknown_tag<amqp::BasicAck>(delivery_tag);
}

bool Channel::on_acks(std::uint64_t first_tag, std::uint64_t count) {
    if (transactional_) return false;
    session_.wake_ups_begin = session_.capabilities.wants_more_to_read;
    return tags_.settle_run(
        first_tag, count, [&](const DeliveryRun& run) { emit_settle(run, Outcome::ack); });
}

// ---- Publishes and their confirms

namespace {

/// While so much of a body is missing, it is received into its message.
constexpr std::uint64_t kReceivedInPlaceFrom = 16 * 1024;

[[gnu::noinline]] AmqpError publish_error(ReplyCode code, Bytes text) {
    return AmqpError{
        code, std::move(text), amqp::BasicPublish::kClassId, amqp::BasicPublish::kMethodId};
}

}  // namespace

AmqpResult<void> Channel::on_publish(const amqp::FusedPublish& publish) {
    if (publish.immediate) return publish_error(ReplyCode::not_implemented, "immediate=true");
    if (publish.body.size() > session_.max_message_size) [[unlikely]]
        return check_size(publish.body.size());
    const MessageHead head{publish.exchange, publish.routing_key, publish.properties, publish.scan};
    auto built =
        build_checked(session_.sender(), head, publish.body.size(), [&](const MessageParts& parts) {
            emit_publish(
                MessageBuilder::build(session_.pool, parts, publish.body), publish.mandatory);
        });
    if (built.has_error()) [[unlikely]]
        refuse_publish(publish.exchange, publish.routing_key, std::move(built).error());
    return {};
}

AmqpResult<void> Channel::on_content_header(const amqp::AssemblyStep& step) {
    const auto& method = std::get<amqp::BasicPublish>(assembler_.method());
    const ByteView properties = step.properties.bytes();
    const auto scan = amqp::scan_properties(properties);
    ASSERT(scan);
    auto checked = check_size(step.body_size);
    too_large_ = checked.has_error();
    if (!too_large_) {
        const MessageHead head{
            ShortView::asserted(method.exchange),
            ShortView::asserted(method.routing_key),
            properties,
            *scan};
        const std::uint64_t first_bytes =
            session_.bodies.is_short() ? BodyShare::kFreeBytes : MessageBuilder::kFirstBodyBytes;
        checked =
            build_checked(session_.sender(), head, step.body_size, [&](const MessageParts& parts) {
                builder_ = MessageBuilder(session_.pool, parts, first_bytes);
            });
    }
    if (checked.has_error()) refusal_ = std::make_unique<AmqpError>(std::move(checked).error());
    return step.complete ? finish_publish() : AmqpResult<void>();
}

BodySpace Channel::body_space(std::uint32_t frame_bytes_left) {
    if (state_ != State::open || refusal_ || !builder_.active()) return {};
    const std::uint64_t missing = builder_.missing();
    if (missing < kReceivedInPlaceFrom) return {};
    const std::span<char> space = builder_.space();
    return {
        space.first(std::min<std::size_t>(space.size(), frame_bytes_left)),
        missing > frame_bytes_left ? amqp::kFrameOverheadBytes : 0};
}

AmqpResult<void> Channel::finish_publish() {
    session_.bodies.remove(std::exchange(partial_bytes_, 0));
    const auto& method = std::get<amqp::BasicPublish>(assembler_.method());
    if (const auto refusal = std::move(refusal_)) {
        if (too_large_) return std::move(*refusal);
        refuse_publish(method.exchange, method.routing_key, std::move(*refusal));
        return {};
    }
    emit_publish(builder_.finish(), method.mandatory);
    return {};
}

[[gnu::noinline]] AmqpResult<void> Channel::check_size(std::uint64_t body_size) const {
    if (body_size <= session_.max_message_size) return {};
    return publish_error(
        ReplyCode::precondition_failed,
        fmt::format(
            "message size {} is larger than configured max size {}",
            body_size,
            session_.max_message_size));
}

[[gnu::noinline]] void Channel::refuse_publish(
    ByteView exchange, ByteView routing_key, AmqpError error) {
    session_.core.submit(PublishDiscarded{session_.core.id(), id()});
    const RoutingTarget target{Bytes(exchange), Bytes(routing_key)};
    session_.core.submit(PublishRefused{session_.core.id(), id(), target, std::move(error)});
}

void Channel::emit_publish(MessagePtr message, bool mandatory) {
    session_.core.publish(id(), confirming_ ? ++last_seqno_ : 0, std::move(message), mandatory);
}

void Channel::on_confirm(const Confirm& confirm) {
    // Never a number that was not given.
    confirms_.decide(confirm.first, std::min(confirm.last, last_seqno_), confirm.nack);
}

void Channel::flush_confirms() {
    if (!confirms_.dirty()) return;
    auto& frames = session_.confirm_frames;
    confirms_.flush(frames);
    for (const ConfirmFrame& frame : frames) {
        if (frame.nack) {
            amqp::BasicNack nack;
            nack.delivery_tag = frame.publish_seqno;
            nack.multiple = frame.multiple;
            nack.requeue = true;  // as RabbitMQ leaves it
            session_.send(number_, nack);
        } else {
            char* const to = session_.output.reserve(amqp::kAckFrameBytes);
            amqp::put_ack_frame(to, number_, frame.publish_seqno, frame.multiple);
            session_.output.commit(amqp::kAckFrameBytes);
        }
    }
    frames.clear();
}

void Channel::on_return(const ReturnMessage& returned) {
    amqp::BasicReturn method;
    method.reply_code = static_cast<std::uint16_t>(returned.code);
    method.reply_text = amqp::reply_code_name(returned.code);
    method.exchange = Bytes(returned.message->exchange());
    method.routing_key = Bytes(returned.message->routing_key());
    encode_with_content(session_.output, number_, method, returned.message, session_.frame_max);
}

// ---- Consumers, deliveries and acknowledgements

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
