// Decodes the packets that a client sends. The results are views of the packet's bytes.
#pragma once

#include "protocol/mqtt/properties.h"

#include <variant>
#include <vector>

namespace lvt::mqtt {

struct PublishPacket {
    /// It is empty if a topic alias stands for it.
    ByteView topic;
    std::uint8_t qos = 0;
    bool retain = false;
    bool duplicate = false;
    PacketId id = 0;
    Properties properties = {};
    ByteView payload = {};
};

struct ConnectPacket {
    /// A bridge of Mosquitto sets the top bit of the protocol level.
    bool is_bridge = false;
    bool clean_start = false;
    std::uint16_t keep_alive_s = 0;
    Properties properties;
    ByteView client_id;
    std::optional<PublishPacket> will;
    std::optional<ByteView> user;
    std::optional<ByteView> password;
};

/// This is a PUBACK, PUBREC, PUBREL or PUBCOMP.
struct AckPacket {
    PacketType type = PacketType::puback;
    PacketId id = 0;
    Reason reason = Reason::success;
};

enum class RetainHandling : std::uint8_t { always, if_new, never };

struct SubscriptionOptions {
    std::uint8_t qos = 0;
    bool no_local = false;
    bool retain_as_published = false;
    /// It is 0 if the subscription has no identifier.
    std::uint32_t id = 0;

    bool operator==(const SubscriptionOptions&) const = default;
};

struct SubscribePacket {
    struct Entry {
        ByteView filter;
        SubscriptionOptions options;
        RetainHandling retain_handling = RetainHandling::always;
    };
    PacketId id = 0;
    std::vector<Entry> entries;
};

struct UnsubscribePacket {
    PacketId id = 0;
    std::vector<ByteView> filters;
};

struct PingPacket {};

struct DisconnectPacket {
    Reason reason = Reason::success;
    std::optional<std::uint32_t> session_expiry_s;
};

using ClientPacket = std::variant<
    Failure, PublishPacket, AckPacket, ConnectPacket, SubscribePacket, UnsubscribePacket,
    PingPacket, DisconnectPacket>;

/// Decodes the packet whose bytes after the fixed header are `body`. A CONNECT sets `version` if it
/// names a known one, even if it is invalid otherwise.
[[nodiscard]] ClientPacket decode_packet(
    const FixedHeader& header, ByteView body, Version& version);

}  // namespace lvt::mqtt
