#include "broker/config/syntax/environment_file.h"

#include "broker/config/host/text_file.h"
#include "cluster/outbound/program_output.h"
#include "protocol/base/parse_number.h"
#include "protocol/base/split.h"
#include "protocol/base/text_encoding.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <string_view>

namespace lvt::broker {
namespace {

using ShellVariables = std::map<std::string, std::string>;

/// The text is passed in a variable, which Linux limits to 128 KiB.
constexpr std::size_t kEnvironmentBytesMax = std::size_t{120} * 1024;
constexpr Milliseconds kShellTimeout{30'000};
constexpr std::string_view kPrefix = "RABBITMQ_";

/// Prints what the file's commands write to standard error, and then all variables. A zero byte
/// ends each of these. RabbitMQ's users expect the two variables at its top to have values.
constexpr const char* kShellScript = R"sh(exec 2>/dev/null
: "${HOSTNAME:=$(uname -n)}" "${MNESIA_BASE:=/var/lib/rabbitmq/mnesia}"
leveret_run() { eval "unset leveret_script; $leveret_script"; }
set -a
leveret_run 2>&1 >/dev/null || :
printf '\0'
leveret_umask=$(umask) /usr/bin/env -0)sh";

/// Without these values, the broker would open other ports or other data, or miss its settings.
constexpr std::string_view kGuardedVariables[] = {
    "RABBITMQ_ADVANCED_CONFIG_FILE",
    "RABBITMQ_CONFIG_FILE",
    "RABBITMQ_CONFIG_FILES",
    "RABBITMQ_ERLANG_COOKIE",
    "RABBITMQ_MNESIA_BASE",
    "RABBITMQ_MNESIA_DIR",
    "RABBITMQ_NODENAME",
    "RABBITMQ_NODE_IP_ADDRESS",
    "RABBITMQ_NODE_PORT"};

/// The image's entry point and `docker exec` run as root, and the broker's user can write the file.
/// So root runs it with the rights of its owner.
std::vector<std::string> shell_command(const std::filesystem::path& path) {
    std::vector<std::string> words;
    struct stat file{};
    if (::geteuid() == 0 && ::stat(path.c_str(), &file) == 0 && file.st_uid != 0)
        words = {
            "/usr/bin/setpriv",
            fmt::format("--reuid={}", file.st_uid),
            fmt::format("--regid={}", file.st_gid),
            "--clear-groups"};
    words.insert(words.end(), {"/bin/sh", "-c", kShellScript, "sh"});
    return words;
}

/// Returns the file, with the line of a complaint like "sh: 3: ..." or "sh: eval: line 3: ...".
std::string place_of_complaint(const std::filesystem::path& path, std::string_view complaint) {
    const std::size_t start = complaint.find_first_not_of("sh: evalline");
    if (!complaint.starts_with("sh: ") || start == std::string_view::npos) return path.string();
    complaint.remove_prefix(start);
    const auto line = parse_number<unsigned>(complaint.substr(0, complaint.find(':')));
    return line ? fmt::format("{}:{}", path.string(), *line) : path.string();
}

/// Returns true if the script sets the variable from another variable or a command's output.
bool computes(std::string_view script, const std::string& name) {
    return std::ranges::any_of(split(script, '\n'), [&](std::string_view line) {
        const std::size_t at = line.find(name + '=');
        return at < line.find('#') && line.find_first_of("$`", at) != std::string_view::npos;
    });
}

/// A name without the prefix counts only if the script sets it, and the name with it is empty.
ShellVariables with_changes(
    ShellVariables variables, const ShellVariables& result, std::string_view script) {
    std::erase_if(variables, [&](const auto& one) {
        return one.first.starts_with(kPrefix) && !result.contains(one.first);
    });
    for (const auto& [name, value] : result)
        if (name.starts_with(kPrefix)) variables[name] = value;
    for (const auto& [name, value] : result) {
        if (name.starts_with(kPrefix)) continue;
        const bool is_new = variables.try_emplace(name, value).second;
        if (!is_new && !script.contains(name + '=')) continue;
        if (std::string& prefixed = variables[std::string(kPrefix) + name]; prefixed.empty())
            prefixed = value;
    }
    return variables;
}

}  // namespace

Result<EnvironmentFile> run_environment_file(
    const std::filesystem::path& path, const ShellVariables& inherited) {
    const auto fault = [](const std::string& place, std::string_view why) {
        return Error{ErrorKind::invalid, fmt::format("{}: {}", place, why)};
    };
    LVT_TRY_ASSIGN(const std::string text, read_text_file(path, kEnvironmentBytesMax));
    if (has_wide_characters(text) || text.contains('\0')) return fault(path, kNotUtf8);
    std::string script(without_byte_order_mark(text));
    std::erase(script, '\r');
    ShellVariables environment = inherited;
    environment["leveret_script"] = script;
    const Result<std::string> output =
        program_output({shell_command(path), std::move(environment), kShellTimeout});
    if (output.has_error()) return fault(path, output.error().message);

    const std::string_view complaints = std::string_view(*output).substr(0, output->find('\0'));
    ShellVariables result;
    for (const std::string_view one :
         split(std::string_view(*output).substr(complaints.size()), '\0'))
        result.emplace(one.substr(0, one.find('=')), one.substr(one.find('=') + 1));
    const std::vector<std::string_view> lines = split(complaints, '\n');
    const std::string place = place_of_complaint(path, lines.empty() ? "" : lines.back());
    const auto umask = result.extract("leveret_umask");
    if (umask.empty())
        return fault(
            place, "the shell stops before the end of the file; run it with sh to see why");
    EnvironmentFile out{
        with_changes(inherited, result, script),
        parse_number<mode_t>(umask.mapped(), 8).value_or(0)};
    if (complaints.empty()) return out;
    constexpr std::string_view kFailed = "a command has failed; run the file with sh to see why";
    for (const auto& [name, value] : out.variables)
        if (std::ranges::contains(kGuardedVariables, name) &&
            (value.empty() || value.ends_with('@')) &&
            computes(script, name.substr(kPrefix.size())))
            return fault(place, fmt::format("{} is incomplete, and {}", name, kFailed));
    out.warnings.push_back(fault(place, kFailed).message);
    return out;
}

}  // namespace lvt::broker
