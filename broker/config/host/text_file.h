// Reads small files whole. What stands in a file's place, as a pipe that a shell made of a command (<(...)), is read too, within limits.
#pragma once

#include "protocol/base/clock.h"
#include "protocol/base/result.h"

#include <filesystem>
#include <string>

namespace lvt::broker {

/// How long a pipe or device may take to come to its end.
inline constexpr Milliseconds kTextFilePatience{10'000};

/// ErrorKind::io or not_found with the path and the system's words; ErrorKind::invalid above `size_max` octets.
[[nodiscard]] Result<std::string> read_text_file(
    const std::filesystem::path& path, std::size_t size_max,
    Milliseconds patience = kTextFilePatience);

}  // namespace lvt::broker
