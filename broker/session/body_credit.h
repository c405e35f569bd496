// BodyCredit bounds the bodies that are on their way into a broker: those that have arrived in part,
// publishes that wait in the core, and messages and copies that the journal has not synced. A
// connection takes credit before it reads its socket, so other bodies stay in their sockets.
//
// A connection gets credit while all others together hold less than the limit. So the last one that
// got any can always complete its body, and the limit is exceeded by one connection's share at
// most. For a connection that holds deliveries, the limit is higher by one such share, because its
// acks may be behind its results.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <utility>

namespace lvt::broker {

/// Any thread may use it, unless a function says otherwise.
class BodyCredit {
public:
    /// A connection must send so much in so many calls of on_second(), while others wait for it.
    static constexpr std::uint64_t kProgressBytesMin = std::uint64_t{1} << 20;
    static constexpr int kStallSeconds = 10;

    /// `wake` makes every connection call can_read() and must_close() again. Any thread calls it.
    BodyCredit(
        std::uint64_t limit_bytes, std::uint64_t message_bytes_max, std::function<void()> wake);

    std::uint64_t used_bytes() const { return used_; }
    /// Connections get no credit beyond this.
    std::uint64_t bytes_max() const { return limit_bytes_ + 2 * share_bytes_max_; }
    /// Returns the part of used_bytes() that is not in any queue yet.
    std::uint64_t unadmitted_bytes() const { return used_without(unsynced_bytes_); }

    // Only the core's thread may call the following functions.

    /// Reports the publishes that wait in the core, and what the journal has not synced.
    void set_core_bytes(std::uint64_t deferred_bytes, std::uint64_t unsynced_bytes);
    void on_second();

private:
    friend class BodyShare;

    std::uint64_t limit_for(bool is_worker) const {
        return limit_bytes_ + (is_worker ? share_bytes_max_ : 0);
    }
    std::uint64_t used_without(std::uint64_t bytes) const;
    /// Takes `bytes` if less than `ceiling` is used.
    bool take(std::uint64_t bytes, std::uint64_t ceiling);
    void give_back(std::uint64_t bytes);
    /// Returns true if less than `ceiling` is used. Otherwise `wake` is called when that is so.
    bool await(std::uint64_t ceiling);

    const std::uint64_t limit_bytes_;
    const std::uint64_t share_bytes_max_;
    const std::function<void()> wake_;
    std::atomic<std::uint64_t> used_{0};
    std::atomic<std::uint64_t> unsynced_bytes_{0};
    /// This is the highest ceiling that a connection awaits, or 0.
    std::atomic<std::uint64_t> awaited_{0};
    /// This counts the checks for stalls. Consecutive numbers belong to one shortage.
    std::atomic<std::uint64_t> check_{0};
    std::uint64_t core_bytes_ = 0;
    int short_seconds_ = 0;
};

/// The input that one connection has buffered, and its credit. Only its lane's thread uses it.
class BodyShare {
public:
    /// A connection may buffer so much without credit, so that its acks and methods are always read.
    static constexpr std::uint64_t kFreeBytes = 1024;

    /// Without a credit there is no limit.
    explicit BodyShare(BodyCredit* credit);
    ~BodyShare() { set(0), settle(); }
    BodyShare(const BodyShare&) = delete;
    BodyShare& operator=(const BodyShare&) = delete;

    /// Lets the connection send a message of any size.
    void lift_limit() { bytes_max_ = UINT64_MAX; }
    /// Returns how many bytes may be read now, which is at most `wanted`.
    template <class HoldsDeliveries>
    std::size_t reserve(std::size_t wanted, const HoldsDeliveries& holds_deliveries) {
        if (!credit_) return wanted;
        settle();
        if (const std::size_t taken = take(wanted)) [[likely]]
            return taken;
        is_worker_ = is_worker_ || holds_deliveries();
        return reserve_when_short(wanted);
    }
    /// Returns false if reserve() has returned 0, and would do so again.
    template <class HoldsDeliveries>
    bool can_read(const HoldsDeliveries& holds_deliveries) {
        if (!is_short_ || bytes_ < kFreeBytes) [[likely]]
            return true;
        is_worker_ = is_worker_ || holds_deliveries();
        return credit_->await(ceiling());
    }
    /// Returns true if the last read had no credit.
    bool is_short() const { return is_short_; }

    // These report what the protocol has buffered.
    void add(std::uint64_t bytes) { set(bytes_ + bytes); }
    void remove(std::uint64_t bytes) { set(bytes_ - bytes); }
    void set(std::uint64_t bytes) {
        progress_bytes_ += bytes < bytes_ ? BodyCredit::kProgressBytesMin : bytes - bytes_;
        bytes_ = bytes;
    }
    /// Gives back the credit that the buffered input does not need.
    void settle() {
        if (taken_bytes_ > 0) give_back_unused();
    }

    bool has_credit() const { return taken_bytes_ > 0; }
    /// Returns true if the connection has more incomplete input than any message needs, or keeps
    /// others waiting without sending. Requires has_credit(). `is_read` is false while the broker
    /// makes the connection wait.
    bool must_close(bool is_read);

private:
    std::uint64_t ceiling() const { return credit_->limit_for(is_worker_) + taken_bytes_; }
    std::size_t take(std::size_t wanted);
    std::size_t reserve_when_short(std::size_t wanted);
    void give_back_unused();

    BodyCredit* credit_;
    std::uint64_t bytes_max_;
    std::uint64_t bytes_ = 0;
    std::uint64_t taken_bytes_ = 0;
    /// The connection has sent so much since BodyCredit's check of this number.
    std::uint64_t progress_bytes_ = 0;
    std::uint64_t check_ = 0;
    /// The higher limit applies, until the connection has given all its credit back.
    bool is_worker_ = false;
    bool is_short_ = false;
};

}  // namespace lvt::broker
