// `leveret test` runs a test broker until its parent ends, or for the duration of one command.
#pragma once

#include "broker/app/test_broker/test_settings.h"

#include <string>
#include <vector>

namespace lvt::broker {

struct TestArguments {
    TestSettings settings;
    /// The log goes to standard error.
    bool log = false;
    bool until_input_ends = false;
    /// These are the words after "--".
    std::vector<std::string> command;
};

/// Returns the process's exit code. Requires that the process has no other thread yet.
[[nodiscard]] int run_test_command(const TestArguments& arguments);

}  // namespace lvt::broker
