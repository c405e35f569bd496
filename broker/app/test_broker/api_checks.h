// Checks the calls of the HTTP API that a test makes with the token. The API ignores keys that it
// does not know, so a mistyped one would let a test pass without the property or the queue argument.
#pragma once

#include "protocol/base/result.h"
#include "protocol/http/message.h"

#include <filesystem>
#include <string>

namespace lvt::broker {

/// Returns the mistake in a publish or an import, or an empty string.
[[nodiscard]] std::string check_api_call(const http::Request& request);
/// Finds the same mistakes in a definitions file, or in a folder of them. A file that cannot be read
/// or parsed is left to the import.
[[nodiscard]] Result<void> check_definition_files(const std::filesystem::path& path);

}  // namespace lvt::broker
