// SharedState: what the nodes of a kit share.
#pragma once

#include "broker/testkit/faults/fault_rules.h"
#include "broker/testkit/feature_gate.h"
#include "broker/testkit/kit_clock.h"
#include "broker/testkit/kit_options.h"
#include "broker/testkit/lost_consumers.h"
#include "broker/testkit/record.h"

namespace lvt::testkit {

struct SharedState {
    explicit SharedState(const KitOptions& options)
        : record(options.record_bytes_max),
          warnings(options.show_warning),
          features(options.profile, warnings) {}

    KitClock clock;
    Record record;
    FaultRules rules;
    LostConsumers lost_consumers;
    OpenDeletes open_deletes;
    Warnings warnings;
    FeatureGate features;
};

}  // namespace lvt::testkit
