// SizeCheck tells a message that its destination queue can never hold from a queue that is full.
//
// A broker nacks in both cases. For a queue of this broker, the check reads max-length-bytes. At
// another broker it only sees that the queue is empty and nacks all the same.
#pragma once

#include "broker/links/runtime/link.h"

namespace lvt::broker {

/// Only the links' thread may use it.
class SizeCheck {
public:
    /// With an empty `queue`, the destination is an exchange, and nothing is ever too large.
    SizeCheck(LinkContext& context, Bytes queue) : context_(context), queue_(std::move(queue)) {}

    /// Must be called after each nack. The result applies to the next one.
    void ask(AmqpEndpoint& destination, const LinkUri& uri);
    /// Forgets all results, because a message has moved.
    void reset();

    bool exceeds_limit(const CarriedMessage& message) const { return message.body_size() > limit_; }
    /// Returns whether a queue at another broker was empty after several nacks in a row.
    bool refuses_while_empty() const;

private:
    LinkContext& context_;
    const Bytes queue_;
    /// Replies hold a weak reference, which expires at reset().
    std::shared_ptr<bool> round_;
    std::uint64_t limit_ = UINT64_MAX;
    int empty_counts_ = 0;
};

}  // namespace lvt::broker
