// Transfer consumes from a source, publishes to a destination, and acknowledges after the confirm.
// It owns a part for each of these jobs, and passes the endpoints' events to them.
//
// It never requeues. A message that the destination refuses stays here, unacknowledged at the
// source, and is published again after TransferSender::resume() or at the next destination.
#pragma once

#include "broker/links/transfer/transfer_consumer.h"
#include "broker/links/transfer/transfer_sender.h"

#include <unordered_set>

namespace lvt::broker {

/// Only the loop's thread may use it.
class Transfer {
public:
    /// Each member must be set. None may destroy the transfer.
    struct Events {
        /// The source's channel was closed, or the consumer cancelled. The source is detached.
        std::function<void(const EndpointError&)> on_source_failed;
        /// The destination's channel was closed. The destination is detached.
        std::function<void(const EndpointError&)> on_destination_failed;
        /// Nothing is in flight, and nothing is published until TransferSender::resume().
        std::function<void(TransferRefusal, const CarriedMessage&)> on_refused;
        /// `count` more messages have been acknowledged.
        std::function<void(std::uint64_t count)> on_moved;
    };

    Transfer(
        EndpointContext& context, TransferOptions options, TransferProgress progress,
        Events events);
    ~Transfer();
    Transfer(const Transfer&) = delete;
    Transfer& operator=(const Transfer&) = delete;

    const HeldMessages& held() const { return held_; }
    auto& position(this auto& self) { return self.position_; }
    auto& consumer(this auto& self) { return self.consumer_; }
    auto& memory(this auto& self) { return self.memory_; }
    auto& sender(this auto& self) { return self.sender_; }

    // An endpoint must be open, and must be detached before it is destroyed.
    void attach_source(AmqpEndpoint& source, Subscription subscription);
    void attach_destination(AmqpEndpoint& destination);
    /// Forgets the held messages, which the source delivers again. If the destination is refusing,
    /// the first is kept as a probe, to find out when that ends.
    void detach_source();
    /// Unconfirmed messages will be published again.
    void detach_destination() { sender_.detach(); }

    /// Returns whether the source has all held messages, and would send no further one.
    bool can_give_back() const;
    /// Is like detach_source(), for a source that will deliver all held messages again as if they
    /// were new. Those that the destination may have are kept, so that none arrives twice.
    void give_back();
    /// Forgets the refused copies that give_back() has kept, so that the transfer consumes again.
    void take_back();
    /// Reports that the source's queue is empty, so it will not deliver a confirmed probe again.
    void forget_passed_probes() { passed_probes_.clear(); }

    /// Publishes again after TransferSender::set_first_aside(). If the message was `stored`, it is
    /// acknowledged as if it had been confirmed.
    void end_aside(bool stored);
    /// Spills the bodies of a waiting transfer, and retries a body that waits for memory. It must
    /// be called regularly if the context has limits.
    void check_memory();

private:
    void leave_source();
    void fail_source(const EndpointError& error);
    void keep_as_probes(std::size_t count);
    bool is_passed_probe(const CarriedMessage& message);
    void on_delivery(std::uint64_t tag, CarriedMessage&& message);
    void on_large_body(std::uint64_t size);
    void admit_body();
    void advance();
    std::uint64_t acknowledge();
    void drop_first();
    void count_as_moved(const HeldMessage& one);
    void drop_unreadable();

    EndpointContext& context_;
    const TransferOptions options_;
    const Events events_;
    HeldMessages held_{context_};
    TransferPosition position_;
    TransferConsumer consumer_{
        context_.clock, options_.prefetch, options_.ack_mode, held_, position_};
    TransferMemory memory_{context_, options_.held_bytes_max, held_, [this] { advance(); }};
    TransferSender sender_{context_.clock, options_, held_, memory_};
    /// These identify the confirmed probes until the source has delivered another message.
    std::unordered_multiset<std::size_t> passed_probes_;
    /// The source does not mark the probes as redelivered.
    bool has_given_back_ = false;
};

}  // namespace lvt::broker
