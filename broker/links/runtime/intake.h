// Intake cancels a link's consumer while the destination does not take its messages.
//
// A consumer that stays would get each message again after every consumer timeout, until a quorum
// queue discards it. The messages that have arrived stay unacknowledged, because a requeue would
// count as a failed delivery too.
#pragma once

#include "broker/links/transfer/transfer.h"

namespace lvt::broker {

/// Only the links' thread may use it.
class Intake {
public:
    /// A further connection to the source gets the name `name`.
    Intake(EndpointContext& context, Transfer& transfer, Bytes name)
        : context_(context), transfer_(transfer), name_(std::move(name)) {}

    /// The endpoint and the URI must stay valid until forget_source().
    void use_source(AmqpEndpoint& source, const LinkUri& uri, const Subscription& subscription);
    void forget_source();

    void close();
    void open();
    bool is_closed() const { return closed_; }
    /// Must be called several times per second, with the number of messages that have moved. It
    /// closes the intake if a message has been held for long.
    void check(std::uint64_t moved);
    /// Returns whether messages wait at the source while the intake is closed.
    bool has_backlog() const { return closed_ && has_backlog_; }

private:
    /// `fragile` is a classic queue that is auto-delete, or may be.
    enum class Lifetime : std::uint8_t { unknown, asking, lasting, fragile };

    void suspend();
    void ask_type(AmqpEndpoint& endpoint);
    void ask_lifetime(AmqpEndpoint& endpoint, bool durable);
    AmqpEndpoint::OnReply while_asking(AmqpEndpoint::OnReply on_reply);
    void on_lifetime(Lifetime lifetime);
    void visit_queue();

    EndpointContext& context_;
    Transfer& transfer_;
    const Bytes name_;
    AmqpEndpoint* source_ = nullptr;
    const LinkUri* uri_ = nullptr;
    Bytes queue_;
    Lifetime lifetime_ = Lifetime::lasting;
    /// It exists while the lifetime is asked for. The source's own socket may be paused.
    std::unique_ptr<AmqpEndpoint> aside_;
    bool closed_ = false;
    bool has_backlog_ = false;
    bool awaits_count_ = false;
    Milliseconds visit_at_{0};
    /// When `moved` reaches this, all messages that were held at `held_since_` have left.
    std::uint64_t held_until_ = 0;
    Milliseconds held_since_{0};
};

}  // namespace lvt::broker
