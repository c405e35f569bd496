// ExclusiveQueue collects the messages of a src-exchange while the cluster has a member of version
// 0.3.0, which would forget the name of a durable queue. Afterwards it hands over to OwnQueues.
#pragma once

#include "broker/links/shovel/own_queues.h"

namespace lvt::broker {

/// Only the links' thread may use it.
class ExclusiveQueue {
public:
    /// `end` and `successor` must outlive it.
    ExclusiveQueue(const ShovelEnd& end, OwnQueues& successor, OwnQueues::Failed failed)
        : end_(end), successor_(successor), failed_(std::move(failed)) {}

    /// Declares and binds the queue. The endpoint and the URI must stay valid until forget_source().
    void prepare(AmqpEndpoint& source, const LinkUri& uri, const OwnQueues::Ready& ready);
    void forget_source() { state_ = State::absent; }
    /// Takes the next step, and returns true once the queue has delivered its last message. The
    /// successor is bound before this queue is unbound, so a message may arrive twice but is not lost.
    bool hand_over();

private:
    enum class State : std::uint8_t { absent, bound, waiting, draining, empty };

    void unbind();
    void count();

    const ShovelEnd& end_;
    OwnQueues& successor_;
    const OwnQueues::Failed failed_;
    AmqpEndpoint* source_ = nullptr;
    const LinkUri* uri_ = nullptr;
    Bytes name_;
    State state_ = State::absent;
};

}  // namespace lvt::broker
