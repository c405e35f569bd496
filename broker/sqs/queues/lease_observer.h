// LeaseObserver: what the test kit learns of SQS clients. A broker without the kit has none.
#pragma once

#include "broker/core/api/command.h"
#include "broker/sqs/queues/lease_book.h"
#include "protocol/base/clock.h"

namespace lvt::sqs {

enum class LeaseEvent : std::uint8_t { received, resumed, deleted, expired };

class LeaseObserver {
public:
    /// Returns the clock of visibility timeouts, retention and deduplication. Long polls and the
    /// waits for other nodes keep the real one.
    virtual const Clock& message_clock() const = 0;
    /// The lease's delivery belongs to this channel of the endpoint's session.
    virtual void on_lease(
        broker::SessionId session, broker::ChannelId channel, const Lease& lease,
        LeaseEvent event) = 0;
    /// A client deletes the lease's message. Returns true if it must become visible instead.
    virtual bool keeps_message(
        broker::SessionId session, broker::ChannelId channel, const Lease& lease,
        ByteView receipt_handle) = 0;
    /// The endpoint is about to publish `copy` to the dead-letter queue `target`.
    virtual void on_redrive(
        broker::SessionId session, ByteView source, ByteView target,
        const broker::MessagePtr& original, const broker::MessagePtr& copy) = 0;

protected:
    ~LeaseObserver() = default;
};

}  // namespace lvt::sqs
