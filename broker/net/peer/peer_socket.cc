#include "broker/net/peer/peer_socket.h"

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

namespace lvt::broker {
namespace {

/// A peer counts as dead when sent data stays unacknowledged for this long.
constexpr unsigned kUserTimeoutMs = 10'000;

/// A socket address that is parsed from a numeric host, without a name lookup.
struct Numeric {
    sockaddr_storage storage{};
    socklen_t size = 0;
    bool fine = false;

    Numeric(const std::string& host, std::uint16_t port) {
        addrinfo hints{};
        hints.ai_socktype = SOCK_STREAM;
        hints.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV;
        addrinfo* found = nullptr;
        if (::getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &found) != 0) return;
        std::memcpy(&storage, found->ai_addr, found->ai_addrlen);
        size = found->ai_addrlen;
        fine = true;
        ::freeaddrinfo(found);
    }
};

}  // namespace

void enable_peer_keepalive(int fd) {
    const int on = 1;
    const int idle_s = 5;
    const int interval_s = 2;
    const int probes = 3;
    ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    ::setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &kUserTimeoutMs, sizeof kUserTimeoutMs);
    ::setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    ::setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof idle_s);
    ::setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof interval_s);
    ::setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof probes);
}

bool is_numeric_host(const std::string& host) { return Numeric(host, 0).fine; }

int dial_peer(const std::string& host, std::uint16_t port) {
    const Numeric target(host, port);
    const int fd =
        ::socket(target.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, IPPROTO_TCP);
    if (fd < 0) return -1;
    enable_peer_keepalive(fd);
    const int status =
        ::connect(fd, reinterpret_cast<const sockaddr*>(&target.storage), target.size);
    if (status == 0 || errno == EINPROGRESS) return fd;
    const int reason = errno;
    ::close(fd);
    errno = reason;
    return -1;
}

}  // namespace lvt::broker
