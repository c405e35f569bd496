// TransferSender: publishes a transfer's held messages, and marks them as the destination confirms
// or refuses them. After a refusal it publishes nothing until resume().
#pragma once

#include "broker/links/transfer/transfer_memory.h"
#include "broker/links/transfer/transfer_options.h"

namespace lvt::broker {

class TransferSender {
public:
    TransferSender(
        const Clock& clock, const TransferOptions& options, HeldMessages& held,
        TransferMemory& memory)
        : clock_(clock), options_(options), held_(held), memory_(memory) {}

    /// Publishes again after a refusal, at first one message at a time.
    void resume();
    /// Publishes nothing more. What the destination still confirms is acknowledged.
    void stop() { is_stopped_ = true; }
    /// Stops publishing until Transfer::end_aside(), so that the first held message can be stored
    /// elsewhere. Nothing may be in flight.
    void set_first_aside() { first_is_aside_ = true; }
    /// Returns the number of publishes that await their confirm.
    std::size_t in_flight() const { return in_flight_; }
    /// Returns whether the first held message was the only publish in flight when the destination
    /// was lost.
    bool was_first_alone() const { return was_first_alone_; }

    // Only Transfer calls the following functions.

    /// Adds its own handlers of returns and confirms to the events.
    void attach(AmqpEndpoint& destination, ChannelEvents events);
    void detach();
    void publish();
    void end_aside(bool stored);
    /// Ignores the confirms of all publishes so far, because their messages are about to be dropped.
    void forget_sent();
    void forget_refusal();
    /// One of these must be called when held messages have been removed.
    void on_first_removed() { next_ -= next_ > 0 ? 1 : 0; }
    void on_any_removed() { next_ = 0; }
    /// Returns whether a message is refused, and nothing is in flight.
    bool is_refused() const { return refusal_ && in_flight_ == 0; }
    bool has_new_refusal() const { return is_refused() && !refusal_reported_; }
    /// Returns each refusal once, as soon as nothing is in flight.
    std::optional<TransferRefusal> take_refusal();
    /// Returns whether the destination blocks publishers, or has refused or failed and confirmed
    /// nothing since.
    bool is_stalled() const {
        return stalled_ || (destination_ && !destination_->blocked_reason().empty());
    }
    std::uint64_t output_bytes() const { return destination_ ? destination_->output_memory() : 0; }

private:
    bool publish_until_short();
    void on_return(const CarriedMessage& message);
    void on_confirm(std::uint64_t number, bool multiple, bool accepted);

    const Clock& clock_;
    const TransferOptions& options_;
    HeldMessages& held_;
    TransferMemory& memory_;
    AmqpEndpoint* destination_ = nullptr;
    /// No held message before this index is waiting.
    std::size_t next_ = 0;
    /// These are the publishes from number first_number_ on; null once confirmed or refused.
    std::deque<HeldMessage*> sent_;
    std::uint64_t first_number_ = 1;
    std::size_t in_flight_ = 0;
    /// This limits in_flight_. It grows with each confirm from `careful_until_` on.
    std::size_t window_ = 1;
    Milliseconds careful_until_{0};
    std::optional<TransferRefusal> refusal_;
    bool refusal_reported_ = false;
    bool stalled_ = false;
    bool first_is_aside_ = false;
    bool is_stopped_ = false;
    bool was_first_alone_ = false;
};

}  // namespace lvt::broker
