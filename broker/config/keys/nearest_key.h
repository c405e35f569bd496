// Suggests the key that a misspelt key was meant to be.
#pragma once

#include <string>
#include <string_view>

namespace lvt::broker {

/// Returns the most similar known key, ignoring case, or an empty string if none is similar.
[[nodiscard]] std::string nearest_key(std::string_view key);

/// Returns the effective key that differs by a single typo in one word, or an empty string.
[[nodiscard]] std::string slipped_key(std::string_view key);

}  // namespace lvt::broker
