// EndpointContext: what the connections and transfers of one event loop have in common.
#pragma once

#include "broker/amqp_client/spill_file.h"
#include "broker/net/io/name_resolver.h"
#include "protocol/base/clock.h"
#include "protocol/base/owned_fd.h"

#include <deque>
#include <functional>
#include <map>
#include <memory>

namespace lvt::broker {

/// It must outlive its endpoints and transfers.
struct EndpointContext {
    EndpointContext(EventLoop& loop, const Clock& clock) : loop(loop), clock(clock) {}

    EventLoop& loop;
    const Clock& clock;
    /// Returns a socket on which this broker serves AMQP. A `trusted` one needs no password.
    std::function<Result<OwnedFd>(bool trusted)> connect_local;
    /// Above this, a transfer that holds a message reads no more (see BodyReservation).
    std::uint64_t held_bytes_max = ~std::uint64_t{0};
    /// Counts held messages, reserved bodies, and the output of all connections, unless spilled.
    std::uint64_t held_bytes = 0;
    /// A larger body is never read.
    std::uint64_t body_bytes_max = ~std::uint64_t{0};
    // Only BodyReservation uses these three. `turn_bytes` is 0 while the turn is free.
    std::deque<std::weak_ptr<std::function<void()>>> waiting_readers;
    std::uint64_t turn_bytes = 0;
    bool wakes_readers = false;
    SpillPlace spill_place;
    /// The first connection creates it.
    std::unique_ptr<NameResolver> resolver;
    /// Each link keeps a function here, under its address, that shortens its reconnect delays. Only
    /// the test kit's clock causes a call.
    std::map<const void*, std::function<void(Milliseconds)>> delay_skippers;
    /// Counts the connections of destroyed endpoints that are still closing.
    std::shared_ptr<std::size_t> closing = std::make_shared<std::size_t>(0);
};

}  // namespace lvt::broker
