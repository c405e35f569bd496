// `leveret serve`: a broker as a process. Signals, standard streams and the service manager are dealt with here.
#pragma once

#include "broker/config/load/load_config.h"

#include <filesystem>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace lvt::broker {

/// What the command line says of the configuration.
struct ConfigArguments {
    std::optional<std::filesystem::path> file;
    std::optional<std::filesystem::path> data_dir;
    bool ephemeral = false;
    std::vector<std::pair<std::string, std::string>> set;
    /// It goes on in the background once it accepts clients, or once it waits for other nodes.
    bool detached = false;
    /// It stops when standard input ends, as it does when the process that started it is gone.
    bool until_input_ends = false;
    /// Only the command line configures the broker: no default file and no variable is read.
    bool isolated = false;
};

[[nodiscard]] Result<Config> load_process_config(const ConfigArguments& arguments);
/// Works like load_process_config(). If there are faults, it adds those in the files that the
/// settings name, so that the operator learns of all at once.
[[nodiscard]] CheckedConfig check_process_config(const ConfigArguments& arguments);
/// Prints one line per fault to standard error, and returns kConfigExitCode.
int print_faults(const std::vector<std::string>& faults);

/// Runs until SIGTERM, SIGINT, `leveret ctl stop` or, where that is wanted, the end of standard input. Answers the process's exit
/// code: 0 after a clean stop, kConfigExitCode where the configuration is wrong or an address cannot be bound, else exit_code_of().
///
/// Standard output carries one "listening amqp://ADDRESS:PORT" line a listener and then the line that tools wait for,
/// "Server startup complete; N plugins started.". The log goes to standard error by default.
[[nodiscard]] int run_serve(const ConfigArguments& arguments);

/// Returns 78 for a wrong configuration, 70 for a failed assertion, and 1 for other errors.
int exit_code_of(const Error& error);

}  // namespace lvt::broker
