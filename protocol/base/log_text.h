// Escapes untrusted text for the log, so that it can neither start a line nor control a terminal.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace lvt {

/// Longer strings from clients and peers are truncated.
inline constexpr std::size_t kLogTextMax = 255;
/// Longer log lines are truncated.
inline constexpr std::size_t kLogLineMax = 4096;

/// Keeps valid UTF-8, but escapes control characters, invalid bytes and changes of writing
/// direction, as in "\n", "\x1b" and "\u202e". Text beyond `bytes_max` is replaced with "...".
[[nodiscard]] std::string log_text(std::string_view text, std::size_t bytes_max = kLogTextMax);

/// Returns true if log_text() would leave the text unchanged.
[[nodiscard]] bool is_log_text(std::string_view text, std::size_t bytes_max = kLogTextMax);

}  // namespace lvt
