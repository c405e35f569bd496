// Ring: a growable circular buffer; both ends in O(1), no allocation once it has its size.
#pragma once

#include "protocol/base/assert.h"

#include <algorithm>
#include <bit>
#include <cstddef>
#include <memory>
#include <utility>

namespace lvt {

/// T is default-constructible and movable; one that was moved from holds on to nothing.
template <class T>
class Ring {
public:
    Ring() = default;
    Ring(Ring&& other) noexcept { *this = std::move(other); }
    Ring& operator=(Ring&& other) noexcept {
        slots_ = std::move(other.slots_);
        capacity_ = std::exchange(other.capacity_, 0);
        begin_ = std::exchange(other.begin_, 0);
        size_ = std::exchange(other.size_, 0);
        return *this;
    }

    bool empty() const { return size_ == 0; }
    std::size_t size() const { return size_; }

    T& operator[](std::size_t index) { return slots_[(begin_ + index) & mask()]; }
    const T& operator[](std::size_t index) const { return slots_[(begin_ + index) & mask()]; }
    T& front() { return (*this)[0]; }
    const T& front() const { return (*this)[0]; }
    T& back() { return (*this)[size_ - 1]; }
    const T& back() const { return (*this)[size_ - 1]; }

    [[gnu::always_inline]] void push_back(T&& value) {
        if (size_ == capacity_) grow();
        slots_[(begin_ + size_++) & mask()] = std::move(value);
    }
    void push_back(const T& value) { push_back(T(value)); }
    void push_front(T value) {
        if (size_ == capacity_) grow();
        begin_ = (begin_ - 1) & mask();
        ++size_;
        slots_[begin_] = std::move(value);
    }
    T pop_front() {
        T value = std::move(slots_[begin_]);
        begin_ = (begin_ + 1) & mask();
        if (--size_ == 0) shrink();
        return value;
    }
    /// Drops the front one, which was moved from.
    void drop_front() {
        begin_ = (begin_ + 1) & mask();
        if (--size_ == 0) shrink();
    }
    T pop_back() {
        T value = std::move(back());
        if (--size_ == 0) shrink();
        return value;
    }
    /// Takes one out of the middle; what stands on its shorter side moves.
    T take(std::size_t index) {
        T value = std::move((*this)[index]);
        if (index < size_ / 2) {
            for (; index > 0; --index) (*this)[index] = std::move((*this)[index - 1]);
            begin_ = (begin_ + 1) & mask();
        } else {
            for (; index + 1 < size_; ++index) (*this)[index] = std::move((*this)[index + 1]);
        }
        if (--size_ == 0) shrink();
        return value;
    }
    /// Gives memory back that a much longer one needed.
    void fit() {
        if (capacity_ > kFirstSlots && size_ < capacity_ / 8)
            resize(std::max(kFirstSlots, std::bit_ceil(2 * size_)));
    }
    void clear() {
        if (slots_) free();
    }

    /// The place among the first `end` ones that begins what `is_before(const T&)` is false for. What it is true for stands in front.
    template <class IsBefore>
    std::size_t find_place(std::size_t end, IsBefore&& is_before) const {
        std::size_t begin = 0;
        while (begin < end) {
            const std::size_t middle = begin + (end - begin) / 2;
            if (is_before((*this)[middle]))
                begin = middle + 1;
            else
                end = middle;
        }
        return begin;
    }

private:
    static constexpr std::size_t kFirstSlots = 16;
    /// An empty ring above this gives its memory back.
    static constexpr std::size_t kKeptSlots = 4096;

    std::size_t mask() const { return capacity_ - 1; }
    [[gnu::noinline]] void grow() { resize(std::max(kFirstSlots, capacity_ * 2)); }
    [[gnu::noinline]] void free() { *this = {}; }
    void resize(std::size_t slots) {
        auto other = std::make_unique<T[]>(slots);
        for (std::size_t i = 0; i < size_; ++i) other[i] = std::move((*this)[i]);
        slots_ = std::move(other);
        capacity_ = slots;
        begin_ = 0;
    }
    void shrink() {
        if (capacity_ > kKeptSlots) clear();
    }

    /// Not a vector, whose size is a division at each access.
    std::unique_ptr<T[]> slots_;
    std::size_t capacity_ = 0;  // or a power of two
    std::size_t begin_ = 0;
    std::size_t size_ = 0;
};

}  // namespace lvt
