#include "cluster/outbound/program_output.h"

#include "protocol/base/owned_fd.h"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <csignal>

namespace lvt {
namespace {

constexpr Milliseconds kProgramPollInterval{100};

std::vector<char*> pointers_to(std::vector<std::string>& strings) {
    std::vector<char*> pointers;
    pointers.reserve(strings.size() + 1);
    for (std::string& one : strings) pointers.push_back(one.data());
    pointers.push_back(nullptr);
    return pointers;
}

/// Starts a program that leads its own process group, and writes to `output`. Returns 0 if it fails.
pid_t spawn_program(ProgramCall& call, int output) {
    posix_spawn_file_actions_t files;
    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
    posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);
    posix_spawnattr_t attributes;
    posix_spawnattr_init(&attributes);
    // The broker's threads block signals, and the process would inherit that.
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK);
    std::vector<std::string> variables;
    if (call.environment)
        for (const auto& [name, value] : *call.environment)
            variables.emplace_back(name).append("=").append(value);
    const std::vector<char*> words = pointers_to(call.words);
    const std::vector<char*> given = pointers_to(variables);
    char* const* const environment = call.environment ? given.data() : environ;
    pid_t child = 0;
    const int error = posix_spawn(&child, words[0], &files, &attributes, words.data(), environment);
    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&files);
    return error == 0 ? child : 0;
}

}  // namespace

Result<std::string> program_output(ProgramCall call) {
    Error not_started{ErrorKind::io, call.words.front() + " cannot be started"};
    std::array<int, 2> ends{};
    if (::pipe2(ends.data(), O_CLOEXEC) != 0) return not_started;
    const OwnedFd input(ends[0]);
    const pid_t child = spawn_program(call, OwnedFd(ends[1]).get());
    if (child == 0) return not_started;
    std::string output;
    bool has_ended = false;
    for (auto polls = call.timeout / kProgramPollInterval;
         polls > 0 && !has_ended && !call.is_cancelled();
         --polls) {
        pollfd watched{.fd = input.get(), .events = POLLIN, .revents = 0};
        if (::poll(&watched, 1, static_cast<int>(kProgramPollInterval.count())) <= 0) continue;
        std::array<char, 4096> part{};
        const ssize_t size = ::read(input.get(), part.data(), part.size());
        if (size > 0) output.append(part.data(), static_cast<std::size_t>(size));
        has_ended = size == 0;
    }
    ::kill(-child, SIGKILL);
    ::waitpid(child, nullptr, 0);
    if (!has_ended) return Error{ErrorKind::io, "the command does not end"};
    return output;
}

}  // namespace lvt
