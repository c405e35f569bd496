// How a message is written into a commit: as one entry, or, where its content is large, in pieces that go before it.
#pragma once

#include "broker/core/message/message.h"
#include "storage/record.h"

#include <span>

namespace lvt::broker {

/// As it is stored: kMessagePrefixBytes, then the message's own octets.
std::size_t content_bytes(const Message& message);
bool is_in_pieces(const Message& message);

void write_piece(
    storage::RecordWriter& record, const Message& message, std::span<const storage::Target> targets,
    std::uint64_t body_id, std::uint32_t part);
/// Those of the content's pieces that begin in [begin, end), sent to the disk from the message's own memory.
storage::Spread pieces_record(
    const MessagePtr& message, std::span<const storage::Target> targets, std::uint64_t body_id,
    std::size_t begin, std::size_t end);
/// `body_id` 0: not in pieces.
void write_message(
    storage::RecordWriter& record, const Message& message, std::span<const storage::Target> targets,
    const storage::MessageHeader& header, std::uint64_t body_id);

/// The message behind its pieces, if it has any.
void write_whole(
    storage::RecordWriter& record, const Message& message, std::span<const storage::Target> targets,
    const storage::MessageHeader& header, std::uint64_t body_id);

}  // namespace lvt::broker
