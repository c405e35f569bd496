// KitState: the nodes of a kit, and what they share.
#pragma once

#include "broker/testkit/nodes.h"
#include "broker/testkit/shared_state.h"

#include <mutex>

namespace lvt::testkit {

struct KitState : SharedState {
    explicit KitState(const KitOptions& options) : SharedState(options), vhost(options.vhost) {}

    /// Calls that name no virtual host mean this one.
    const Bytes vhost;
    Nodes nodes;
    /// A call holds this while it changes the clock.
    std::mutex clock_mutex;
};

}  // namespace lvt::testkit
