// HeldMessages: the messages that a transfer has received and not acknowledged yet, in their order.
// While the transfer waits, their bodies are on disk.
#pragma once

#include "broker/amqp_client/endpoint.h"

#include <deque>
#include <optional>
#include <utility>

namespace lvt::broker {

/// Says how a destination has refused a message.
enum class TransferRefusal : std::uint8_t { unroutable, nacked, rejected };

struct HeldMessage {
    enum class State : std::uint8_t { waiting, sent, returned, confirmed };

    CarriedMessage message;
    /// It is 0 if the source expects no acknowledgement.
    std::uint64_t tag = 0;
    std::uint64_t bytes = 0;
    std::optional<std::int64_t> offset = std::nullopt;
    /// It is set only with `offset`.
    std::uint32_t checksum = 0;
    State state = State::waiting;
    /// It is left from an earlier connection to the source, which will deliver it again.
    bool is_probe = false;
};

class HeldMessages {
public:
    /// A transfer counts as waiting if no message has left for this long.
    static constexpr Milliseconds kWaitingAfter{1000};

    explicit HeldMessages(EndpointContext& context) : context_(context) {}
    HeldMessages(const HeldMessages&) = delete;
    HeldMessages& operator=(const HeldMessages&) = delete;
    ~HeldMessages() = default;

    /// The caller may change messages, but must add and remove them with the functions below.
    std::deque<HeldMessage>& all() { return all_; }
    const std::deque<HeldMessage>& all() const { return all_; }
    std::size_t size() const { return all_.size(); }
    bool empty() const { return all_.empty(); }
    void add(HeldMessage&& one);
    void remove_first();
    /// Removes all but the first `count`.
    void keep(std::size_t count);
    void remove_if(bool (*has_left)(const HeldMessage&));
    void note_moved() { moved_at_ = context_.clock.now().monotonic; }

    /// Returns the first message that is not confirmed, or null. It may be spilled.
    const CarriedMessage* first() const;
    /// Returns whether a later message might escape the refusal of first().
    bool has_other_than_first(TransferRefusal refusal) const;
    /// Returns whether a later message has less than half the size of first().
    bool has_much_smaller_than_first() const;
    /// Returns whether a message has an expiration of its own.
    bool has_expiring() const;
    bool is_waiting() const {
        return !empty() && context_.clock.now().monotonic >= moved_at_ + kWaitingAfter;
    }
    /// A message has left at this time, or arrived while none was held.
    Milliseconds moved_at() const { return moved_at_; }

    std::uint64_t bytes() const { return bytes_; }
    /// This many of bytes() are only on disk, so the context does not count them.
    std::uint64_t spilled_bytes() const { return spilled_bytes_; }
    /// Moves the bodies to disk. Returns false if that has failed.
    bool spill();
    /// Returns false if the body cannot be read.
    bool load(HeldMessage& one);

private:
    void release(const HeldMessage& one);

    EndpointContext& context_;
    std::deque<HeldMessage> all_;
    std::uint64_t bytes_ = 0;
    std::uint64_t spilled_bytes_ = 0;
    SpillFile spill_file_{context_.spill_place};
    Milliseconds moved_at_{0};
};

}  // namespace lvt::broker
