#include "broker/net/accept/listener.h"

#include "broker/config/host/port_owner.h"
#include "broker/net/io/socket_address.h"
#include "cluster/outbound/address.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

namespace lvt::broker {

namespace {

/// Sockets taken in one wake-up; others are served before the next.
constexpr int kAcceptsPerWake = 64;
/// Linux makes a socket before it finds that nobody waits, so an accept in vain is dear. While connections come one by one, so many wake-ups
/// take a single one, before the next looks for more.
constexpr int kSingleAccepts = 7;
/// How long to wait where the process has no file descriptor left.
constexpr Milliseconds kDescriptorRetry{100};
/// Refused connections are told of anew when this part of the descriptors was free meanwhile.
constexpr int kRoomAgain = 16;

Error cannot_listen(ErrorKind kind, const std::string& where, std::uint16_t port, int reason) {
    std::string text = fmt::format("cannot listen on {}: {}", where, std::strerror(reason));
    if (reason == EADDRINUSE)
        if (const std::string owner = port_owner(port); !owner.empty()) text += " by " + owner;
    return Error{kind, text};
}

/// An open, bound, listening socket or -1 with errno set.
int listen_on(const SocketAddress& address, const ListenerOptions& options) {
    const int fd = ::socket(address.family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) return -1;
    if (options.sockets) set_options(fd, *options.sockets);
    const int on = 1;
    const int off = 0;
    ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (address.family() == AF_INET6) {
        const bool any = options.host == "::";
        ::setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, any ? &off : &on, sizeof on);
    }
    if (::bind(fd, address.get(), address.size) == 0 &&
        (options.late || ::listen(fd, options.backlog) == 0))
        return fd;
    const int saved = errno;
    ::close(fd);
    errno = saved;
    return -1;
}

Result<int> open_listening(const ListenerOptions& options) {
    const std::string where = host_and_port(options.host, options.port);
    const Result<std::vector<std::string>> addresses = resolve_host(options.host);
    if (addresses.has_error())
        return Error{
            ErrorKind::invalid,
            fmt::format("cannot listen on {}: {}", where, addresses.error().message)};
    int reason = EADDRNOTAVAIL;
    for (const std::string& one : *addresses) {
        const std::optional<SocketAddress> address = SocketAddress::of(one, options.port);
        if (!address) continue;
        const int fd = listen_on(*address, options);
        if (fd >= 0) return fd;
        reason = errno;
    }
    const bool no_such_family = reason == EAFNOSUPPORT || reason == EADDRNOTAVAIL;
    return cannot_listen(
        no_such_family ? ErrorKind::unsupported : ErrorKind::io, where, options.port, reason);
}

Result<int> open_for(const ListenerOptions& options) {
    Result<int> fd = open_listening(options);
    if (fd.has_value() || fd.error().kind != ErrorKind::unsupported || options.host != "::")
        return fd;
    ListenerOptions v4_only = options;
    v4_only.host = "0.0.0.0";
    return open_listening(v4_only);
}

}  // namespace

Result<std::shared_ptr<Listener>> Listener::bind(
    const ListenerOptions& options, EventLoop& loop, const Clock& clock, LogSink& log) {
    LVT_TRY_ASSIGN(int fd, open_for(options));
    return std::make_shared<Listener>(options, loop, clock, log, fd);
}

Listener::Listener(
    ListenerOptions options, EventLoop& loop, const Clock& clock, LogSink& log, int fd)
    : clock_(clock),
      log_(log),
      options_(std::move(options)),
      loop_(loop),
      socket_(std::make_unique<WatchedSocket>(loop, fd)),
      retry_(loop, [this] {
          if (socket_->fd() >= 0) on_readable();
      }) {
    describe();
}

void Listener::describe() {
    const SocketEnd end = local_end(socket_->fd());
    port_ = end.port;
    if (end.address != "::" && end.address != "0.0.0.0") only_end_ = end;
    // A socket of the machine itself has no port.
    name_ = end.address.empty() ? options_.host : host_and_port(end.address, end.port);
}

Result<void> Listener::listen() {
    if (::listen(socket_->fd(), options_.backlog) == 0) return {};
    return cannot_listen(ErrorKind::io, name_, port_, errno);
}

void Listener::start(Accepted accepted) {
    accepted_ = std::move(accepted);
    if (socket_->fd() >= 0) socket_->wait_readable(shared_from_this());
}

void Listener::close() {
    socket_->close();
    placeholder_ = OwnedFd();
}

void Listener::suspend() {
    if (socket_->fd() < 0) return;
    socket_->close();
    ListenerOptions same = options_;
    same.late = true;
    same.port = port_;
    // If the port is lost, reopen() reports that.
    if (const Result<int> fd = open_for(same); fd.has_value()) placeholder_ = OwnedFd(*fd);
}

Result<void> Listener::reopen() {
    ListenerOptions same = options_;
    same.late = false;
    same.port = port_;
    LVT_TRY_ASSIGN(int fd, open_for(same));
    socket_ = std::make_unique<WatchedSocket>(loop_, fd);
    placeholder_ = OwnedFd();
    return {};
}

bool Listener::has_room_for(int fd) {
    const int end = options_.descriptors_end;
    if (end == 0 || fd < end) {
        if (fd < end - end / kRoomAgain) told_of_refusals_ = false;
        return true;
    }
    ::close(fd);
    if (!std::exchange(told_of_refusals_, true)) {
        log_.log(
            LogLevel::warning,
            "{}: connections are refused: clients have all {} file descriptors that they may have, "
            "the others are kept for storage, other nodes and leveret ctl (raise ulimit -n, or "
            "LimitNOFILE= of systemd)",
            name_,
            end);
    }
    return false;
}

void Listener::on_readable() {
    const int most = single_accepts_ > 0 ? 1 : kAcceptsPerWake;
    if (single_accepts_ > 0) --single_accepts_;
    for (int i = 0; i < most && socket_->fd() >= 0; ++i) {
        socklen_t size = sizeof accepted_from_;
        auto* const from = reinterpret_cast<sockaddr*>(&accepted_from_);
        const int fd = ::accept4(socket_->fd(), from, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd >= 0) {
            short_of_descriptors_ = false;
            if (has_room_for(fd)) accepted_(fd);
            continue;
        }
        if (errno == EAGAIN || errno == EWOULDBLOCK) {
            if (i == 1) single_accepts_ = kSingleAccepts;
            break;
        }
        if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
            if (!short_of_descriptors_)
                log_.log(
                    LogLevel::warning,
                    "{}: connections wait, as one more cannot be accepted: {}",
                    name_,
                    std::strerror(errno));
            short_of_descriptors_ = true;
            const Milliseconds now = clock_.now().monotonic;
            retry_.arm_at_latest(now + kDescriptorRetry, now);
            return;
        }
        // The peer has gone before it was accepted (ECONNABORTED and its relatives): nothing to do.
    }
    if (socket_->fd() >= 0) socket_->wait_readable(shared_from_this());
}

}  // namespace lvt::broker
