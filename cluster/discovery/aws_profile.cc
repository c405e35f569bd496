#include "cluster/discovery/aws_profile.h"

#include "protocol/base/owned_fd.h"
#include "protocol/base/text.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <spawn.h>
#include <sys/wait.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <fstream>
#include <sstream>

namespace lvt::discovery {
namespace {

constexpr int kProcessPollMs = 100;
/// Each read counts too, which also limits the size of the output.
constexpr int kProcessPollsMax = 600;

/// Starts a shell that leads its own process group, and writes to `output`. Returns 0 if it fails.
pid_t spawn_shell(std::string command, int output) {
    posix_spawn_file_actions_t files;
    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
    posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);
    posix_spawnattr_t attributes;
    posix_spawnattr_init(&attributes);
    // The broker's threads block signals, and the process would inherit that.
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK);
    std::string shell = "/bin/sh";
    std::string option = "-c";
    const std::array<char*, 4> words{shell.data(), option.data(), command.data(), nullptr};
    pid_t child = 0;
    const int error = posix_spawn(&child, words[0], &files, &attributes, words.data(), environ);
    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&files);
    return error == 0 ? child : 0;
}

}  // namespace

AwsProfiles::AwsProfiles(const StringMap& environment) {
    const auto variable = [&](const char* name, const std::string& fallback) {
        const auto found = environment.find(name);
        return found == environment.end() || found->second.empty() ? fallback : found->second;
    };
    const std::string home = variable("HOME", {});
    selected_ = variable("AWS_PROFILE", variable("AWS_DEFAULT_PROFILE", "default"));
    credentials_ =
        aws_file_text(variable("AWS_SHARED_CREDENTIALS_FILE", home + "/.aws/credentials"));
    config_ = aws_file_text(variable("AWS_CONFIG_FILE", home + "/.aws/config"));
}

std::string AwsProfiles::value(std::string_view profile, std::string_view key) const {
    const std::string first = value_in(File::credentials, profile, key);
    return first.empty() ? value_in(File::config, profile, key) : first;
}

std::string AwsProfiles::value_in(File file, std::string_view profile, std::string_view key) const {
    return aws_file_value(file == File::config ? config_ : credentials_, profile, key);
}

std::string aws_file_value(std::string_view text, std::string_view profile, std::string_view key) {
    bool inside = false;
    std::string out;
    while (!text.empty()) {
        const std::size_t end = std::min(text.find('\n'), text.size());
        const std::string_view whole = text.substr(0, end);
        const std::string_view line = trimmed(whole);
        text.remove_prefix(std::min(end + 1, text.size()));
        if (line.empty() || line.front() == '#' || line.front() == ';') continue;
        if (line.front() == '[') {
            const std::string_view name = trimmed(line.substr(1, line.find(']') - 1));
            inside = name == profile || name == fmt::format("profile {}", profile);
            continue;
        }
        const std::size_t equals = line.find('=');
        const bool nested = whole.front() == ' ' || whole.front() == '\t';
        if (!inside || nested || equals == std::string_view::npos) continue;
        if (trimmed(line.substr(0, equals)) == key) out = trimmed(line.substr(equals + 1));
    }
    return out;
}

std::string aws_file_text(const std::string& path) {
    std::ostringstream whole;
    whole << std::ifstream(path).rdbuf();
    const std::string text = std::move(whole).str();
    return text.substr(0, text.find_last_not_of("\r\n") + 1);
}

DiscoveryResult<std::string> run_credential_process(
    const std::string& command, const std::function<bool()>& is_cancelled) {
    std::array<int, 2> ends{};
    if (::pipe2(ends.data(), O_CLOEXEC) != 0) return transient("aws: credential_process: no pipe");
    const OwnedFd input(ends[0]);
    const pid_t child = spawn_shell(command, OwnedFd(ends[1]).get());
    if (child == 0) return transient("aws: credential_process cannot be started");
    std::string output;
    bool has_ended = false;
    for (int polls = 0; polls < kProcessPollsMax && !has_ended && !is_cancelled(); ++polls) {
        pollfd watched{.fd = input.get(), .events = POLLIN, .revents = 0};
        if (::poll(&watched, 1, kProcessPollMs) <= 0) continue;
        std::array<char, 4096> part{};
        const ssize_t size = ::read(input.get(), part.data(), part.size());
        if (size > 0) output.append(part.data(), static_cast<std::size_t>(size));
        has_ended = size == 0;
    }
    ::kill(-child, SIGKILL);
    ::waitpid(child, nullptr, 0);
    if (is_cancelled()) return DiscoveryError{Failure::cancelled, "cancelled"};
    if (!has_ended) return transient("aws: credential_process does not end");
    return output;
}

}  // namespace lvt::discovery
