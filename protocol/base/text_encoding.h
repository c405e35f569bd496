// Deals with the encodings in which editors save our files.
#pragma once

#include <string_view>

namespace lvt {

inline constexpr std::string_view kNotUtf8 =
    "is not UTF-8, but perhaps UTF-16 or Latin-1; save it as UTF-8";

/// All our files begin with ASCII, which has zero bytes in an encoding of wider characters.
[[nodiscard]] constexpr bool has_wide_characters(std::string_view text) {
    return text.substr(0, 4).contains('\0');
}

/// Returns the text without UTF-8's byte order mark, if it has one.
[[nodiscard]] constexpr std::string_view without_byte_order_mark(std::string_view text) {
    return text.starts_with("\xef\xbb\xbf") ? text.substr(3) : text;
}

}  // namespace lvt
