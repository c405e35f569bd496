#include "broker/amqp/delivery_encoder.h"

namespace lvt::broker {
namespace {

/// From this size on a body is sent from the memory of its message.
constexpr std::size_t kSharedFrom = 16 * 1024;

std::size_t content_bytes(const Message& message, std::uint32_t frame_max) {
    return amqp::header_frame_bytes(message.properties().size()) +
           amqp::body_frames_bytes(message.body().size(), frame_max);
}

[[gnu::always_inline]] inline void put_content(
    char* to, std::uint16_t channel, const Message& message, std::uint32_t frame_max) {
    const ByteView body = message.body();
    to = amqp::put_header_frame(to, channel, body.size(), message.properties());
    amqp::put_body_frames(to, channel, body, frame_max);
}

[[gnu::noinline]] void append_shared_content(
    OutputBuffer& out, std::uint16_t channel, const MessagePtr& message, std::uint32_t frame_max) {
    ByteView body = message->body();
    const std::size_t header_bytes = amqp::header_frame_bytes(message->properties().size());
    amqp::put_header_frame(
        out.reserve(header_bytes), channel, body.size(), message->properties());
    out.commit(header_bytes);
    const std::size_t payload_max = frame_max - amqp::kFrameOverheadBytes;
    while (!body.empty()) {
        const ByteView payload = body.substr(0, payload_max);
        body.remove_prefix(payload.size());
        amqp::put_frame_header(
            out.reserve(amqp::kFrameHeaderBytes),
            amqp::FrameType::body,
            channel,
            static_cast<std::uint32_t>(payload.size()));
        out.commit(amqp::kFrameHeaderBytes);
        out.append_shared(message, payload);
        amqp::put_frame_end(out.reserve(1));
        out.commit(1);
    }
}

}  // namespace

void DeliveryEncoder::encode(
    OutputBuffer& out, const MessagePtr& message, std::uint64_t delivery_tag, bool redelivered,
    std::uint32_t frame_max) const {
    const ShortView exchange = message->exchange();
    const ShortView routing_key = message->routing_key();
    const std::size_t method_bytes = prefix_.frame_bytes(exchange.size(), routing_key.size());
    if (message->body().size() >= kSharedFrom) [[unlikely]] {
        prefix_.put(out.reserve(method_bytes), delivery_tag, redelivered, exchange, routing_key);
        out.commit(method_bytes);
        return append_shared_content(out, channel_, message, frame_max);
    }
    const std::size_t size = method_bytes + content_bytes(*message, frame_max);
    char* to = out.reserve(size);
    to = prefix_.put(to, delivery_tag, redelivered, exchange, routing_key);
    put_content(to, channel_, *message, frame_max);
    out.commit(size);
}

void encode_with_content(
    OutputBuffer& out, std::uint16_t channel, const amqp::Method& method, const MessagePtr& message,
    std::uint32_t frame_max) {
    thread_local Bytes frame;
    frame.clear();
    amqp::encode_method_frame(frame, channel, method);
    out.append(frame);
    if (message->body().size() >= kSharedFrom)
        return append_shared_content(out, channel, message, frame_max);
    const std::size_t size = content_bytes(*message, frame_max);
    put_content(out.reserve(size), channel, *message, frame_max);
    out.commit(size);
}

}  // namespace lvt::broker
