// `leveret doctor`: what would keep a broker with this configuration from starting, or from staying well. It changes nothing.
#pragma once

#include "broker/config/config.h"

#include <string>
#include <vector>

namespace lvt::broker {

struct Finding {
    enum class Kind { ok, warning, problem };
    Kind kind = Kind::ok;
    std::string text;
};

/// Its ports, its data directory, the clock, the limit of open files.
[[nodiscard]] std::vector<Finding> examine(const Config& config);

/// One line a finding on standard output. Answers the exit code: 1 where there is a problem, else 0.
[[nodiscard]] int report(const std::vector<Finding>& findings);

}  // namespace lvt::broker
