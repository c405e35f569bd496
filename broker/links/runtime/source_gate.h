// SourceGate keeps a link from consuming while that would take too much of this node's memory.
//
// A consumer at this broker makes its queue load about two messages before the link reads any. So
// links with a backlog here subscribe one after the other, and those with large messages take turns.
//
// A link that waits for its destination takes no part in these turns. Its unacknowledged messages
// stay in the memory of their queue, so it gives them back when other links have large ones too.
//
// A link that has met a message that can never fit subscribes again only when the limit has risen
// or the queue has shrunk, because each attempt counts against the message's delivery limit.
#pragma once

#include "broker/links/runtime/link.h"

#include <deque>

namespace lvt::broker {

class SourceGate;

/// The gates of all links share this.
struct SourceTurns {
    std::deque<SourceGate*> waiting;
    /// This link has subscribed, and the size of its messages is not known yet.
    SourceGate* probing = nullptr;
    // These estimate what this broker's queues keep in memory for the links that move messages, and
    // for those that wait for their destination.
    std::uint64_t loaded_bytes = 0;
    std::uint64_t waiting_bytes = 0;
};

/// Only the links' thread may use it.
class SourceGate {
public:
    /// `reconnect` must end the source's connection, and make a new one.
    SourceGate(LinkContext& context, Transfer& transfer, std::function<void()> reconnect)
        : context_(context), transfer_(transfer), reconnect_(std::move(reconnect)) {}
    ~SourceGate();
    SourceGate(const SourceGate&) = delete;
    SourceGate& operator=(const SourceGate&) = delete;

    /// Must be called before the source is attached to the transfer.
    void attach(AmqpEndpoint& source, const LinkUri& uri, const Bytes& queue);
    /// Must be called before the source's endpoint is destroyed.
    void detach();
    /// The transfer has met a body of this size, which is above the limit.
    void on_too_large(std::uint64_t size) { too_large_ = size; }
    /// Must be called several times per second, and after messages have moved.
    void update();

    /// Returns whether the link should give its messages back (see kLinkChannel). With
    /// `meets_alarm`, this broker is the destination too, and blocks the link.
    bool must_give_back(bool meets_alarm) const;
    /// Says why the link has been unable to consume for long, or returns an empty string.
    std::string obstacle() const;

private:
    /// A link rests while its destination takes no messages, and needs a new turn afterwards.
    enum class State : std::uint8_t { open, resting, counting, waiting, probing, too_large };

    Milliseconds now() const { return context_.endpoints.clock.now().monotonic; }
    void inspect();
    void count();
    void on_count(std::uint64_t messages);
    void enter(State state);
    void weigh();
    void charge(std::uint64_t bytes, bool waits);
    /// Returns how much the queues may keep in memory for waiting links.
    std::uint64_t waiting_bytes_max() const;
    bool must_yield() const;
    void admit_next();

    LinkContext& context_;
    Transfer& transfer_;
    const std::function<void()> reconnect_;
    AmqpEndpoint* source_ = nullptr;
    Bytes vhost_;
    Bytes queue_;
    /// Callbacks hold a weak reference, which expires when the source is detached.
    std::shared_ptr<bool> attachment_;
    State state_ = State::open;
    Milliseconds since_{0};
    bool is_local_ = false;
    bool is_direct_ = false;
    /// Another node leads the queue.
    bool is_elsewhere_ = false;
    /// The queue may drop or overtake a message that is given back.
    bool may_disturb_ = false;
    /// The queue is no stream, and outlives its consumer.
    bool may_cancel_ = false;
    bool asking_ = false;
    // These are the link's parts of the two sums in SourceTurns. One of them is 0.
    std::uint64_t loaded_bytes_ = 0;
    std::uint64_t waiting_bytes_ = 0;
    Milliseconds loaded_at_{0};
    std::uint64_t forwarded_before_ = 0;
    /// This is the size of a message that did not fit, or 0.
    std::uint64_t too_large_ = 0;
    std::uint64_t highest_count_ = 0;
    bool has_shrunk_ = false;
};

}  // namespace lvt::broker
