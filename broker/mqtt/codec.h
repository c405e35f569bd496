// Makes the names of MQTT's codec visible to its session.
#pragma once

#include "protocol/mqtt/client_packets.h"
#include "protocol/mqtt/server_packets.h"
#include "protocol/mqtt/topic.h"

namespace lvt::broker::mqtt {

using namespace lvt::mqtt;
// The configuration has a function of this name, which would hide it.
using lvt::mqtt::matches;

}  // namespace lvt::broker::mqtt
