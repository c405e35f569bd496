#include "broker/session/output_buffer.h"

#include "protocol/base/assert.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <utility>

namespace lvt::broker {
namespace {

constexpr std::size_t kFirstBytes = 512;
/// More than this is not expected of the next filling, however large one was.
constexpr std::size_t kExpectedMax = 512 * 1024;
/// Those up to this size have a spare of their own, so that an answer does not take the place of deliveries.
constexpr std::size_t kSmallBytes = 1024;
constexpr std::size_t kSpareMax = 64 * 1024;

/// What this thread has emptied last, still warm in its caches: it fills one connection's output after the other.
struct SpareOctets {
    std::unique_ptr<char[]> octets;
    std::size_t capacity = 0;

    /// Not much more than wanted: a client that does not read would keep it.
    bool suits(std::size_t wanted) const { return capacity >= wanted && capacity / 4 <= wanted; }
};

SpareOctets& spare_for(std::size_t capacity) {
    thread_local std::array<SpareOctets, 2> spares;
    return spares[capacity > kSmallBytes ? 1 : 0];
}

}  // namespace

void OutputBuffer::append(ByteView octets) {
    std::memcpy(reserve(octets.size()), octets.data(), octets.size());
    commit(octets.size());
}

void OutputBuffer::append_shared(const MessagePtr& owner, ByteView octets) {
    const std::size_t own_before = end_ - begin_ - own_placed_;
    bodies_.push_back({owner, octets, own_before});
    own_placed_ += own_before;
    body_bytes_ += octets.size();
}

std::size_t OutputBuffer::gather(std::span<ByteView> pieces) const {
    std::size_t count = 0;
    const char* own = octets_.get() + begin_;
    const auto add = [&](ByteView piece) {
        if (!piece.empty() && count < pieces.size()) pieces[count++] = piece;
    };
    for (std::size_t i = 0; i < bodies_.size() && count < pieces.size(); ++i) {
        const SharedBody& body = bodies_[i];
        add({own, body.own_before});
        add(body.octets);
        own += body.own_before;
    }
    add({own, end_ - begin_ - own_placed_});
    return count;
}

void OutputBuffer::consume(std::size_t size) {
    ASSERT(size <= this->size());
    while (size > 0 && !bodies_.empty()) {
        SharedBody& next = bodies_.front();
        const std::size_t own = std::min(size, next.own_before);
        begin_ += own;
        next.own_before -= own;
        own_placed_ -= own;
        size -= own;
        const std::size_t shared = std::min(size, next.octets.size());
        next.octets.remove_prefix(shared);
        body_bytes_ -= shared;
        size -= shared;
        if (next.own_before == 0 && next.octets.empty()) bodies_.pop_front();
    }
    begin_ += size;
    if (empty()) clear();
}

void OutputBuffer::clear() {
    bodies_.clear();
    body_bytes_ = own_placed_ = 0;
    expected_ = std::min(kExpectedMax, std::max(end_ + end_ / 4, expected_ - expected_ / 8));
    if (capacity_ > 0 && capacity_ <= kSpareMax)
        spare_for(capacity_) = {std::move(octets_), capacity_};
    begin_ = end_ = capacity_ = 0;
    octets_.reset();
}

[[gnu::noinline]] void OutputBuffer::make_room(std::size_t size) {
    const std::size_t used = end_ - begin_;
    if (used + size <= capacity_ && begin_ >= capacity_ / 2) {
        std::memmove(octets_.get(), octets_.get() + begin_, used);
    } else {
        const std::size_t wanted = std::max({kFirstBytes, expected_, capacity_ * 2, used + size});
        SpareOctets bigger;
        if (SpareOctets& spare = spare_for(wanted); spare.suits(wanted))
            std::swap(bigger, spare);
        else
            bigger = {std::unique_ptr<char[]>(new char[wanted]), wanted};
        if (used > 0) std::memcpy(bigger.octets.get(), octets_.get() + begin_, used);
        octets_ = std::move(bigger.octets);
        capacity_ = bigger.capacity;
    }
    begin_ = 0;
    end_ = used;
}

}  // namespace lvt::broker
