// The headers of a stream's messages: the offset that each delivery has, and the filter value.
#pragma once

#include "broker/core/message/message.h"

#include <cstdint>
#include <optional>

namespace lvt::broker {

inline constexpr ByteView kStreamOffset = "x-stream-offset";

/// Returns the message as a stream delivers it. The offset is its last header, and replaces a header
/// of that name. All other properties keep their bytes.
MessagePtr with_stream_offset(MessagePool& pool, const Message& message, std::uint64_t offset);
/// Builds the same from the parts of a message. The caller sets the time of publishing.
MessagePtr with_stream_offset(
    MessagePool& pool, MessageParts parts, ByteView body, bool hides_bcc, std::uint64_t offset);
/// Returns the offset of a message from with_stream_offset().
std::optional<std::uint64_t> stream_offset_of(const Message& message);
/// Returns the header x-stream-filter-value, if it is a string.
std::optional<ByteView> filter_value_of(const Message& message);

}  // namespace lvt::broker
