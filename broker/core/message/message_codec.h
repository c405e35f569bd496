// How a message stands in the store: a prefix, then the message's own octets (exchange, routing key, properties, body).
//
//   format version u8 (1) | exchange size u8 | routing key size u8 | flags u8 (bit 0 persistent, bit 1 hides BCC) | priority u8 |
//   properties size u32                                                      9 octets, big-endian, frozen on disk
//
// Bits 2 and 3 of the flags are the Provenance. Versions up to 0.4.0 write 0, and ignore them.
#pragma once

#include "broker/core/message/message.h"
#include "protocol/base/result.h"

namespace lvt::broker {

inline constexpr std::size_t kMessagePrefixBytes = 9;

/// Writes kMessagePrefixBytes to `to`.
void encode_message_prefix(const Message& message, char* to);

struct StoredSizes {
    /// As Message::charge() will be.
    std::uint64_t charge = 0;
    std::uint64_t body_bytes = 0;
    /// The bytes in front of the body, including the prefix.
    std::uint64_t head_bytes = 0;
    /// It has an expiration of its own, or its properties could not be read.
    bool expires = false;
};

/// Measures a stored message of size `bytes` from its first part. Only a bad prefix is an error:
/// the properties may be malformed, or go on beyond `first`.
Result<StoredSizes> measure_message(ByteView first, std::uint64_t bytes);

/// corrupt or unsupported where the bytes make no sense. The time of publishing is not part of it.
/// With an offset, the result is that of with_stream_offset(), without a second copy.
Result<MessagePtr> decode_message(
    MessagePool& pool, ByteView stored, std::optional<std::uint64_t> stream_offset = {});
/// Returns a message whose properties decode_message() rejects, or null if more than that is wrong.
/// Versions up to 0.3.0 have stored such messages. The result may only be stored again.
MessagePtr decode_malformed_message(MessagePool& pool, ByteView stored);

}  // namespace lvt::broker
