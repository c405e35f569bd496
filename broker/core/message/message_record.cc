#include "broker/core/message/message_record.h"

#include "broker/core/message/message_codec.h"

namespace lvt::broker {

std::size_t content_bytes(const Message& message) {
    return kMessagePrefixBytes + message.head_and_body().size();
}

bool is_in_pieces(const Message& message) { return content_bytes(message) > storage::kPieceBytes; }

namespace {

/// Calls write(head, tail) with the bytes of the piece.
template <class Write>
void with_piece(const Message& message, std::uint32_t part, Write&& write) {
    const ByteView rest = message.head_and_body();
    if (part > 0) {
        const std::size_t offset = part * storage::kPieceBytes - kMessagePrefixBytes;
        return write(ByteView(), rest.substr(offset, storage::kPieceBytes));
    }
    char prefix[kMessagePrefixBytes];
    encode_message_prefix(message, prefix);
    write(
        ByteView(prefix, sizeof prefix),
        rest.substr(0, storage::kPieceBytes - kMessagePrefixBytes));
}

}  // namespace

void write_piece(
    storage::RecordWriter& record, const Message& message, std::span<const storage::Target> targets,
    std::uint64_t body_id, std::uint32_t part) {
    with_piece(message, part, [&](ByteView head, ByteView tail) {
        record.piece(targets, body_id, part, head, tail);
    });
}

storage::Spread pieces_record(
    const MessagePtr& message, std::span<const storage::Target> targets, std::uint64_t body_id,
    std::size_t begin, std::size_t end) {
    storage::RecordWriter record;
    for (std::size_t at = begin; at < end; at += storage::kPieceBytes) {
        const auto part = static_cast<std::uint32_t>(at / storage::kPieceBytes);
        with_piece(*message, part, [&](ByteView head, ByteView tail) {
            record.lend_piece(targets, body_id, part, head, tail);
        });
    }
    return record.take_spread(std::make_shared<const MessagePtr>(message));
}

void write_message(
    storage::RecordWriter& record, const Message& message, std::span<const storage::Target> targets,
    const storage::MessageHeader& header, std::uint64_t body_id) {
    if (body_id != 0)
        return record.message_in_pieces(targets, header, body_id, content_bytes(message));
    char prefix[kMessagePrefixBytes];
    encode_message_prefix(message, prefix);
    record.message(targets, header, ByteView(prefix, sizeof prefix), message.head_and_body());
}

void write_whole(
    storage::RecordWriter& record, const Message& message, std::span<const storage::Target> targets,
    const storage::MessageHeader& header, std::uint64_t body_id) {
    const std::uint32_t parts = body_id ? storage::pieces_of(content_bytes(message)) : 0;
    for (std::uint32_t part = 0; part < parts; ++part)
        write_piece(record, message, targets, body_id, part);
    write_message(record, message, targets, header, body_id);
}

}  // namespace lvt::broker
