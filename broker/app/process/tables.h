// `leveret tables` prints what this binary accepts, for scripts, tests and the manual.
#pragma once

#include <string>

namespace lvt::broker {

/// docs/command-line.md describes the result.
[[nodiscard]] std::string tables_as_json();

}  // namespace lvt::broker
