// LeaseRenewal asks for this node's lease (cluster/node/leases.h), and passes it to the core. It
// runs on the core's thread, so a core that hangs renews nothing.
#pragma once

#include "broker/core/core.h"
#include "broker/member/cluster_server.h"
#include "broker/net/lanes/core_thread.h"

namespace lvt::broker {

class LeaseRenewal {
public:
    /// The arguments must outlive it, and the thread's loop must stop before it is destroyed. The
    /// core has no lease from now on until the first grant.
    LeaseRenewal(Core& core, CoreThread& thread, ClusterServer& server, const Clock& clock);

    /// Asks at once, which also tells the leader how much of its log the core has applied.
    void ask();
    /// It must be called between two turns.
    void on_grant(const cluster::LeaseGrant& grant);

private:
    Core& core_;
    CoreThread& thread_;
    ClusterServer& server_;
    const Clock& clock_;
    const ClusterNode self_;
    Milliseconds until_{0};
    LoopTimer timer_;
};

}  // namespace lvt::broker
