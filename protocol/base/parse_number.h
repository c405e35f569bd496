// Parses a string that is one number.
#pragma once

#include <charconv>
#include <optional>
#include <string_view>

namespace lvt {

/// Returns nothing unless all of `text` is a number that fits. It accepts no "+" and no spaces.
/// `format` is the base of an integer, or the std::chars_format of a floating-point number, which
/// may also be "inf" or "nan".
template <class Number, class... Format>
[[nodiscard]] std::optional<Number> parse_number(std::string_view text, Format... format) {
    Number number = 0;
    const char* const end = text.data() + text.size();
    const auto [stop, error] = std::from_chars(text.data(), end, number, format...);
    if (error != std::errc() || stop != end) return std::nullopt;
    return number;
}

}  // namespace lvt
