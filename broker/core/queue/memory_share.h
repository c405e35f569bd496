// MemoryShare counts the memory of one object in a shared gauge, and subtracts it on destruction.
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
    /// Every call must pass the same gauge, which must outlive this object.
    void add(std::uint64_t& gauge, std::uint64_t bytes) {
        gauge_ = &gauge;
        gauge += bytes;
        bytes_ += bytes;
    }
    /// Requires that `bytes` is at most bytes().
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
