#include "broker/ctl/ctl_options.h"

#include "broker/config/host/data_dir.h"
#include "broker/config/load/environment.h"
#include "broker/config/load/load_config.h"
#include "broker/config/load/plugins.h"
#include "broker/ctl/verb_options.h"
#include "protocol/base/parse_number.h"
#include "protocol/base/split.h"

#include <CLI/CLI.hpp>

#include <cmath>
#include <span>

namespace lvt::broker {
namespace {

using namespace std::string_literals;

std::string program_name(const char* argv0) {
    const std::string name = std::filesystem::path{argv0}.filename().string();
    return name.starts_with("rabbitmq") ? name : "leveret ctl";
}

/// rabbitmq-plugins has these instead, and gives -e another meaning.
constexpr VerbOption kPluginOptions[] = {
    {"--online", "online", false},
    {"--offline", "offline", false},
    {"--all", "all", false},
    {"-m,--minimal", "minimal", false},
    {"-v,--verbose", "verbose", false},
    {"-E,--enabled", "enabled", false},
    {"-e,--implicitly-enabled", "implicitly-enabled", false},
    {"--enabled-plugins-file", "enabled-plugins-file", true},
};

std::span<const VerbOption> options_of_program(const char* argv0) {
    if (program_name(argv0) == "rabbitmq-plugins") return kPluginOptions;
    return kVerbOptions;
}

std::optional<Milliseconds> timeout_of(const std::string& text) {
    if (text == "infinity") return kNoTimeout;
    const double seconds = parse_number<double>(text).value_or(-1);
    if (!std::isfinite(seconds) || seconds < 0 || seconds > 1e6) return std::nullopt;
    return Milliseconds{std::llround(seconds * 1000)};
}

std::string command_line_of(int argc, const char* const* argv) {
    std::string out;
    for (int i = 1; i < argc; ++i) {
        const std::string_view word = argv[i];
        if (word.starts_with("--data-dir=")) continue;
        if (word == "--data-dir") {
            ++i;
            continue;
        }
        out.append(out.empty() ? "" : " ").append(word);
    }
    return out;
}

/// CLI11 would take "[a-z]" for a list and skip what is empty: such words get this in front while it reads them.
constexpr char kMask = '\1';

std::vector<std::string> masked_words(int argc, const char* const* argv) {
    std::vector<std::string> out(argv, argv + argc);
    for (std::string& word : out)
        if (word.empty() || word.front() == '[') word.insert(word.begin(), kMask);
    return out;
}

Result<void> parse_masked(CLI::App& app, int argc, const char* const* argv) {
    const std::vector<std::string> masked = masked_words(argc, argv);
    std::vector<const char*> pointers;
    for (const std::string& word : masked) pointers.push_back(word.c_str());
    try {
        app.parse(argc, pointers.data());
    } catch (const CLI::ParseError& error) {
        return Error{ErrorKind::invalid, error.what()};
    }
    return {};
}

void unmask(std::string& word) {
    if (word.starts_with(kMask)) word.erase(0, 1);
}

/// What CLI11 has left over: options that nobody knows.
std::vector<std::pair<std::string, std::string>> unknown_options(const CLI::App& app) {
    std::vector<std::pair<std::string, std::string>> out;
    for (const std::string& word : app.remaining()) {
        // It ends the options, so that an argument may begin with a dash.
        if (word == "--") continue;
        const std::size_t equals = word.find('=');
        out.emplace_back(
            word.substr(0, equals), equals == std::string::npos ? "" : word.substr(equals + 1));
    }
    return out;
}

void note_given(
    const CLI::App& app, const std::map<std::string, std::string>& values,
    const std::map<std::string, bool>& flags, CtlOptions& options) {
    options.vhost_given = app.count("--vhost") > 0;
    for (const auto& [name, value] : values)
        if (app.count("--" + name) > 0) options.given[name] = value;
    for (const auto& [name, on] : flags) {
        if (on) options.given[name];
        // --NAME=false means --no-NAME.
        if (!on && app.count("--" + name) > 0 && flags.contains("no-" + name))
            options.given["no-" + name];
    }
}

Result<Formatter> formatter_of(const std::string& name) {
    if (name == "table" || name == "pretty_table" || name == "string") return Formatter::table;
    if (name == "json" || name == "json_stream") return Formatter::json;
    if (name == "csv") return Formatter::csv;
    return Error{ErrorKind::invalid, "--formatter takes table, json or csv"};
}

/// What is not given is as the broker has it. A file that is wrong, or not for this user, does not keep anybody from asking.
void take_configuration(const std::string& data_dir, const std::string& node, CtlOptions& options) {
    ConfigSources sources = process_sources({});
    sources.only_locates = true;
    const Result<Config> config = load_config(sources);
    // `leveret test` sets this variable for its command.
    const char* const test_broker = std::getenv("LEVERET_CTL_DIR");
    if (!data_dir.empty())
        options.data_dir = data_dir;
    else if (test_broker && *test_broker)
        options.data_dir = test_broker;
    else
        options.data_dir =
            config.has_value() ? config->data_dir : default_data_dir(sources.environment);
    options.plugins_file = enabled_plugins_file(sources.environment, options.data_dir);
    if (options.has("enabled-plugins-file"))
        options.plugins_file = options.given.at("enabled-plugins-file");
    if (node.empty() && config.has_value())
        options.node = config->node_name;
    else
        options.node =
            complete_node_name(node.empty() ? "rabbit" : node, sources.machine.host_name);
}

/// Adds the options of all verbs. Of two with the same letter, the earlier one gets it.
void add_verb_options(
    CLI::App& app, const std::vector<VerbOption>& options,
    std::map<std::string, std::string>& values, std::map<std::string, bool>& flags) {
    for (const VerbOption& option : options) {
        std::string spellings;
        for (const std::string_view one : split(option.flags, ','))
            if (!app.get_option_no_throw(std::string(one))) spellings.append(one).append(",");
        if (spellings.empty()) continue;
        spellings.pop_back();
        if (option.takes_value)
            app.add_option(spellings, values[option.name]);
        else
            app.add_flag(spellings, flags[option.name]);
    }
}

/// `data_dir` and `node` get the values of those options.
Result<CtlOptions> parse_with(
    int argc, const char* const* argv, std::vector<VerbOption> preferred, std::string& data_dir,
    std::string& node) {
    CtlOptions options;
    std::string timeout, formatter = "table", ignored;
    std::vector<std::string> words;
    bool flag = false;
    bool no_headers = false;

    CLI::App app;
    app.set_help_flag();
    app.add_flag("-?,-h,--help", options.help);
    app.add_option("--data-dir", data_dir);
    app.add_option("-n,--node", node);
    app.add_option("-t,--timeout", timeout);
    app.add_option("-p,--vhost", options.vhost);
    app.add_option("--formatter", formatter);
    app.add_flag("-q,--quiet", options.quiet);
    app.add_flag("-s,--silent", options.silent);
    app.add_flag("--no-table-headers", no_headers);
    std::map<std::string, std::string> values;
    std::map<std::string, bool> flags;
    std::ranges::copy(options_of_program(argv[0]), std::back_inserter(preferred));
    add_verb_options(app, preferred, values, flags);
    app.add_flag("--dry-run", options.dry_run);
    // These configure Erlang's tools and its distribution, so they have nothing to change.
    app.add_flag("-l,--longnames,--print-stacktrace,--table-headers", flag);
    for (const char* const name :
         {"--erlang-cookie", "--script-name", "--rabbitmq-home", "--plugins-dir"})
        app.add_option(name, ignored);
    app.add_option("words", words);
    app.allow_extras();
    LVT_TRY(parse_masked(app, argc, argv));
    for (std::string& word : words) unmask(word);
    for (auto& [name, value] : values) unmask(value);
    unmask(node);
    unmask(options.vhost);

    options.node_given = !node.empty();
    options.program = program_name(argv[0]);
    options.command_line = command_line_of(argc, argv);
    options.invalid = unknown_options(app);
    note_given(app, values, flags, options);
    if (options.has("priority") && !parse_number<int>(options.given["priority"]))
        options.invalid.emplace_back("--priority", options.given["priority"]);
    if (!words.empty()) {
        const bool maintenance = options.program == "rabbitmq-upgrade" && words.front() == "drain";
        options.verb = maintenance ? kMaintenanceVerb : words.front();
        options.args.assign(words.begin() + 1, words.end());
    }
    if (words.empty() && std::erase(options.invalid, std::pair("--version"s, ""s)) > 0)
        options.verb = "version";
    options.table_headers = !no_headers && !options.silent;
    LVT_TRY_ASSIGN(options.formatter, formatter_of(formatter));
    if (!timeout.empty()) {
        options.timeout = timeout_of(timeout);
        if (!options.timeout) options.invalid.emplace_back("-t", timeout);
    }
    return options;
}

}  // namespace

Result<CtlOptions> parse_ctl_options(
    int argc, const char* const* argv,
    std::vector<VerbOption> (*options_of_verb)(std::string_view)) {
    std::string data_dir;
    std::string node;
    Result<CtlOptions> options = parse_with(argc, argv, {}, data_dir, node);
    if (options.has_value() && options->program != "rabbitmq-plugins")
        options = parse_with(argc, argv, options_of_verb(options->verb), data_dir, node);
    if (options.has_value()) take_configuration(data_dir, node, *options);
    return options;
}

}  // namespace lvt::broker
