// Converts a message between SQS's form and AMQP's properties and headers, without loss:
//
//   MessageId  message_id         String, Binary  a header: string, byte array
//   SenderId   user_id            Number          a header: a number if it fits, else a string
//   amqp.type  type, and so on    x-sqs-types     types that the header's own type does not imply
//
// docs/sqs.md has the whole table.
#pragma once

#include "broker/core/message/message.h"
#include "broker/sqs/wire/action.h"
#include "broker/sqs/wire/hexadecimal.h"
#include "broker/sqs/wire/json_writer.h"

namespace lvt::sqs {

/// What the broker adds to a message that a client sends. The views must outlive it.
struct Envelope {
    /// The caller has checked that these two have at most 255 bytes.
    ByteView exchange;
    ByteView routing_key;
    ByteView message_id;
    ByteView user;
    std::int64_t sent_ms = 0;
    std::int64_t delay_ms = 0;
    std::uint64_t retention_ms = 0;
    /// It is empty except in FIFO queues.
    Bytes sequence_number;
    /// The client has chosen this ID, or it is a digest of the body.
    Bytes deduplication_id;
};
[[nodiscard]] broker::MessagePtr make_message(
    broker::MessagePool& pool, const SendEntry& entry, const Envelope& envelope);

using ReceiptHandle = FixedText<48>;

/// A message that a client has received.
struct ReceivedMessage {
    broker::MessagePtr message;
    ReceiptHandle receipt_handle;
    std::uint64_t receive_count = 1;
    std::int64_t received_ms = 0;
    std::int64_t first_received_ms = 0;
    /// Makes the MessageId unique if the message has no UUID of its own.
    std::uint64_t id_seed = 0;
};
/// Writes an element of Messages. `region` is needed for ARNs.
void write_received(
    JsonWriter& out, const ReceivedMessage& delivery, const ReceiveMessage& wanted,
    ByteView region);

/// Returns the header x-sqs-group-id, or an empty string.
[[nodiscard]] Bytes group_of(const broker::Message& message);
/// Returns the queue that first dead-lettered the message, or an empty string.
[[nodiscard]] Bytes first_death_queue(const broker::Message& message);
/// Returns how often a quorum queue has delivered the message before.
[[nodiscard]] std::optional<std::uint64_t> delivery_count(const broker::Message& message);

/// The queue that a message moves to.
struct MoveTarget {
    Bytes queue;
    /// The queue's MessageRetentionPeriod. It applies to messages that have an expiration.
    std::int64_t retention_ms = 0;
};
/// Copies a message for another queue, without its death, delay and count headers.
[[nodiscard]] broker::MessagePtr moved_message(
    broker::MessagePool& pool, const broker::Message& message, const MoveTarget& target,
    std::int64_t now_ms);
/// Copies a message of `source` for the dead-letter queue, with its MessageId and receive count.
[[nodiscard]] broker::MessagePtr dead_letter_of(
    broker::MessagePool& pool, const ReceivedMessage& delivery, ByteView source,
    const MoveTarget& target);

[[nodiscard]] Bytes arn_of(ByteView queue, ByteView region);

}  // namespace lvt::sqs
