// Parses the command line of `leveret`, except for `ctl` and `bench`.
#pragma once

#include "broker/app/process/inspect.h"
#include "broker/app/process/serve.h"
#include "broker/app/process/test_command.h"
#include "broker/app/process/verify_backup.h"

#include <variant>

namespace lvt::broker {

struct CommandLine {
    enum class Verb { serve, config, doctor, files, inspect, tables, test, kit, verify };

    Verb verb = Verb::serve;
    ConfigArguments arguments;
    /// `config`, `inspect` or `verify` prints JSON.
    bool json = false;
    /// For `kit`, this has the address, the token and the ports.
    TestArguments test = {};
    VerifyArguments verify = {};
    InspectArguments inspect = {};
};

/// argv[0] is the program. If there is nothing to run (--help, or an invalid option), it prints the
/// reason and returns the process's exit code.
std::variant<CommandLine, int> parse_command_line(int argc, const char* const* argv);

}  // namespace lvt::broker
