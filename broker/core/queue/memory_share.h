// MemoryShare: what one thing takes of memory, in a gauge that others count in too. It leaves the gauge when it goes.
#pragma once

#include <cstdint>
#include <utility>

namespace lvt::broker {

class MemoryShare {
public:
    MemoryShare() = default;
    ~MemoryShare() { clear(); }
    MemoryShare(MemoryShare&& other) noexcept
        : gauge_(other.gauge_), bytes_(std::exchange(other.bytes_, 0)) {}
    MemoryShare& operator=(MemoryShare&& other) noexcept {
        clear();
        gauge_ = other.gauge_;
        bytes_ = std::exchange(other.bytes_, 0);
        return *this;
    }

    std::uint64_t bytes() const { return bytes_; }
    /// Always the same gauge, which must outlive this.
    void add(std::uint64_t& gauge, std::uint64_t bytes) {
        gauge_ = &gauge;
        gauge += bytes;
        bytes_ += bytes;
    }
    /// At most bytes().
    void remove(std::uint64_t bytes) {
        if (gauge_) *gauge_ -= bytes;
        bytes_ -= bytes;
    }
    void clear() { remove(bytes_); }

private:
    std::uint64_t* gauge_ = nullptr;
    std::uint64_t bytes_ = 0;
};

}  // namespace lvt::broker
