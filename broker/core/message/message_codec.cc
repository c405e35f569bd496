#include "broker/core/message/message_codec.h"

#include "broker/core/message/expiration.h"
#include "broker/core/message/stream_offset.h"
#include "protocol/amqp/properties.h"
#include "protocol/base/byte_reader.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {

namespace {

constexpr std::uint8_t kFormatVersion = 1;
constexpr std::uint8_t kPersistentFlag = 1;
constexpr std::uint8_t kHidesBccFlag = 2;
constexpr unsigned kProvenanceShift = 2;
constexpr unsigned kProvenanceMask = 3;

/// A stored message, split as its prefix says. The properties are not validated.
struct StoredHead {
    MessageParts parts;
    std::uint8_t flags = 0;
    /// The bytes in front of the body, including the prefix.
    std::uint64_t bytes = 0;
};

/// Fails `in`, and leaves the parts incomplete, if the input ends after the prefix but too early.
[[gnu::always_inline]] inline Result<StoredHead> read_head(ByteReader& in) {
    const std::uint8_t version = in.u8();
    const std::uint8_t exchange_size = in.u8();
    const std::uint8_t routing_key_size = in.u8();
    StoredHead head;
    head.flags = in.u8();
    head.parts.priority = in.u8();
    const std::size_t properties_size = in.u32();
    if (!in.ok()) return Error{ErrorKind::corrupt, "stored message cut off"};
    if (version != kFormatVersion) {
        return Error{ErrorKind::unsupported, fmt::format("stored message of version {}", version)};
    }
    head.bytes = kMessagePrefixBytes + exchange_size + routing_key_size + properties_size;
    head.parts.exchange = in.short_view(exchange_size);
    head.parts.routing_key = in.short_view(routing_key_size);
    head.parts.properties = in.view(properties_size);
    head.parts.persistent = head.flags & kPersistentFlag;
    head.parts.provenance =
        static_cast<Provenance>(unsigned{head.flags} >> kProvenanceShift & kProvenanceMask);
    return head;
}

/// Reads the expiration from the properties. Returns false if they are malformed.
[[gnu::always_inline]] inline bool scan_stored_properties(MessageParts& parts) {
    amqp::PropertiesScan scan;
    if (!amqp::scan_properties(parts.properties, scan)) return false;
    if (scan.has(amqp::property::kExpiration)) {
        const auto expiration = parse_expiration(scan.expiration);
        if (const auto* const ms = std::get_if<std::uint64_t>(&expiration))
            parts.expiration_ms = *ms;
    }
    return true;
}

[[gnu::always_inline]] inline MessagePtr build_stored(
    MessagePool& pool, StoredHead& head, ByteView body) {
    head.parts.body_size = body.size();
    MessagePtr message = MessageBuilder::build(pool, head.parts, body);
    if (head.flags & kHidesBccFlag) message.mutable_get()->hide_bcc();
    return message;
}

}  // namespace

void encode_message_prefix(const Message& message, char* to) {
    to[0] = static_cast<char>(kFormatVersion);
    to[1] = static_cast<char>(message.exchange().size_byte());
    to[2] = static_cast<char>(message.routing_key().size_byte());
    to[3] = static_cast<char>(
        (message.persistent() ? kPersistentFlag : 0) | (message.hides_bcc() ? kHidesBccFlag : 0) |
        static_cast<unsigned>(message.provenance()) << kProvenanceShift);
    to[4] = static_cast<char>(message.priority());
    store_big_endian(to + 5, static_cast<std::uint32_t>(message.properties().size()));
}

Result<StoredSizes> measure_message(ByteView first, std::uint64_t bytes) {
    ByteReader in(first);
    LVT_TRY_ASSIGN(auto&& head, read_head(in));
    StoredSizes sizes;
    sizes.charge = sizeof(Message) + bytes - kMessagePrefixBytes;
    sizes.head_bytes = head.bytes;
    sizes.body_bytes = bytes - std::min(bytes, head.bytes);
    sizes.expires = !in.ok() || !scan_stored_properties(head.parts) || head.parts.expiration_ms;
    return sizes;
}

Result<MessagePtr> decode_message(
    MessagePool& pool, ByteView stored, std::optional<std::uint64_t> stream_offset) {
    ByteReader in(stored);
    LVT_TRY_ASSIGN(auto&& head, read_head(in));
    if (!in.ok()) return Error{ErrorKind::corrupt, "stored message cut off"};
    if (!scan_stored_properties(head.parts))
        return Error{ErrorKind::corrupt, "stored message with malformed properties"};
    if (!stream_offset) return build_stored(pool, head, in.rest());
    const bool hides_bcc = head.flags & kHidesBccFlag;
    return with_stream_offset(pool, head.parts, in.rest(), hides_bcc, *stream_offset);
}

MessagePtr decode_malformed_message(MessagePool& pool, ByteView stored) {
    ByteReader in(stored);
    Result<StoredHead> head = read_head(in);
    if (head.has_error() || !in.ok() || scan_stored_properties(head->parts)) return {};
    return build_stored(pool, *head, in.rest());
}

}  // namespace lvt::broker
