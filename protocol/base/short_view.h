// ShortView: a view of at most 255 bytes, which is what a format with a one-byte length can hold.
// Exchanges, routing keys, string properties and the keys of tables have this type wherever they
// are encoded, so that no caller can pass an unchecked string.
#pragma once

#include "protocol/base/assert.h"
#include "protocol/base/bytes.h"

#include <cstddef>
#include <cstdint>
#include <optional>

namespace lvt {

/// It can be used wherever a ByteView is expected. Like a ByteView, it does not own its bytes.
class ShortView : public ByteView {
public:
    static constexpr std::size_t kBytesMax = 255;

    constexpr ShortView() = default;
    /// The compiler checks the length of a literal.
    template <std::size_t kSize>
        requires(kSize <= kBytesMax + 1)
    // NOLINTNEXTLINE(*-avoid-c-arrays,*-explicit-*): a string literal is an array.
    constexpr ShortView(const char (&literal)[kSize]) : ByteView(literal) {}
    /// The compiler checks the length of a constant.
    // NOLINTNEXTLINE(*-explicit-*): a constant converts like a literal.
    consteval ShortView(ByteView constant) : ByteView(constant) {
        if (constant.size() > kBytesMax) fail_assertion("a constant is too long", __FILE__, 0);
    }

    /// Checks input. Returns nothing if it is too long.
    [[nodiscard]] static constexpr std::optional<ShortView> of(ByteView bytes) {
        if (bytes.size() > kBytesMax) return std::nullopt;
        return cut(bytes);
    }
    /// Returns the first 255 bytes, for a value that cannot be refused.
    static constexpr ShortView cut(ByteView bytes) {
        return sized(
            bytes.data(),
            static_cast<std::uint8_t>(bytes.size() < kBytesMax ? bytes.size() : kBytesMax));
    }
    /// Asserts the length of a string that this program has made, or has decoded from a short
    /// string. It must not be used for other input.
    static ShortView asserted(ByteView bytes) {
        ASSERT(bytes.size() <= kBytesMax);
        return cut(bytes);
    }
    static constexpr ShortView sized(const char* data, std::uint8_t size) {
        ShortView out;
        static_cast<ByteView&>(out) = ByteView(data, size);
        return out;
    }

    /// Returns the size as the formats store it.
    constexpr std::uint8_t size_byte() const { return static_cast<std::uint8_t>(size()); }

private:
    using ByteView::swap;
};

}  // namespace lvt
