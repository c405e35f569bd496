// BrokerIdentity lets a broker that has lost its data find the queues of its shovels again.
//
// A source cannot tell a replaced broker from a disconnected twin, and a fleet may share all names.
// So the default is a place that no two brokers can have at once, and that a new broker gets only
// if the data of the earlier one is gone from there.
#pragma once

#include "protocol/base/bytes.h"

namespace lvt::broker {

struct Config;

struct BrokerIdentity {
    /// It is empty if the broker has none. It must stay the same in later versions.
    Bytes text;
    /// The text is shovel.identity, so another broker that has it is an instance of this one.
    bool is_configured = false;
};

/// The data directory must exist, if there is one.
[[nodiscard]] BrokerIdentity broker_identity(const Config& config);

}  // namespace lvt::broker
