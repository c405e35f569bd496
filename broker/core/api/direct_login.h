// How a shovel or a federation link logs in to its own broker.
#pragma once

#include "protocol/base/bytes.h"

#include <cstdint>

namespace lvt::broker {

/// This mechanism exists only on trusted sockets (PeerInfo::owner). Its response is a user's name,
/// and there is no password. With an empty response the connection has every permission.
/// The name may be followed by tags, each after a zero byte, whose rights the connection renounces.
inline constexpr ByteView kDirectMechanism = "DIRECT";
/// Such a connection is listed with this user, as in RabbitMQ.
inline constexpr ByteView kDirectUser = "none";
/// Such a connection consumes on this channel, and declares its source there while it waits. If it
/// closes the channel, its unacknowledged messages count as never delivered.
inline constexpr std::uint16_t kLinkChannel = 1;
/// With this client property, such a connection may exceed max_message_size. A shovel needs that
/// to park a message that is too large for its destination.
inline constexpr ByteView kLiftsSizeLimit = "lifts_size_limit";
/// A trusted socket may send frames of this size whatever was negotiated, because properties cannot
/// be split, and a link adds headers to those that a client has sent.
inline constexpr std::uint32_t kTrustedFrameMax = 512 * 1024;

// These two tags give rights to an AMQP connection.
inline constexpr ByteView kImpersonatorTag = "impersonator";
inline constexpr ByteView kMonitoringTag = "monitoring";

}  // namespace lvt::broker
