// Runs a client on the loop of one of the broker's lanes, and connects it through LocalSession.
#pragma once

#include "broker/client/local_session.h"
#include "broker/net/lanes/lane.h"

namespace lvt::api {

/// The parts of a broker that a client in its process uses. They must outlive the lane's loop.
struct LocalBroker {
    broker::Lane& lane;
    broker::EventLoop& core_loop;
    /// Gives the lane a session, or returns false. It is called on the core's thread.
    std::function<bool(broker::SessionFactory)> serve;
};

[[nodiscard]] std::unique_ptr<Host> make_local_host(LocalBroker broker, LocalAccount account);

}  // namespace lvt::api
