// TransferConsumer: subscribes to a transfer's source, or polls it, while the transfer wants
// messages, and cancels its consumer otherwise. Received messages are still forwarded then.
#pragma once

#include "broker/links/transfer/transfer_position.h"

namespace lvt::broker {

class TransferConsumer {
public:
    TransferConsumer(
        const Clock& clock, std::uint16_t prefetch, AckMode ack_mode, const HeldMessages& held,
        TransferPosition& position)
        : clock_(clock),
          prefetch_(prefetch),
          ack_mode_(ack_mode),
          held_(held),
          position_(position) {}

    // These are three independent reasons to have no consumer.
    void pause(bool paused);
    /// The destination takes no messages.
    void hold_back(bool held_back);
    /// The link waits for its turn (see SourceGate).
    void suspend(bool suspended);
    bool is_paused() const { return paused_; }
    bool is_held_back() const { return held_back_; }
    bool is_suspended() const { return suspended_; }

    /// Requests messages from a polled source, as far as the prefetch count allows. The transfer
    /// continues by itself until the queue is empty.
    void poll();
    /// Replaces the consumer. Earlier deliveries stay unacknowledged, so the order is preserved.
    void set_prefetch(std::uint16_t prefetch);
    /// Returns whether the source has accepted the consumer, or is attached and not needed.
    bool is_ready() const { return source_ && (consuming_ || paused_ || held_back_); }
    /// Returns whether no message is held, and none is on its way from a cancelled consumer.
    bool is_drained() const { return held_.empty() && !cancelling_; }

    // Only Transfer calls the following functions.

    void attach(AmqpEndpoint& source, Subscription subscription, ChannelEvents events);
    void detach();
    /// It is null while the source is detached.
    AmqpEndpoint* source() const { return source_; }
    const Subscription& subscription() const { return subscription_; }
    /// Subscribes, polls or cancels, as the transfer's state requires.
    void update();
    /// Returns whether the error says that the source is no stream.
    bool rejects_offset(const EndpointError& error) const;
    /// A trial starts with a prefetch count of 1, which on_moved() raises.
    void set_trial(bool is_on);
    void on_moved(std::uint64_t count);

private:
    void get_more();
    void cancel();
    void subscribe();

    const Clock& clock_;
    std::uint16_t prefetch_;
    const AckMode ack_mode_;
    const HeldMessages& held_;
    TransferPosition& position_;
    AmqpEndpoint* source_ = nullptr;
    Subscription subscription_;
    /// Replies to calls hold a weak reference, which expires when the source is detached.
    std::shared_ptr<bool> attachment_;
    /// It is empty while there is no consumer.
    Bytes consumer_tag_;
    bool consuming_ = false;
    bool cancelling_ = false;
    /// This many calls of basic.get await their reply.
    std::size_t gets_ = 0;
    /// The last reply to basic.get had no message.
    bool is_source_empty_ = false;
    /// basic.consume was sent with an offset or a time, and has no reply yet.
    bool tries_offset_ = false;
    bool paused_ = false;
    bool held_back_ = false;
    bool suspended_ = false;
    /// Unless it is 0, this replaces a larger prefetch count.
    std::uint32_t trial_prefetch_ = 0;
    std::uint64_t moved_on_trial_ = 0;
};

}  // namespace lvt::broker
