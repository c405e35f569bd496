// Writes a message into a commit, either as one entry or, if its content is large, as pieces that
// precede the entry.
#pragma once

#include "broker/core/message/message.h"
#include "storage/record.h"

#include <algorithm>
#include <span>

namespace lvt::broker {

/// Returns the stored size: kMessagePrefixBytes and the message's own bytes.
std::size_t content_bytes(const Message& message);
bool is_in_pieces(const Message& message);
/// Returns MessageHeader::priority for a message of this priority. The highest ones share a value,
/// because a read must merge all values that a queue has. It is stored, so this is frozen.
constexpr std::uint8_t stored_priority(std::uint8_t priority) {
    constexpr std::uint8_t kSharedFrom = 15;
    return static_cast<std::uint8_t>(std::min(priority, kSharedFrom) + 1);
}

void write_piece(
    storage::RecordWriter& record, const Message& message, std::span<const storage::Target> targets,
    std::uint64_t body_id, std::uint32_t part);
/// Returns a record with the pieces of the content that begin in [begin, end). It refers to the
/// message's memory and does not copy it.
storage::Spread pieces_record(
    const MessagePtr& message, std::span<const storage::Target> targets, std::uint64_t body_id,
    std::size_t begin, std::size_t end);
/// `body_id` is 0 if the content is not in pieces.
void write_message(
    storage::RecordWriter& record, const Message& message, std::span<const storage::Target> targets,
    const storage::MessageHeader& header, std::uint64_t body_id);

/// Writes the message's pieces, if it has any, and then the message.
void write_whole(
    storage::RecordWriter& record, const Message& message, std::span<const storage::Target> targets,
    const storage::MessageHeader& header, std::uint64_t body_id);

}  // namespace lvt::broker
