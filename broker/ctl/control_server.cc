#include "broker/ctl/control_server.h"

#include "broker/ctl/control_socket.h"
#include "broker/net/accept/listener.h"
#include "broker/net/io/event_loop.h"
#include "protocol/base/retry_later.h"

#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

namespace lvt::broker {

namespace {

/// It lives as long as the loop waits for the client's first byte.
class NewClient final : public SocketEvents, public std::enable_shared_from_this<NewClient> {
public:
    NewClient(EventLoop& loop, OwnedFd socket, ControlServer::Protocols protocols)
        : socket_(loop, socket.release()), protocols_(std::move(protocols)) {}

    void on_readable() override {
        char first = 0;
        const ssize_t seen = ::recv(socket_.fd(), &first, 1, MSG_PEEK | MSG_DONTWAIT);
        if (seen < 0 && can_retry_later(errno)) return socket_.wait_readable(shared_from_this());
        if (seen != 1) return socket_.close();
        // No HTTP method begins like "AMQP".
        (first == 'A' ? protocols_.amqp : protocols_.http)(OwnedFd(socket_.release()));
    }
    void on_writable() override {}

private:
    WatchedSocket socket_;
    const ControlServer::Protocols protocols_;
};

bool is_from_owner(int socket, LogSink& log) {
    const Result<PeerProcess> peer = peer_process(socket);
    if (peer.has_value() && (peer->uid == 0 || peer->uid == ::geteuid())) return true;
    log.log(
        LogLevel::warning,
        "control socket: refused user {}",
        peer.has_value() ? static_cast<int>(peer->uid) : -1);
    return false;
}

}  // namespace

Result<std::unique_ptr<ControlServer>> ControlServer::listen(
    EventLoop& loop, const Clock& clock, const std::filesystem::path& data_dir, LogSink& log,
    Protocols protocols) {
    LVT_TRY_ASSIGN(OwnedFd socket, listen_control_socket(data_dir));
    auto listener = std::make_shared<Listener>(
        ListenerOptions{.host = "control socket"}, loop, clock, log, socket.release());
    listener->start([&loop, &log, protocols = std::move(protocols)](int fd) {
        OwnedFd client(fd);
        if (is_from_owner(fd, log))
            std::make_shared<NewClient>(loop, std::move(client), protocols)->on_readable();
    });
    return std::make_unique<ControlServer>(std::move(listener), data_dir);
}

ControlServer::~ControlServer() {
    listener_->close();
    remove_control_socket(data_dir_);
}

}  // namespace lvt::broker
