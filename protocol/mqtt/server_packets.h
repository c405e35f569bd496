// Encodes the packets that the broker sends, each in its shortest form.
#pragma once

#include "protocol/mqtt/packet.h"

#include <span>

namespace lvt::mqtt {

inline constexpr ByteView kPingResponse("\xd0\x00", 2);

/// The result is empty if the version has no return code for the reason.
[[nodiscard]] Bytes encode_connack(
    Version version, Reason reason, bool session_present = false, ByteView properties = {});
/// Encodes a PUBACK, PUBREC, PUBREL or PUBCOMP.
[[nodiscard]] Bytes encode_ack(
    Version version, PacketType type, PacketId id, Reason reason = Reason::success);
/// Encodes a SUBACK or UNSUBACK. The code of a granted subscription is its QoS.
[[nodiscard]] Bytes encode_filter_acks(
    Version version, PacketType type, PacketId id, std::span<const Reason> codes);
/// The result is empty before MQTT 5, where only clients send this packet.
[[nodiscard]] Bytes encode_disconnect(Version version, Reason reason);

/// Describes a PUBLISH without its payload.
struct PublishHead {
    ByteView topic;
    std::uint8_t qos = 0;
    bool retain = false;
    bool duplicate = false;
    PacketId id = 0;
    ByteView properties = {};
    std::uint64_t payload_size = 0;

    /// Returns the size of the whole packet, or UINT64_MAX if no packet can be so large.
    std::uint64_t packet_size(Version version) const;
    /// Writes packet_size() bytes less the payload. Requires that the packet is not too large.
    void put(char* to, Version version) const;
};

}  // namespace lvt::mqtt
