// MemoryBudget limits the memory that all HTTP clients together make the broker hold: request
// bodies, their parsed form, and responses that are being built or sent.
//
// A request that does not fit is rejected, with the limit's name and value. While requests are
// being rejected, the server closes connections that neither read their responses nor send their
// bodies.
#pragma once

#include "protocol/http/message.h"

#include <atomic>
#include <cstdint>
#include <string>

namespace lvt::http {

/// Any thread may use it.
class MemoryBudget {
public:
    /// `origin` explains the limit to rejected clients, for example "half of
    /// vm_memory_high_watermark".
    MemoryBudget(std::uint64_t limit_bytes, std::string origin)
        : limit_bytes_(limit_bytes), origin_(std::move(origin)) {}

    std::uint64_t limit_bytes() const { return limit_bytes_; }
    std::uint64_t used_bytes() const { return used_bytes_.load(std::memory_order_relaxed); }
    /// Returns how often a reservation has failed.
    std::uint64_t refusals() const { return refusals_.load(std::memory_order_relaxed); }

private:
    friend class MemoryShare;

    const std::uint64_t limit_bytes_;
    const std::string origin_;
    std::atomic<std::uint64_t> used_bytes_{0};
    std::atomic<std::uint64_t> refusals_{0};
};

/// The part of the budget that one request or response holds. Any thread may use it.
class MemoryShare {
public:
    /// A null `budget` means no limit.
    explicit MemoryShare(MemoryBudget* budget = nullptr) : budget_(budget) {}
    ~MemoryShare() { remove(bytes()); }
    MemoryShare(const MemoryShare&) = delete;
    MemoryShare& operator=(const MemoryShare&) = delete;

    std::uint64_t bytes() const { return bytes_.load(std::memory_order_relaxed); }
    /// Returns false, and adds nothing, if the bytes do not fit.
    [[nodiscard]] bool add(std::uint64_t bytes);
    /// Ignores the limit. It is for memory that is small or already allocated.
    void add_anyway(std::uint64_t bytes);
    void remove(std::uint64_t bytes);

    /// Returns the response to a request that needs `more_bytes` in addition: 413 if it can never
    /// fit, otherwise 503.
    [[nodiscard]] Response refusal(std::uint64_t more_bytes) const;

private:
    MemoryBudget* const budget_;
    std::atomic<std::uint64_t> bytes_{0};
};

}  // namespace lvt::http
