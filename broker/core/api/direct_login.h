// How a shovel or a federation link logs in to its own broker.
#pragma once

#include "protocol/base/bytes.h"

namespace lvt::broker {

/// This mechanism exists only on trusted sockets (PeerInfo::owner). Its response is a user's name,
/// and there is no password. With an empty response the connection has every permission.
inline constexpr ByteView kDirectMechanism = "DIRECT";
/// Such a connection is listed with this user, as in RabbitMQ.
inline constexpr ByteView kDirectUser = "none";

}  // namespace lvt::broker
