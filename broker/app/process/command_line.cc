#include "broker/app/process/command_line.h"

#include "broker/config/feature.h"

#include <CLI/CLI.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace lvt::broker {

namespace {

constexpr int kUsageExitCode = 64;

/// Names the protocols that this build speaks.
std::string description() {
    std::string text = "Leveret, a message broker: AMQP 0-9-1";
    for (const Feature* const one : features())
        if ((one->protocol || one->has_http_ports) && is_built(one->option))
            text += fmt::format(", {}", one->title);
    return text;
}

struct Options {
    std::string file;
    std::string data_dir;
    bool ephemeral = false;
    bool isolated = false;
    bool detached = false;
    bool until_input_ends = false;
    std::vector<std::string> set;
    std::string formatter = "table";
    std::string definitions;
    std::string backup;
    std::string scratch;
    TestArguments test;
    InspectArguments inspect;
};

/// An empty path is usually a variable that the shell did not have.
std::string fault_of_path(const std::string& path) { return path.empty() ? "it is empty" : ""; }

void add_config_options(CLI::App& command, Options& options) {
    command.add_option("--config", options.file, "configuration file in rabbitmq.conf's syntax")
        ->check(fault_of_path);
    command.add_option("--data-dir", options.data_dir, "the directory for durable data")
        ->check(fault_of_path);
    command.add_option("--set", options.set, "KEY=VALUE as in the configuration file; repeatable")
        ->allow_extra_args(false);
    command.add_flag(
        "--isolated",
        options.isolated,
        "ignore the machine's configuration files and all environment variables");
}

void add_formatter(CLI::App& command, Options& options) {
    command.add_option("--formatter", options.formatter, "table or json")
        ->check(CLI::IsMember({"table", "json"}));
}

void add_verify_options(CLI::App& verify, Options& options) {
    verify.add_option("directory", options.backup, "the backup")->required();
    verify.add_option(
        "--scratch", options.scratch, "where its temporary copy goes, instead of /tmp");
    add_formatter(verify, options);
}

void add_inspect_options(CLI::App& inspect, Options& options) {
    InspectArguments& given = options.inspect;
    inspect.add_option("directory", given.directory, "the data directory, in use or not")
        ->required()
        ->check(fault_of_path);
    inspect.add_option("queue", given.peek, "QUEUE [COUNT [TEXT]]: show or search its messages");
    inspect.add_option("-p,--vhost", given.vhost, "the virtual host, instead of /");
    inspect.add_option(
        "--scratch", given.scratch, "where the copy of a stopped store goes, instead of /tmp");
    add_formatter(inspect, options);
}

void add_serve_options(CLI::App& serve, Options& options) {
    serve.add_flag(
        "--ephemeral",
        options.ephemeral,
        "run in memory on a free loopback port, and print that port");
    serve.add_flag(
        "--detached",
        options.detached,
        "run in the background, and return once the broker has started");
    serve.add_flag(
        "--until-stdin-ends",
        options.until_input_ends,
        "stop when standard input ends, so that the broker does not outlive its parent");
}

void add_test_options(CLI::App& test, Options& options) {
    TestSettings& settings = options.test.settings;
    test.footer("After --, it runs a command with AMQP_URL set, and returns its exit code.");
    test.add_option("--like", settings.like, "behave like rabbitmq, 3.13, 4.2 or leveret");
    test.add_flag("--strict", settings.strict, "have only the features of that RabbitMQ");
    test.add_option("--plugins", settings.plugins, "RabbitMQ's enabled plugins, with commas")
        ->delimiter(',')
        ->allow_extra_args(false);
    test.add_option("--nodes", settings.nodes, "1, 3 or 5 nodes, all in this process");
    test.add_flag("--tls", settings.tls, "serve AMQP over TLS, with the certificate of a new CA");
    test.add_option("--definitions", options.definitions, "file to import before clients connect");
    test.add_option("--config", options.file, "configuration file; by default none is read");
    test.add_option("--set", options.set, "KEY=VALUE as in the configuration file; repeatable")
        ->allow_extra_args(false);
    test.add_option("--listen", settings.listen, "HOST[:PORT] instead of loopback; needs a token");
    test.add_option("--token", settings.token, "the token for calls, instead of a random one");
    test.add_option("--record-bytes", settings.record_bytes, "memory for the record of events")
        ->check(CLI::PositiveNumber);
    test.add_flag("--log", options.test.log, "write the broker's log to standard error");
    test.add_flag(
        "--until-stdin-ends", options.test.until_input_ends, "also stop when standard input ends");
}

void add_kit_options(CLI::App& kit, Options& options) {
    TestSettings& settings = options.test.settings;
    kit.footer("It prints the variable LEVERET_KIT_URL, which makes tests use this kit.");
    kit.add_option("--listen", settings.listen, "HOST[:PORT] instead of loopback; needs a token");
    kit.add_option("--token", settings.token, "the token for tests, instead of a random one");
    using Ends = std::pair<unsigned, unsigned>;
    const auto take_ports = [&settings](const Ends& ends) {
        if (ends.first > ends.second) throw CLI::ValidationError("--ports", "expected FIRST-LAST");
        settings.ports = {.first = ends.first, .count = ends.second - ends.first + 1};
    };
    kit.add_option_function<Ends>("--ports", take_ports, "the ports that the test brokers may use")
        ->type_name("FIRST-LAST")
        ->delimiter('-')
        ->check(CLI::Range(1, 65535).description(""));
}

/// Returns nothing if a --set is not KEY=VALUE.
std::optional<ConfigArguments> config_arguments(const Options& options) {
    ConfigArguments result;
    if (!options.file.empty()) result.file = options.file;
    if (!options.data_dir.empty()) result.data_dir = options.data_dir;
    result.ephemeral = options.ephemeral;
    result.isolated = options.isolated;
    result.detached = options.detached;
    result.until_input_ends = options.until_input_ends;
    for (const std::string& one : options.set) {
        const std::size_t equals = one.find('=');
        if (equals == std::string::npos || equals == 0) {
            // What follows the key may be a password.
            const std::string key = one.substr(0, one.find_first_of(": \t"));
            fmt::print(
                stderr,
                "leveret: --set wants KEY=VALUE, not '{}{}'\n",
                key,
                key.size() < one.size() ? "..." : "");
            return std::nullopt;
        }
        result.set.emplace_back(one.substr(0, equals), one.substr(equals + 1));
    }
    return result;
}

}  // namespace

