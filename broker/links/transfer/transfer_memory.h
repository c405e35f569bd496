// TransferMemory: keeps a transfer within the memory of its context. It admits large bodies, and
// decides when the held bodies move to disk and back.
//
// `output_bytes` is the memory of the publishes that wait for the destination's socket.
#pragma once

#include "broker/links/transfer/body_reservation.h"
#include "broker/links/transfer/held_messages.h"

namespace lvt::broker {

/// Explains that a body exceeds EndpointContext::body_bytes_max.
[[nodiscard]] std::string too_large_text(std::uint64_t size, std::uint64_t limit);

class TransferMemory {
public:
    /// `on_turn` runs when a body that has waited for memory may try again.
    TransferMemory(
        EndpointContext& context, std::uint64_t share_bytes, HeldMessages& held,
        const std::function<void()>& on_turn)
        : context_(context),
          share_bytes_(share_bytes),
          held_(held),
          reservation_(context, on_turn),
          reloading_(context, on_turn) {}

    /// Returns the size of the largest body that has arrived or waited since the last call. Those
    /// that fit one frame count as 0.
    std::uint64_t take_largest_body() { return std::exchange(largest_body_, large_body_); }
    /// Returns the size of a body above the limit since the last call, or 0. It has detached the
    /// source, unless the source cannot keep it anyway; then it was discarded.
    std::uint64_t take_too_large() { return std::exchange(too_large_, 0); }
    std::optional<Milliseconds> waits_since() const {
        if (reloading_.is_queued()) return held_.moved_at();
        return reservation_.is_queued() ? std::optional(large_body_at_) : std::nullopt;
    }

    // Only Transfer and TransferSender call the following functions.

    /// The source waits with a body of this size until admit_body() lets it continue.
    void begin_large_body(std::uint64_t size);
    void end_large_body();
    /// Returns the size of the large body that waits or is being read, or 0.
    std::uint64_t large_body() const { return large_body_; }
    void note_too_large(std::uint64_t size) { too_large_ = size; }
    bool awaits_admission() const { return large_body_ > 0 && !reservation_.is_reserved(); }
    /// Returns true if the large body has its memory now.
    bool admit_body(std::uint64_t output_bytes);
    /// Returns true if the source must not be read.
    bool is_full() const;
    void update(std::uint64_t output_bytes);

    /// Spills the bodies of a waiting transfer. A body that was just loaded stays for its confirm,
    /// unless `is_refused`.
    void spill(bool is_refused, std::uint64_t output_bytes);
    /// Loads bodies if the disk is short of space.
    void leave_short_disk();
    /// Loads a spilled body. Returns false if it waits for memory, or cannot be read.
    bool reload(HeldMessage& one, std::uint64_t bytes_on_their_way);
    void cancel_reload() { reloading_.cancel(); }
    bool has_unreadable() const { return has_unreadable_; }
    void forget_unreadable() { has_unreadable_ = false; }
    /// Returns true if a body waits for memory, or may do so.
    bool has_waiting_body() const {
        return large_body_ > 0 || held_.spilled_bytes() > 0 || reloading_.is_queued();
    }

private:
    bool holds_its_share() const;
    void reserve_for(std::uint64_t bytes);
    bool load(HeldMessage& one);

    EndpointContext& context_;
    const std::uint64_t share_bytes_;
    HeldMessages& held_;
    BodyReservation reservation_;
    /// A spilled body takes its turn with this before it is loaded.
    BodyReservation reloading_;
    std::uint64_t large_body_ = 0;
    Milliseconds large_body_at_{0};
    std::uint64_t largest_body_ = 0;
    std::uint64_t too_large_ = 0;
    /// Nothing is spilled before this time.
    Milliseconds spill_at_{0};
    bool has_unreadable_ = false;
};

}  // namespace lvt::broker
