// Detects files that an editor has saved in an encoding other than plain UTF-8.
#pragma once

#include <string_view>

namespace lvt {

/// Returns "UTF-16" or "UTF-32" if `text`, the start of a file, has that encoding, and an empty
/// string if it may be UTF-8. Without a byte order mark, it looks for zeros between the ASCII
/// characters with which all our files begin.
[[nodiscard]] std::string_view foreign_encoding(std::string_view text);

/// Returns the text without UTF-8's byte order mark, if it has one.
[[nodiscard]] std::string_view without_byte_order_mark(std::string_view text);

}  // namespace lvt
