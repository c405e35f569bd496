// Runs another program and collects what it prints.
#pragma once

#include "protocol/base/clock.h"
#include "protocol/base/result.h"

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace lvt {

struct ProgramCall {
    /// The first word is the program's absolute path.
    std::vector<std::string> words;
    /// Without a value, the program inherits this process's variables.
    std::optional<std::map<std::string, std::string>> environment = std::nullopt;
    /// Each 4 KB of output count as 100 ms, which also limits the size of the output.
    Milliseconds timeout{60'000};
    std::function<bool()> is_cancelled = [] { return false; };
};

/// Returns the program's standard output once it is closed, and then kills the program's process
/// group. It fails with `io` if the program cannot be started, or does not end in time.
[[nodiscard]] Result<std::string> program_output(ProgramCall call);

}  // namespace lvt