std::variant<CommandLine, int> parse_command_line(int argc, const char* const* argv) {
    CLI::App app{description(), "leveret"};
    app.set_version_flag("--version", "leveret " LEVERET_VERSION);
    app.require_subcommand(1);
    Options options;
    CLI::App* const serve = app.add_subcommand("serve", "run a broker in the foreground");
    add_config_options(*serve, options);
    add_serve_options(*serve, options);
    CLI::App* const config = app.add_subcommand("config", "print the effective configuration");
    add_config_options(*config, options);
    add_formatter(*config, options);
    CLI::App* const doctor = app.add_subcommand("doctor", "check whether a broker can start here");
    add_config_options(*doctor, options);
    CLI::App* const files =
        app.add_subcommand("files", "list the broker's own entries in its data directory");
    add_config_options(*files, options);
    CLI::App* const inspect =
        app.add_subcommand("inspect", "list the queues of a data directory, or show messages");
    add_inspect_options(*inspect, options);
    CLI::App* const verify = app.add_subcommand("verify", "check a backup, and list its queues");
    add_verify_options(*verify, options);
    const CLI::App* const tables =
        app.add_subcommand("tables", "print the known keys, routes, verbs and arguments as JSON");
    CLI::App* const test = app.add_subcommand("test", "run a broker for tests, with the test kit");
    add_test_options(*test, options);
    CLI::App* const kit = app.add_subcommand("kit", "run test brokers for tests on other machines");
    add_kit_options(*kit, options);
    if (argc > 1 && std::string_view(argv[1]) == "test") {
        const char* const* const end = argv + argc;
        const char* const* const dashes = std::find(argv, end, std::string_view("--"));
        if (dashes + 1 == end) {
            fmt::print(stderr, "leveret: a command must follow --\n");
            return kUsageExitCode;
        }
        if (dashes != end) options.test.command.assign(dashes + 1, end);
        argc = static_cast<int>(dashes - argv);
    }
    app.add_subcommand("ctl", "inspect or control a running broker; see leveret ctl --help");
    app.add_subcommand("bench", "benchmark an AMQP broker; see leveret bench --help");
    try {
        app.parse(argc, argv);
    } catch (const CLI::ParseError& error) {
        return app.exit(error) == 0 ? 0 : kUsageExitCode;
    }
    std::optional<ConfigArguments> arguments = config_arguments(options);
    if (!arguments) return kConfigExitCode;
    if (kit->parsed()) return CommandLine{CommandLine::Verb::kit, {}, false, options.test};
    if (test->parsed()) {
        options.test.settings.definitions = options.definitions;
        options.test.settings.config_file = options.file;
        options.test.settings.set = std::move(arguments->set);
        return CommandLine{CommandLine::Verb::test, {}, false, std::move(options.test)};
    }
    CommandLine::Verb verb = CommandLine::Verb::serve;
    if (config->parsed()) verb = CommandLine::Verb::config;
    if (doctor->parsed()) verb = CommandLine::Verb::doctor;
    if (files->parsed()) verb = CommandLine::Verb::files;
    if (inspect->parsed()) verb = CommandLine::Verb::inspect;
    if (tables->parsed()) verb = CommandLine::Verb::tables;
    if (verify->parsed()) verb = CommandLine::Verb::verify;
    const bool json = options.formatter == "json";
    return CommandLine{
        verb, std::move(*arguments), json, {}, {options.backup, options.scratch}, options.inspect};
}

}  // namespace lvt::broker
