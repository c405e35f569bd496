#include "broker/ctl/run_ctl.h"

#include "broker/ctl/ctl_output.h"
#include "broker/ctl/plugin_verbs.h"
#include "broker/ctl/target_node.h"
#include "broker/ctl/verb.h"
#include "cluster/outbound/uri_secrets.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <poll.h>

#include <algorithm>
#include <filesystem>
#include <iostream>
#include <utility>

namespace lvt::broker {
namespace {

constexpr Milliseconds kRetryInterval{20};
constexpr Milliseconds kAwaitStartup{300'000};

int usage_error(
    std::ostream& err, const CtlOptions& options, const CtlVerb& verb, const ArgumentFault& fault) {
    err << "Error (argument validation): " << fault.text << "\nArguments given:\n\t"
        << hide_passwords(options.command_line) << '\n';
    print_usage_of(err, options.program, verb);
    return fault.exit_code;
}

/// Options that are not this verb's, and values that are none.
std::optional<ArgumentFault> fault_in_options(const CtlOptions& options, const CtlVerb& verb) {
    std::string invalid;
    for (const auto& [option, value] : options.invalid)
        invalid += fmt::format("\n{} : {}", option, value);
    for (const auto& [option, value] : options.given)
        if (std::ranges::count(names_in(verb.options), option) == 0)
            invalid += fmt::format("\n--{} : {}", option, value);
    // These verbs move queues of every virtual host, which -p would only appear to limit.
    const bool moves_all = verb.name == "rebalance" || verb.name == "grow" || verb.name == "shrink";
    if (moves_all && options.vhost_given) invalid += fmt::format("\n--vhost : {}", options.vhost);
    if (invalid.empty()) return std::nullopt;
    return ArgumentFault{"Invalid options for this command:" + invalid};
}

std::optional<ArgumentFault> fault_in_columns(const CtlOptions& options, const CtlVerb& verb) {
    std::vector<std::string> unknown;
    for (const std::string& column : split_columns(options.args))
        if (std::ranges::count(names_in(verb.action.columns), column) == 0)
            unknown.push_back(column);
    if (unknown.empty()) return std::nullopt;
    std::sort(unknown.begin(), unknown.end());
    return ArgumentFault{fmt::format("Info key(s) {} are not supported", fmt::join(unknown, ","))};
}

/// Nothing: the arguments suit the verb.
std::optional<ArgumentFault> fault_in_arguments(const CtlOptions& options, const CtlVerb& verb) {
    if (const auto fault = fault_in_options(options, verb)) return fault;
    if (options.args.size() < verb.args_min) return ArgumentFault{"not enough arguments."};
    if (options.args.size() > verb.args_max) return ArgumentFault{"too many arguments."};
    const bool names_columns = !verb.action.columns.empty() && verb.args_min == 0;
    if (names_columns) return fault_in_columns(options, verb);
    return verb.action.check ? verb.action.check(options) : std::nullopt;
}

/// As Elixir's Jaro distance finds what was meant: here, the fewest letters to change.
std::size_t edits(std::string_view a, std::string_view b) {
    std::vector<std::size_t> row(b.size() + 1);
    for (std::size_t j = 0; j <= b.size(); ++j) row[j] = j;
    for (std::size_t i = 1; i <= a.size(); ++i) {
        std::size_t diagonal = std::exchange(row[0], i);
        for (std::size_t j = 1; j <= b.size(); ++j) {
            const std::size_t replaced = diagonal + (a[i - 1] == b[j - 1] ? 0 : 1);
            diagonal = row[j];
            row[j] = std::min({row[j] + 1, row[j - 1] + 1, replaced});
        }
    }
    return row.back();
}

int unknown_verb(std::ostream& err, const CtlOptions& options) {
    if (const std::string_view why = why_absent(options.verb); !why.empty()) {
        err << fmt::format("Error:\n{} does not exist in this broker: {}\n", options.verb, why);
        return kExitUsage;
    }
    err << fmt::format("\nCommand '{}' not found. \n", options.verb);
    const CtlVerb* nearest = nullptr;
    std::size_t fewest = options.verb.size() / 3 + 1;
    for (const CtlVerb& verb : verbs()) {
        const std::size_t distance = edits(options.verb, verb.name);
        if (distance >= fewest) continue;
        nearest = &verb;
        fewest = distance;
    }
    if (nearest)
        err << fmt::format("Did you mean '{}'? \n\n", nearest->name);
    else
        print_usage(err, options.program);
    return kExitUsage;
}

int app_is(
    std::string_view state, std::ostream& err, const CtlOptions& options, const CtlVerb& verb) {
    const bool running = state == "running";
    err << fmt::format(
        "Error: this command requires the 'rabbit' app to be {} on the target node. {} it with "
        "'rabbitmqctl {}_app'.\nArguments given:\n\t{}\n",
        running ? "stopped" : "running",
        running ? "Stop" : "Start",
        running ? "stop" : "start",
        hide_passwords(options.command_line));
    print_usage_of(err, options.program, verb);
    return kExitUsage;
}

int no_node(std::ostream& err, const CtlOptions& options, const Error& error) {
    if (options.verb == "ping") {
        err << fmt::format(
            "Error:\nFailed to connect and authenticate to {} ({})\n", options.node, error.message);
        return kExitUnavailable;
    }
    err << fmt::format(
        "Error: unable to perform an operation on node '{}'. Please see diagnostics information "
        "and suggestions below.\n\n * no broker answers: {}\n * start it, or name its data "
        "directory: --data-dir, LEVERET_DATA_DIR or RABBITMQ_MNESIA_BASE\n * only root and the "
        "broker's own user may control it\n * an embedded broker answers unless its option "
        "control_socket is false\n * `leveret inspect DIR` shows the queues of a stopped broker\n",
        options.node,
        error.message);
    return kExitUnavailable;
}

/// await_startup gives the broker time to appear; everything else wants it there.
Result<ControlClient> connect(const CtlOptions& options) {
    Milliseconds left{0};
    if (options.verb == "await_startup") {
        left = options.timeout.value_or(kAwaitStartup);
    }
    for (;;) {
        Result<ControlClient> client = ControlClient::connect(options.data_dir);
        if (client.has_value() || client.error().kind != ErrorKind::not_found || left.count() <= 0)
            return client;
        ::poll(nullptr, 0, static_cast<int>(kRetryInterval.count()));
        left -= kRetryInterval;
    }
}

/// Does not repeat the arguments, because they may contain a password.
int skip_for_dry_run(const CtlOptions& options, std::ostream& out) {
    if (!options.no_banner()) out << fmt::format("Dry run: {} was not run.\n", options.verb);
    return 0;
}

int run_on_node(
    const CtlOptions& options, const CtlVerb& verb, std::ostream& out, std::ostream& err) {
    Result<ControlClient> client = connect(options);
    if (client.has_error() && client.error().kind == ErrorKind::not_found &&
        options.has("idempotent")) {
        print_message(out, fmt::format("Node {} is no longer running", options.node), options);
        return 0;
    }
    if (client.has_error()) return no_node(err, options, client.error());
    VerbContext context{verb, options, *client, options.node, {}, out, err};
    auto status = context.ask("GET /ctl/status");
    if (status.has_error() && status.error().status == 404)
        return complain(
            context,
            {"the broker runs another version than this program: restart it, or use its own binary",
             kExitUnavailable});
    if (status.has_error()) return complain(context, status.error());
    if (boost::json::object* object = status->if_object()) context.status = std::move(*object);
    if (const boost::json::value* node = context.status.if_contains("node"))
        context.node = cell_text(*node);
    if (const auto wrong = wrong_target(options, context.node, *client)) {
        err << *wrong;
        return kExitUnavailable;
    }
    const boost::json::value* const app = context.status.if_contains("app_running");
    const bool stopped = app && app->is_bool() && !app->get_bool();
    if (stopped && verb.action.app == App::running) return app_is("stopped", err, options, verb);
    if (!stopped && verb.action.app == App::stopped) return app_is("running", err, options, verb);
    return options.dry_run ? skip_for_dry_run(options, out) : run_verb(context);
}

}  // namespace

bool acts_as_ctl(const char* argv0) {
    const std::string name = std::filesystem::path{argv0}.filename().string();
    return name == "rabbitmqctl" || name == "rabbitmq-diagnostics" || name == "rabbitmq-plugins" ||
           name == "rabbitmq-queues" || name == "rabbitmq-streams" || name == "rabbitmq-upgrade";
}

int run_ctl(int argc, const char* const* argv, std::ostream& out, std::ostream& err) {
    const Result<CtlOptions> parsed = parse_ctl_options(argc, argv, [](std::string_view name) {
        const CtlVerb* const verb = find_verb(name);
        return verb ? options_of(*verb) : std::vector<VerbOption>();
    });
    if (parsed.has_error()) {
        err << "Error (argument validation): " << parsed.error().message << '\n';
        return kExitUsage;
    }
    const CtlOptions& options = *parsed;
    if (options.verb.empty() && options.help) {
        print_usage(out, options.program);
        return 0;
    }
    if (options.verb.empty()) {
        print_usage(err, options.program);
        return kExitUsage;
    }
    const bool is_common = options.verb == "help" || options.verb == "version";
    if (options.program == "rabbitmq-plugins" && !is_common)
        return run_plugins(options, out, err);
    const CtlVerb* const verb = find_verb(options.verb);
    if (!verb) return unknown_verb(err, options);
    const auto fault = options.help ? std::nullopt : fault_in_arguments(options, *verb);
    if (fault) return usage_error(err, options, *verb, *fault);
    if (options.has("list-commands")) {
        for (const CtlVerb& one : verbs()) out << one.name << '\n';
        return 0;
    }
    if (verb->name == "help" || options.help) {
        const CtlVerb* const asked = options.help           ? verb
                                     : options.args.empty() ? nullptr
                                                            : find_verb(options.args.front());
        if (asked)
            print_help_of(out, options.program, *asked);
        else
            print_usage(out, options.program);
        return 0;
    }
    if (verb->name == "version") {
        print_message(out, LEVERET_VERSION, options);
        return 0;
    }
    const auto run_alone = verb->action.run_alone;
    if (!run_alone) return run_on_node(options, *verb, out, err);
    return options.dry_run ? skip_for_dry_run(options, out) : run_alone(options, out, err);
}

int run_ctl(int argc, const char* const* argv) {
    const int code = run_ctl(argc, argv, std::cout, std::cerr);
    std::cout.flush();
    return code;
}

}  // namespace lvt::broker
