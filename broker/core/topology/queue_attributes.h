// What the attributes of an SQS queue mean for the core, which also serves the queue's other clients.
#pragma once

#include "broker/core/api/queue_names.h"
#include "broker/core/message/message.h"
#include "broker/core/topology/vhost_parameter.h"

#include <cstdint>
#include <map>
#include <optional>

namespace lvt::broker {

/// A message has the time of its send in this header, as with RabbitMQ's timestamp interceptor.
inline constexpr ByteView kSqsSentHeader = "timestamp_in_ms";
/// A dead letter has these headers: its earlier receives, and the milliseconds of the retention
/// period that it has spent in its source.
inline constexpr ByteView kSqsReceivesHeader = "x-sqs-receive-count";
inline constexpr ByteView kSqsAgeHeader = "x-sqs-age";

inline constexpr std::int64_t kSqsRetentionMinS = 60;
inline constexpr std::int64_t kSqsRetentionMaxS = 1'209'600;

/// A queue's RedrivePolicy is stored as a policy with this priority, whose name is this prefix and
/// the queue's name. It does not compete with the other policies, but is laid over their winner.
inline constexpr ByteView kRedrivePolicyPrefix = "sqs.";
inline constexpr std::int32_t kRedrivePolicyPriority = 1'000'000;

/// Returns true for the exchange in which the delayed messages of a FIFO queue wait.
inline bool delays_for_fifo(ByteView exchange) {
    return exchange.starts_with("sqs.delay.") && exchange.ends_with(kFifoSuffix);
}

/// Returns the virtual host and the queue if the global parameter holds a queue's attributes.
[[nodiscard]] std::optional<VhostParameter> as_queue_attributes(ByteView global_name);

/// Returns the queue's MessageRetentionPeriod, if the global parameters have a valid one.
[[nodiscard]] std::optional<std::uint64_t> retention_period_ms(
    const std::map<Bytes, Bytes, std::less<>>& parameters, const Bytes& vhost, const Bytes& queue);

/// Returns how long a message that has an expiration may stay in a queue with this retention period.
/// The expiration of an SQS message only tells which period applied when it was sent.
[[nodiscard]] std::uint64_t lifetime_ms(const Message& message, std::uint64_t retention_ms);

}  // namespace lvt::broker
