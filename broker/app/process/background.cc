#include "broker/app/process/background.h"

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <system_error>

namespace lvt::broker {

namespace {

/// A shell adds this to the number of the signal that has ended a process.
constexpr int kSignalled = 128;

int exit_code_of_child(int released, pid_t child) {
    char byte = 0;
    ssize_t size = 0;
    do size = ::read(released, &byte, 1);
    while (size < 0 && errno == EINTR);
    if (size == 1) return 0;
    int status = 0;
    while (::waitpid(child, &status, 0) < 0 && errno == EINTR) {
    }
    if (!WIFEXITED(status)) return kSignalled + WTERMSIG(status);
    // A broker that is stopped during its start exits with 0, but has not started.
    return std::max(WEXITSTATUS(status), EXIT_FAILURE);
}

}  // namespace

std::optional<int> Background::begin() {
    std::array<int, 2> ends{};
    if (::pipe2(ends.data(), O_CLOEXEC) != 0)
        throw std::system_error(errno, std::generic_category(), "pipe");
    const OwnedFd released{ends[0]};
    caller_ = OwnedFd{ends[1]};
    const pid_t child = ::fork();
    if (child < 0) throw std::system_error(errno, std::generic_category(), "fork");
    if (child > 0) {
        caller_ = OwnedFd{};
        return exit_code_of_child(released.get(), child);
    }
    ::setsid();
    return std::nullopt;
}

void Background::release_caller() {
    if (caller_.get() < 0) return;
    const OwnedFd nowhere{::open("/dev/null", O_RDWR | O_CLOEXEC)};
    for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO})
        if (nowhere.get() >= 0) ::dup2(nowhere.get(), stream);
    const char released = 1;
    [[maybe_unused]] const ssize_t written = ::write(caller_.get(), &released, 1);
    caller_ = OwnedFd{};
}

}  // namespace lvt::broker
