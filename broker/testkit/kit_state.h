// KitState: what the nodes of a kit share.
#pragma once

#include "broker/testkit/fault_rules.h"
#include "broker/testkit/kit_clock.h"
#include "broker/testkit/nodes.h"
#include "broker/testkit/record.h"

#include <mutex>

namespace lvt::testkit {

struct KitState {
    explicit KitState(std::size_t record_bytes_max) : record(record_bytes_max) {}

    KitClock clock;
    Record record;
    FaultRules rules;
    Nodes nodes;
    /// A call holds this while it changes the clock.
    std::mutex clock_mutex;
};

}  // namespace lvt::testkit
