// The record of a will in the session table. docs/internals/mqtt.md has its layout.
#pragma once

#include "broker/mqtt/codec.h"

namespace lvt::broker::mqtt {

struct StoredWill {
    static StoredWill of(ByteView client_id, const PublishPacket& packet);
    /// Returns nothing if the value is invalid or has an unknown version.
    static std::optional<StoredWill> decode(ByteView value);
    static Bytes key_of(ByteView client_id);

    Bytes encode() const;
    /// The result refers to this object.
    PublishPacket packet() const;

    Bytes client_id;
    Bytes topic;
    Bytes properties;
    Bytes payload;
    std::uint8_t qos = 0;
    bool retain = false;
    std::uint32_t delay_s = 0;
    /// The connection is at this node, which is in service with this token.
    std::uint64_t node = 0;
    std::uint64_t process = 0;
    /// Once the connection has ended, the will is due at this time of the message clock.
    std::uint64_t due_ms = 0;
    /// It is empty in a record of version 0.5.0.
    Bytes user = {};
    /// The broker's own permissions for that user have granted the will, and not a login backend.
    bool follows_permissions = false;
};

}  // namespace lvt::broker::mqtt
