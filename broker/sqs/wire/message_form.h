// One message in two forms: what SQS knows of it, and AMQP's properties and headers. Both ways, and back again without a loss.
//
//   MessageId  message_id                 String, Binary  a header: text, byte array
//   SenderId   user_id                    Number          a header: a number if it fits, else a text
//   amqp.type  type, and so on            x-sqs-types     types that the header's own does not tell
//
// docs/sqs.md has the whole table.
#pragma once

#include "broker/core/message/message.h"
#include "broker/sqs/wire/action.h"

#include <boost/json/object.hpp>

#include <array>

namespace lvt::sqs {

/// What a message has beside what its sender said.
struct Envelope {
    Bytes exchange;
    Bytes routing_key;
    Bytes message_id;
    Bytes user;
    std::int64_t sent_ms = 0;
    std::int64_t delay_ms = 0;
    std::uint64_t retention_ms = 0;
    /// Of FIFO queues; empty elsewhere.
    Bytes sequence_number;
    /// The client's own, or made of the body.
    Bytes deduplication_id;
};
[[nodiscard]] broker::MessagePtr make_message(
    broker::MessagePool& pool, const SendEntry& entry, const Envelope& envelope);

/// A message in the hands of a client.
struct Handout {
    broker::MessagePtr message;
    Bytes receipt_handle;
    std::uint64_t receive_count = 1;
    std::int64_t received_ms = 0;
    std::int64_t first_received_ms = 0;
    /// Makes the MessageId unique if the message has no UUID of its own.
    std::uint64_t id_seed = 0;
};
/// An element of Messages. `region`: for names of queues in full.
[[nodiscard]] boost::json::object received_message(
    const Handout& handout, const ReceiveMessage& wanted, ByteView region);

/// x-sqs-group-id; empty where it has none.
[[nodiscard]] Bytes group_of(const broker::Message& message);
/// The queue that gave the message up first; empty where none did.
[[nodiscard]] Bytes first_death_queue(const broker::Message& message);
/// How often quorum queues handed the message out before.
[[nodiscard]] std::optional<std::uint64_t> delivery_count(const broker::Message& message);
/// Returns a hash that all deliveries of a message share.
[[nodiscard]] std::uint64_t fingerprint_of(const broker::Message& message);

/// The queue that a message moves to.
struct MoveTarget {
    Bytes queue;
    /// The queue's MessageRetentionPeriod. It applies to messages that have an expiration.
    std::int64_t retention_ms = 0;
};
/// The same message for another queue: without its deaths, delays and counts.
[[nodiscard]] broker::MessagePtr moved_message(
    broker::MessagePool& pool, const broker::Message& message, const MoveTarget& target);
/// Copies a message of `source` for the dead-letter queue, with its MessageId and receive count.
[[nodiscard]] broker::MessagePtr dead_letter_of(
    broker::MessagePool& pool, const Handout& handout, ByteView source, const MoveTarget& target);

/// Formats random bits as a UUID (RFC 4122, 4.4).
[[nodiscard]] Bytes uuid_of(const std::array<std::uint64_t, 2>& bits);
[[nodiscard]] Bytes arn_of(ByteView queue, ByteView region);

}  // namespace lvt::sqs
