// The executable `leveret`: parses argv and hands over.
#include "broker/app/feature_list.h"
#include "broker/app/process/command_line.h"
#include "broker/app/process/doctor.h"
#include "broker/app/process/hidden_arguments.h"
#include "broker/app/process/kit_service.h"
#include "broker/app/process/rabbitmq_server.h"
#include "broker/app/process/serve.h"
#include "broker/app/process/tables.h"
#include "broker/app/process/test_command.h"
#include "broker/bench/bench.h"
#include "broker/config/feature.h"
#include "broker/config/host/machine.h"
#include "broker/config/load/load_config.h"
#include "broker/ctl/run_ctl.h"
#include "broker/ctl/verb.h"
#include "storage/descriptors.h"
#include "storage/owned_entries.h"

#include <fmt/format.h>
#include <malloc.h>

#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace {

/// Blocks of memory from this size on have a mapping each.
constexpr int kMappedFrom = 4 * 1024 * 1024;
/// What is free at an arena's end stays up to this size: it is used again at once where much passes through. ResourceWatch gives it back.
constexpr int kTrimmedFrom = 8 * 1024 * 1024;

int print_config(const lvt::broker::CommandLine& line) {
    const auto [config, mistakes] = lvt::broker::check_process_config(line.arguments);
    if (!mistakes.empty()) return lvt::broker::print_faults(mistakes);
    for (const std::string& warning : config.warnings) fmt::print(stderr, "leveret: {}\n", warning);
    fmt::print("{}", lvt::broker::format_settings(config, line.json));
    // The settings come first, because the image's entry point needs them before their files exist.
    const std::vector<std::string> faults = lvt::broker::faults_of_start(config);
    for (const std::string& fault : faults)
        fmt::print(stderr, "leveret: the start would fail: {}\n", fault);
    return faults.empty() ? 0 : lvt::broker::kConfigExitCode;
}

int run_doctor(const lvt::broker::CommandLine& line) {
    const auto [config, faults] = lvt::broker::check_process_config(line.arguments);
    if (faults.empty())
        return lvt::broker::report(lvt::broker::examine(config, line.arguments.isolated));
    std::vector<lvt::broker::Finding> findings;
    for (const std::string& fault : faults)
        findings.push_back({lvt::broker::Finding::Kind::problem, fault});
    return lvt::broker::report(findings);
}

/// Prints one path per line. With --data-dir, the configuration is not read.
int print_files(const lvt::broker::CommandLine& line) {
    std::optional<std::filesystem::path> directory = line.arguments.data_dir;
    if (!directory) {
        const auto [config, faults] = lvt::broker::check_process_config(line.arguments);
        if (!faults.empty()) return lvt::broker::print_faults(faults);
        directory = config.data_dir;
    }
    const auto names = lvt::storage::OwnedEntries(*directory).list();
    if (names.has_error()) {
        fmt::print(stderr, "leveret: {}\n", names.error().message);
        return EXIT_FAILURE;
    }
    for (const std::string& name : *names) fmt::print("{}\n", (*directory / name).string());
    return 0;
}

int run(int argc, char** argv);

/// `leveret help COMMAND` is `leveret COMMAND --help`, also for a command of `leveret ctl`.
int print_help(int argc, char** argv) {
    std::string ctl = "ctl";
    std::string help = "--help";
    std::vector<char*> words{argv[0]};
    if (argc > 2 && lvt::broker::find_verb(argv[2]) != nullptr) words.push_back(ctl.data());
    words.insert(words.end(), argv + 2, argv + argc);
    words.push_back(help.data());
    return run(static_cast<int>(words.size()), words.data());
}

int run(int argc, char** argv) {
    if (lvt::broker::acts_as_ctl(argv[0])) return lvt::broker::run_ctl(argc, argv);
    // These have command lines of their own.
    const std::string_view verb = argc > 1 ? argv[1] : "";
    if (verb == "ctl") return lvt::broker::run_ctl(argc - 1, argv + 1);
    if (verb == "help") return print_help(argc, argv);
    if (lvt::broker::find_verb(verb) != nullptr) {
        fmt::print(stderr, "leveret: {0} is a command of ctl. Run: leveret ctl {0}\n", verb);
        return lvt::broker::kExitUsage;
    }
    // The command of `leveret test` must inherit the original limit.
    if (verb != "test") lvt::broker::raise_open_files_max();
    if (verb == "bench") return lvt::broker::run_bench(argc - 1, argv + 1);

    const auto parsed = lvt::broker::parse_command_line(argc, argv);
    if (const int* const exit_code = std::get_if<int>(&parsed)) return *exit_code;
    const auto& line = std::get<lvt::broker::CommandLine>(parsed);
    // Peer discovery and the notification of systemd read the environment themselves.
    if (line.arguments.isolated) ::clearenv();
    if (line.verb == lvt::broker::CommandLine::Verb::config) return print_config(line);
    if (line.verb == lvt::broker::CommandLine::Verb::doctor) return run_doctor(line);
    if (line.verb == lvt::broker::CommandLine::Verb::files) return print_files(line);
    if (line.verb == lvt::broker::CommandLine::Verb::inspect)
        return lvt::broker::run_inspect(line.inspect, line.json);
    if (line.verb == lvt::broker::CommandLine::Verb::verify)
        return lvt::broker::run_verify(line.verify, line.json);
    if (line.verb == lvt::broker::CommandLine::Verb::tables) {
        fmt::print("{}\n", lvt::broker::tables_as_json());
        return 0;
    }
    const bool is_kit = line.verb == lvt::broker::CommandLine::Verb::kit;
    if (is_kit || line.verb == lvt::broker::CommandLine::Verb::test) {
#ifdef LEVERET_WITHOUT_KIT
        fmt::print(stderr, "leveret: {}\n", lvt::broker::missing_part("LEVERET_KIT"));
        return lvt::broker::kConfigExitCode;
#else
        if (is_kit) return lvt::broker::run_kit_service(line.test.settings);
        return lvt::broker::run_test_command(line.test);
#endif
    }
    // Large blocks of memory (bodies, pages, buffers of a burst) go back to the system when they are freed, however many there were before.
    ::mallopt(M_MMAP_THRESHOLD, kMappedFrom);
    ::mallopt(M_TRIM_THRESHOLD, kTrimmedFrom);
    return lvt::broker::run_serve(line.arguments);
}

}  // namespace

int main(int argc, char** argv) {
    lvt::storage::occupy_standard_descriptors();
    try {
        lvt::broker::HiddenArguments arguments(argc, argv);
        lvt::broker::install_built_in_features();
        if (lvt::broker::acts_as_rabbitmq_server(argv[0])) {
            lvt::broker::RabbitmqServerArguments server(arguments.argc(), arguments.argv());
            return run(server.argc(), server.argv());
        }
        return run(arguments.argc(), arguments.argv());
    } catch (const std::exception& failure) {
        const lvt::Error error = lvt::error_of(failure, "leveret");
        std::fputs((error.message + '\n').c_str(), stderr);
        return lvt::broker::exit_code_of(error);
    }
}
