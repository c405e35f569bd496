// Channel: publishes and their confirms.
#include "broker/amqp/channel.h"
#include "broker/core/message/publish_check.h"
#include "protocol/amqp/method_frame.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace lvt::broker {
namespace {

using amqp::AmqpError;
using amqp::AmqpResult;
using amqp::ReplyCode;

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
    session_.core.perform(
        id(), refused_publish(Bytes(exchange), Bytes(routing_key), std::move(error)));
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

}  // namespace lvt::broker
