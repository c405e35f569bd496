// Spread: bytes in several buffers that are written consecutively.
//
//     own ... | lent ... | own ... | lent ... | own ...
//
// A large body is written from the message that holds it, because a copy would cost as much as the
// write.
#pragma once

#include "protocol/base/bytes.h"
#include "protocol/base/shared_bytes.h"

#include <cstddef>
#include <memory>
#include <span>
#include <utility>
#include <vector>

namespace lvt::storage {

/// Smaller parts are copied, which is cheaper than keeping a reference to them.
inline constexpr std::size_t kLentBytesMin = std::size_t{32} * 1024;

/// Describes borrowed bytes that are inserted between a Spread's own bytes.
struct Lent {
    /// This many own bytes precede the borrowed ones.
    std::size_t own_before = 0;
    ByteView octets;
};

/// Calls visit(ByteView) for each part that is not empty, in order. `lent` is ascending.
template <class Visit>
void for_each_part(ByteView own, std::span<const Lent> lent, Visit&& visit) {
    std::size_t at = 0;
    for (const Lent& one : lent) {
        if (one.own_before > at) visit(own.substr(at, one.own_before - at));
        if (!one.octets.empty()) visit(one.octets);
        at = one.own_before;
    }
    if (at < own.size()) visit(own.substr(at));
}

class Spread {
public:
    Spread() = default;
    Spread(Bytes own) : own_(std::move(own)) {}  // NOLINT(google-explicit-constructor)
    /// `lender` keeps the borrowed bytes alive. `lent` must ascend by position.
    Spread(Bytes own, std::vector<Lent> lent, std::shared_ptr<const void> lender)
        : own_(std::move(own)), lent_(std::move(lent)) {
        if (lender) lenders_.push_back(std::move(lender));
        for (const Lent& one : lent_) lent_bytes_ += one.octets.size();
    }

    std::size_t size() const { return own_.size() + lent_bytes_; }
    bool empty() const { return size() == 0; }

    /// Returns the own bytes. What is appended to them follows all parts so far.
    Bytes& own() { return own_; }
    const Bytes& own() const { return own_; }
    std::span<const Lent> lent() const { return lent_; }
    void append(const SharedBytes& octets) {
        if (octets.size() < kLentBytesMin) {
            own_.append(octets);
            return;
        }
        lent_.push_back({own_.size(), octets});
        lent_bytes_ += octets.size();
        lenders_.push_back(octets.owner());
    }

    template <class Visit>
    void for_each_part(Visit&& visit) const {
        storage::for_each_part(own_, lent_, std::forward<Visit>(visit));
    }

    /// Returns all parts as one buffer.
    Bytes join() && { return lent_.empty() ? std::move(own_) : join(); }
    Bytes join() const& {
        Bytes all;
        all.reserve(size());
        for_each_part([&](ByteView part) { all.append(part); });
        return all;
    }

private:
    Bytes own_;
    std::vector<Lent> lent_;
    std::size_t lent_bytes_ = 0;
    std::vector<std::shared_ptr<const void>> lenders_;
};

}  // namespace lvt::storage
