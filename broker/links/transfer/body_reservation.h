// BodyReservation makes the transfers of one event loop take turns with large bodies.
//
// A body is read only after its size has been added to EndpointContext::held_bytes. A transfer that
// holds messages reads on while the context is within its limit. One that holds nothing may use
// three times the limit, and one of them at a time may exceed even that, in order of arrival.
#pragma once

#include "broker/amqp_client/endpoint_context.h"

namespace lvt::broker {

class BodyReservation {
public:
    /// `retry` runs from the loop when a refused reserve() may succeed.
    BodyReservation(EndpointContext& context, std::function<void()> retry);
    ~BodyReservation();
    BodyReservation(const BodyReservation&) = delete;
    BodyReservation& operator=(const BodyReservation&) = delete;

    /// `held` is what the transfer holds already, including its output.
    [[nodiscard]] bool reserve(std::uint64_t size, std::uint64_t held);
    /// Ends the reservation or the wait. A complete body counts as a held message from then on.
    void cancel();
    /// Passes the turn on once its message has left, and wakes the transfers that wait.
    void update(std::uint64_t held);

    bool is_reserved() const { return reserved_ > 0; }
    /// Returns whether the transfer holds nothing, and waits for other transfers.
    bool is_queued() const { return queued_; }

private:
    void leave_queue();
    void wake_others();

    EndpointContext& context_;
    /// The context's queue has a weak reference to it.
    const std::shared_ptr<std::function<void()>> retry_;
    std::uint64_t reserved_ = 0;
    std::uint64_t bytes_before_ = 0;
    bool queued_ = false;
    bool has_turn_ = false;
};

}  // namespace lvt::broker
