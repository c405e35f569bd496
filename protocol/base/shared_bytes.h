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
    SharedBytes(Source bytes) {  // NOLINT(google-explicit-constructor)
        auto owner = std::make_shared<const Bytes>(std::move(bytes));
        view_ = *owner;
        buffer_bytes_ = view_.size();
        owner_ = std::move(owner);
    }

    /// Returns `size` uninitialised bytes and their address. The caller fills them before it
    /// shares them.
    static std::pair<SharedBytes, char*> allocate(std::size_t size) {
        auto buffer = std::make_shared_for_overwrite<char[]>(size);
        char* const data = buffer.get();
        SharedBytes out;
        out.owner_ = std::move(buffer);
        out.view_ = {data, size};
        out.buffer_bytes_ = size;
        return {std::move(out), data};
    }
    static SharedBytes copy_of(ByteView bytes) {
        auto [copy, data] = allocate(bytes.size());
        bytes.copy(data, bytes.size());
        return std::move(copy);
    }

    /// The view is valid as long as any owner of the bytes lives.
    operator ByteView() const { return view_; }  // NOLINT(google-explicit-constructor)
    const char* data() const { return view_.data(); }
    std::size_t size() const { return view_.size(); }
    bool empty() const { return view_.empty(); }
    const std::shared_ptr<const void>& owner() const { return owner_; }

    /// Returns the part `inside`, which must lie within these bytes. A part of less than half of
    /// the buffer is copied, so that it never keeps much more memory alive than its own size.
    SharedBytes part(ByteView inside) const {
        return 2 * inside.size() < buffer_bytes_ ? copy_of(inside) : share(inside);
    }
    /// Like part(), but the result always keeps the whole buffer alive.
    SharedBytes share(ByteView inside) const {
        SharedBytes out = *this;
        out.view_ = inside;
        return out;
    }

    bool operator==(const SharedBytes& other) const { return view_ == other.view_; }

private:
    std::shared_ptr<const void> owner_;
    ByteView view_;
    std::size_t buffer_bytes_ = 0;
};

}  // namespace lvt
