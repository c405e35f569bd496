#include "broker/app/process/kit_service.h"

#include "broker/app/embedding.h"
#include "broker/app/process/kit_request.h"
#include "broker/app/process/serve.h"
#include "broker/app/test_broker/reserved_port.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <optional>
#include <set>

namespace lvt::broker {
namespace {

/// Further connections wait until a process has ended.
constexpr std::size_t kKitProcessesMax = 256;
constexpr int kSignalCheckIntervalMs = 100;
/// A test broker with one node takes this many ports. Each broker starts its search that much later
/// in the range, so that a client which an earlier test has left behind does not reach it.
constexpr unsigned kPortsPerBroker = 8;

Result<ReservedPort> listen_for_tests(const TestSettings& service) {
    LVT_TRY_ASSIGN(const ListenAddress address, check_test_settings(service));
    if (!std::ranges::all_of(service.token, [](unsigned char one) {
            return std::isalnum(one) != 0 || one == '-' || one == '_';
        }))
        return Error{ErrorKind::invalid, "--token: expected letters, digits, '-' and '_'"};
    Result<ReservedPort> port = ReservedPort::reserve(address);
    if (port.has_error()) return port;
    if (::fcntl(port->socket(), F_SETFL, O_NONBLOCK) != 0 ||
        ::listen(port->socket(), SOMAXCONN) != 0)
        return Error{ErrorKind::io, fmt::format("cannot listen: {}", std::strerror(errno))};
    fmt::print(
        "LEVERET_KIT_URL=leveret://{}@{}\n",
        service.token,
        local_authority(address.host, port->port()));
    (void)std::fflush(stdout);
    return port;
}

/// Forks for each connection, and returns the connection in the child. In the service, it returns
/// nothing once a signal has arrived and all children have ended.
std::optional<OwnedFd> fork_per_connection(ReservedPort listener, TestPortRange& ports) {
    sigset_t endings;
    sigset_t inherited;
    sigemptyset(&endings);
    for (const int one : {SIGTERM, SIGINT, SIGHUP}) sigaddset(&endings, one);
    ::pthread_sigmask(SIG_BLOCK, &endings, &inherited);
    (void)std::signal(SIGCHLD, SIG_DFL);
    std::set<pid_t> children;
    for (const timespec at_once{}; ::sigtimedwait(&endings, nullptr, &at_once) < 0;) {
        for (pid_t ended = 0; (ended = ::waitpid(-1, nullptr, WNOHANG)) > 0;) children.erase(ended);
        pollfd waiting{children.size() < kKitProcessesMax ? listener.socket() : -1, POLLIN, 0};
        if (::poll(&waiting, 1, kSignalCheckIntervalMs) <= 0) continue;
        OwnedFd connection(::accept4(listener.socket(), nullptr, nullptr, SOCK_CLOEXEC));
        if (connection.get() < 0) continue;
        const pid_t child = ::fork();
        if (child == 0) {
            ::pthread_sigmask(SIG_SETMASK, &inherited, nullptr);
            return connection;
        }
        if (child > 0) children.insert(child);
        ports.next += kPortsPerBroker;
    }
    for (const pid_t child : children) ::kill(child, SIGTERM);
    for (const pid_t child : children) ::waitpid(child, nullptr, 0);
    return std::nullopt;
}

}  // namespace

int run_kit_service(TestSettings service) {
    if (service.token.empty() && service.listen.empty()) service.token = random_test_token();
    Result<ReservedPort> listener = listen_for_tests(service);
    if (listener.has_error()) {
        fmt::print(stderr, "leveret: {}\n", listener.error().message);
        return exit_code_of(listener.error());
    }
    const auto connection = fork_per_connection(std::move(*listener), service.ports);
    return connection ? serve_kit_request(connection->get(), service) : 0;
}

}  // namespace lvt::broker
