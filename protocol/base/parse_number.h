// Parses a string that is one integer.
#pragma once

#include <charconv>
#include <optional>
#include <string_view>

namespace lvt {

/// Returns nothing unless all of `text` is a number that fits. It accepts no "+" and no spaces.
template <class Integer>
[[nodiscard]] std::optional<Integer> parse_number(std::string_view text, int base = 10) {
    Integer number = 0;
    const char* const end = text.data() + text.size();
    const auto [stop, error] = std::from_chars(text.data(), end, number, base);
    if (error != std::errc() || stop != end) return std::nullopt;
    return number;
}

}  // namespace lvt
