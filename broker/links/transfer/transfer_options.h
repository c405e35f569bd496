// What a Transfer consumes, and how.
#pragma once

#include "broker/amqp_client/endpoint.h"

#include <functional>

namespace lvt::broker {

enum class AckMode : std::uint8_t { on_confirm, on_publish, no_ack };

/// A transfer uses this channel of both endpoints. Declarations belong on other channels.
inline constexpr std::uint16_t kTransferChannel = 1;
inline constexpr std::uint16_t kSetupChannel = kTransferChannel + 1;

struct TransferOptions {
    AckMode ack_mode = AckMode::on_confirm;
    std::uint16_t prefetch = 1000;
    /// The source is not read while the held messages exceed this.
    std::uint64_t held_bytes_max = 16 * 1024 * 1024;
    /// With on_confirm, a message that reaches no queue counts as refused. Otherwise it is dropped.
    bool mandatory = true;
    /// If deliveries have the header x-stream-offset, a new consumer continues after them.
    bool may_be_stream = true;
    /// If the first consumer may have started at the end of a stream and has received nothing, a
    /// new one starts at that consumer's time.
    bool remembers_start = false;
    /// Changes a message once, before it is published; it keeps exchange and routing key unless
    /// this changes them. If it returns false, the message is acknowledged and not published.
    std::function<bool(CarriedMessage&)> rewrite;
};

/// Says what to consume.
struct Subscription {
    Bytes queue;
    /// It may be empty.
    Bytes consumer_tag = {};
    amqp::Table arguments = {};
    /// The queue may end with its last consumer.
    bool may_be_auto_delete = false;
    /// The transfer has no consumer, whose end could delete the queue. Its owner calls poll().
    bool is_polled = false;
};

}  // namespace lvt::broker
