// Suggests the key that a misspelt key was meant to be.
#pragma once

#include <string>
#include <string_view>

namespace lvt::broker {

/// Returns the most similar known key, ignoring case, or an empty string if none is similar.
[[nodiscard]] std::string nearest_key(std::string_view key);

/// Returns the term or key that an unknown Erlang term nearly matches, or an empty string. Those
/// without an effect do not count, because it loses nothing to misspell them.
[[nodiscard]] std::string nearest_term(const std::string& path);

/// Returns what an error about an unknown key advises.
[[nodiscard]] std::string remedy_for_unknown(std::string_view key);

}  // namespace lvt::broker
