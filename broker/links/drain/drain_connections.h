// DrainConnections holds a drain's connections to the old broker ("there") and to this one
// ("here"), and the event loop that serves them while the drain waits.
#pragma once

#include "broker/amqp_client/endpoint.h"
#include "broker/net/io/event_loop.h"

#include <optional>

namespace lvt::broker {

/// A closed channel is `not_found` (404) or `invalid`, and everything else is `io`.
[[nodiscard]] Error drain_error(const EndpointError& error);

class DrainConnections {
public:
    DrainConnections() : context_(loop_, clock_) {}

    Result<void> open_there(const AmqpUrl& url);
    /// `socket` is connected to the control socket.
    Result<void> open_here(OwnedFd socket, const AmqpUrl& url);
    /// A success proves that the old broker has processed all acknowledgements.
    Result<void> close_there();

    /// Calls a method on the transfer's channel, and waits for the reply.
    Result<amqp::Method> call(AmqpEndpoint& endpoint, const amqp::Method& method);
    /// Runs the loop until `done` returns true. Fails as soon as a connection has ended.
    Result<void> wait(const std::function<bool()>& done);

    AmqpEndpoint& there() { return *there_; }
    AmqpEndpoint& here() { return *here_; }
    EndpointContext& context() { return context_; }

private:
    AmqpEndpoint::Events events();

    SystemClock clock_;
    EventLoop loop_;
    EndpointContext context_;
    std::optional<AmqpEndpoint> there_;
    std::optional<AmqpEndpoint> here_;
    /// The awaited connection has opened or closed.
    bool answered_ = false;
    std::optional<Error> lost_;
};

}  // namespace lvt::broker
