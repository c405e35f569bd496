// SharedBytes: immutable bytes with shared ownership.
#pragma once

#include "protocol/base/bytes.h"

#include <concepts>
#include <memory>
#include <utility>

namespace lvt {

/// A copy shares the bytes. Any thread may hold and destroy a copy.
class SharedBytes {
public:
    SharedBytes() = default;
    template <std::convertible_to<Bytes> Source>
    SharedBytes(Source bytes)  // NOLINT(google-explicit-constructor)
        : owner_(std::make_shared<const Bytes>(std::move(bytes))), view_(*owner_) {}

    /// The view is valid as long as any owner of the bytes lives.
    operator ByteView() const { return view_; }  // NOLINT(google-explicit-constructor)
    const char* data() const { return view_.data(); }
    std::size_t size() const { return view_.size(); }
    const std::shared_ptr<const Bytes>& owner() const { return owner_; }

    /// Returns the part `inside`, which must lie within these bytes. A part of less than half of
    /// the buffer is copied, so that it never keeps much more memory alive than its own size.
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
