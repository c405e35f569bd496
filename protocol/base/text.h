// These functions work on ASCII strings. They ignore the locale, and leave other bytes unchanged.
#pragma once

#include <string>
#include <string_view>

namespace lvt {

[[nodiscard]] std::string lower_case(std::string_view text);
[[nodiscard]] std::string upper_case(std::string_view text);
[[nodiscard]] bool equal_ignoring_case(std::string_view left, std::string_view right);

/// Removes the characters in `blanks` from both ends.
[[nodiscard]] std::string_view trimmed(std::string_view text, std::string_view blanks = " \t\r\n");

/// Replaces each byte with %XX, except letters, digits, "-._" and the characters in `also_plain`.
[[nodiscard]] std::string percent_encoded(std::string_view text, std::string_view also_plain = {});
/// Replaces each %XX with its byte. A % without two hexadecimal digits stays as it is.
[[nodiscard]] std::string percent_decoded(std::string_view text, bool plus_is_space = false);
/// Returns whether two hexadecimal digits follow every %.
[[nodiscard]] bool has_valid_percent_escapes(std::string_view text);

}  // namespace lvt
