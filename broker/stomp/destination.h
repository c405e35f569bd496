// Translates between RabbitMQ's destinations and AMQP's exchanges and routing keys.
#pragma once

#include "broker/stomp/codec.h"

#include <cstdint>

namespace lvt::broker::stomp {

inline constexpr ByteView kTempQueuePrefix = "/temp-queue/";

struct Destination {
    enum class Kind : std::uint8_t {
        /// "/queue/N" and "N" name a queue that is declared on demand.
        queue,
        /// "/amq/queue/N" and "/reply-queue/N" name one that is not.
        existing_queue,
        topic,
        exchange,
    };

    Kind kind = Kind::queue;
    /// Both are UTF-8 of at most 255 bytes. For a queue, the key is its name.
    Bytes exchange;
    Bytes key;

    bool is_queue() const { return kind == Kind::queue || kind == Kind::existing_queue; }
};

/// Reads the `destination` header of a SEND or SUBSCRIBE.
[[nodiscard]] Checked<Destination> destination_of(const Frame& frame, ByteView topic_exchange);
/// Returns the `destination` of a MESSAGE.
[[nodiscard]] Bytes format_destination(ByteView exchange, ByteView routing_key);
/// Returns the `reply-to` of a MESSAGE, to which a client can send.
[[nodiscard]] Bytes format_reply_to(ByteView reply_to);
/// Returns whether AMQP accepts the string as a name.
[[nodiscard]] bool is_valid_name(ByteView name);

}  // namespace lvt::broker::stomp
