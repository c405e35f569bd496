// EndpointContext: what the connections and transfers of one event loop have in common.
#pragma once

#include "broker/net/io/name_resolver.h"
#include "protocol/base/clock.h"
#include "protocol/base/owned_fd.h"

#include <functional>
#include <memory>

namespace lvt::broker {

/// It must outlive its endpoints and transfers.
struct EndpointContext {
    EndpointContext(EventLoop& loop, const Clock& clock) : loop(loop), clock(clock) {}

    EventLoop& loop;
    const Clock& clock;
    /// Returns a socket on which this broker serves AMQP. A `trusted` one needs no password.
    std::function<Result<OwnedFd>(bool trusted)> connect_local;
    /// This is the most that all transfers together hold, apart from one message each.
    std::uint64_t held_bytes_max = ~std::uint64_t{0};
    std::uint64_t held_bytes = 0;
    /// The first host name creates it, because it has a thread.
    std::unique_ptr<NameResolver> resolver;
    /// Counts the connections of destroyed endpoints that are still closing.
    std::shared_ptr<std::size_t> closing = std::make_shared<std::size_t>(0);
};

}  // namespace lvt::broker
