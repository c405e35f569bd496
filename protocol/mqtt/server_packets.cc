#include "protocol/mqtt/server_packets.h"

#include "protocol/base/byte_writer.h"

#include <algorithm>

namespace lvt::mqtt {
namespace {

Bytes start_packet(PacketType type, std::size_t body_size) {
    const unsigned flags = type == PacketType::pubrel ? 0x02 : 0;
    Bytes out(1, static_cast<char>(static_cast<unsigned>(type) << 4 | flags));
    append_varint(out, static_cast<std::uint32_t>(body_size));
    return out;
}

std::uint64_t varint_size(std::uint64_t value) {
    return value < 0x80 ? 1 : value < 0x4000 ? 2 : value < 0x200000 ? 3 : 4;
}

char* put_varint(char* to, std::uint64_t value) {
    for (; value >= 0x80; value >>= 7) *to++ = static_cast<char>((value & 0x7f) | 0x80);
    *to++ = static_cast<char>(value);
    return to;
}

char* put_u16(char* to, std::size_t value) {
    *to++ = static_cast<char>(value >> 8);
    *to++ = static_cast<char>(value);
    return to;
}

std::optional<std::uint8_t> return_code(Reason reason) {
    switch (reason) {
        case Reason::success:
            return 0;
        case Reason::unsupported_version:
            return 1;
        case Reason::client_id_not_valid:
            return 2;
        case Reason::server_unavailable:
            return 3;
        case Reason::bad_credentials:
            return 4;
        case Reason::not_authorized:
        case Reason::quota_exceeded:
            return 5;
        default:
            return std::nullopt;
    }
}

std::uint64_t body_size_of(const PublishHead& head, Version version) {
    const std::uint64_t properties = head.properties.size();
    return 2 + head.topic.size() + (head.qos > 0 ? 2 : 0) + head.payload_size +
           (version == Version::v5 ? varint_size(properties) + properties : 0);
}

}  // namespace

Bytes encode_connack(Version version, Reason reason, bool session_present, ByteView properties) {
    Bytes body(1, session_present && version != Version::v3_1 ? '\1' : '\0');
    if (version == Version::v5) {
        body.push_back(static_cast<char>(reason));
        append_varint(body, static_cast<std::uint32_t>(properties.size()));
        body.append(properties);
    } else if (const std::optional<std::uint8_t> code = return_code(reason)) {
        body.push_back(static_cast<char>(*code));
    } else {
        return {};
    }
    return start_packet(PacketType::connack, body.size()) + body;
}

Bytes encode_ack(Version version, PacketType type, PacketId id, Reason reason) {
    const bool has_reason = version == Version::v5 && reason != Reason::success;
    Bytes out = start_packet(type, has_reason ? 3 : 2);
    ByteWriter(out).u16(id);
    if (has_reason) out.push_back(static_cast<char>(reason));
    return out;
}

Bytes encode_filter_acks(
    Version version, PacketType type, PacketId id, std::span<const Reason> codes) {
    const bool is_v5 = version == Version::v5;
    if (!is_v5 && type == PacketType::unsuback) codes = {};
    Bytes out = start_packet(type, (is_v5 ? 3 : 2) + codes.size());
    ByteWriter(out).u16(id);
    if (is_v5) append_varint(out, 0);
    for (const Reason code : codes) {
        const Reason shown = !is_v5 && is_failure(code) ? Reason::unspecified_error : code;
        out.push_back(static_cast<char>(shown));
    }
    return out;
}

Bytes encode_disconnect(Version version, Reason reason) {
    if (version != Version::v5) return {};
    // Paho for Python ignores the reason unless the length of the properties follows it.
    return start_packet(PacketType::disconnect, 2) + static_cast<char>(reason) + '\0';
}

std::uint64_t PublishHead::packet_size(Version version) const {
    const std::uint64_t body_size = body_size_of(*this, version);
    return body_size > kVarintMax ? UINT64_MAX : 1 + varint_size(body_size) + body_size;
}

void PublishHead::put(char* to, Version version) const {
    *to++ = static_cast<char>(0x30 | (duplicate ? 0x08 : 0) | qos << 1 | (retain ? 1 : 0));
    to = put_varint(to, body_size_of(*this, version));
    to = std::ranges::copy(topic, put_u16(to, topic.size())).out;
    if (qos > 0) to = put_u16(to, id);
    if (version == Version::v5) std::ranges::copy(properties, put_varint(to, properties.size()));
}

}  // namespace lvt::mqtt
