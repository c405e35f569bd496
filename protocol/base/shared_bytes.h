// SharedBytes: octets that nobody changes any more, and that several holders keep together.
#pragma once

#include "protocol/base/bytes.h"

#include <concepts>
#include <memory>
#include <utility>

namespace lvt {

/// A copy shares the octets. Any thread may hold and drop one.
class SharedBytes {
public:
    SharedBytes() = default;
    template <std::convertible_to<Bytes> Octets>
    SharedBytes(Octets octets)  // NOLINT(google-explicit-constructor)
        : owner_(std::make_shared<const Bytes>(std::move(octets))), view_(*owner_) {}

    /// Valid as long as any holder of the octets lives.
    operator ByteView() const { return view_; }  // NOLINT(google-explicit-constructor)
    const char* data() const { return view_.data(); }
    std::size_t size() const { return view_.size(); }
    const std::shared_ptr<const Bytes>& owner() const { return owner_; }

    /// `inside` lies in these octets. A part of less than half of the memory is copied, so that it never keeps much more than itself.
    SharedBytes part(ByteView inside) const {
        if (!owner_ || 2 * inside.size() < owner_->size()) return Bytes(inside);
        SharedBytes out = *this;
        out.view_ = inside;
        return out;
    }

    bool operator==(const SharedBytes& other) const { return view_ == other.view_; }

private:
    std::shared_ptr<const Bytes> owner_;
    ByteView view_;
};

}  // namespace lvt
