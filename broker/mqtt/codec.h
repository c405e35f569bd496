// Makes the names of MQTT's codec visible to its session.
#pragma once

#include "protocol/mqtt/client_packets.h"
#include "protocol/mqtt/server_packets.h"
#include "protocol/mqtt/topic.h"

namespace lvt::broker::mqtt {

using namespace lvt::mqtt;

}  // namespace lvt::broker::mqtt
