// Listener: one bound address. Accepted sockets are handed on as file descriptors.
#pragma once

#include "broker/net/accept/arrival.h"
#include "broker/net/io/event_loop.h"
#include "broker/net/io/socket_address.h"
#include "broker/net/io/socket_options.h"
#include "protocol/base/clock.h"
#include "protocol/base/log_sink.h"
#include "protocol/base/owned_fd.h"
#include "protocol/base/result.h"

#include <sys/socket.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

namespace lvt::broker {

struct ListenerOptions {
    /// Numeric address or name. "::" takes both families (0.0.0.0 where the machine has no IPv6).
    std::string host = "::";
    /// 0: the system chooses.
    std::uint16_t port = 0;
    int backlog = 1024;
    /// What comes is to be encrypted: for listings, the listener itself does not care.
    bool tls = false;
    /// Connections are refused until listen().
    bool late = false;
    /// An accepted socket whose descriptor has this number or a higher one is closed at once (DescriptorShares); 0 = none.
    int descriptors_end = 0;
    /// Accepted sockets have these from the beginning; nothing = the system's.
    std::optional<SocketOptions> sockets = {};
    /// This is the protocol of a listener whose connections go to lanes.
    SessionFactory make_session = {};
};

/// Loop's thread only, but for bind().
class Listener final : public SocketEvents, public std::enable_shared_from_this<Listener> {
public:
    /// Takes a connected, non-blocking socket.
    using Accepted = std::function<void(int fd)>;

    /// Binds and, unless ListenerOptions::late, listens: connections queue in the kernel from here on. The error's text names address and reason.
    [[nodiscard]] static Result<std::shared_ptr<Listener>> bind(
        const ListenerOptions& options, EventLoop& loop, const Clock& clock, LogSink& log);

    /// Of a late one, before start(). io where another process was quicker.
    [[nodiscard]] Result<void> listen();
    /// Begins to accept.
    void start(Accepted accepted);
    void close();
    /// Refuses connections until reopen(). The port stays bound, so that the system gives it to no
    /// other socket.
    void suspend();
    /// Binds the same address and port again; start() begins to accept.
    [[nodiscard]] Result<void> reopen();

    /// "127.0.0.1:5672" or "[::]:5672", with the real port. Any thread.
    const std::string& name() const { return name_; }
    std::uint16_t port() const { return port_; }
    bool tls() const { return options_.tls; }
    /// While Accepted runs: the ends of its socket, without asking the system where it has told already.
    SocketEnd accepted_from() const { return socket_end(accepted_from_); }
    SocketEnd accepted_at(int fd) const { return only_end_ ? *only_end_ : local_end(fd); }
    /// Takes the socket that Accepted got, and may only be called while that runs.
    Arrival arrival(int fd) const {
        return {OwnedFd(fd), accepted_from(), accepted_at(fd), options_.make_session};
    }

    void on_readable() override;
    void on_writable() override {}

    Listener(ListenerOptions options, EventLoop& loop, const Clock& clock, LogSink& log, int fd);

private:
    void describe();
    /// Whether the socket may stay; else it is closed.
    bool has_room_for(int fd);

    const Clock& clock_;
    LogSink& log_;
    ListenerOptions options_;
    EventLoop& loop_;
    std::unique_ptr<WatchedSocket> socket_;
    /// This socket keeps the port while the listener is suspended.
    OwnedFd placeholder_;
    LoopTimer retry_;
    Accepted accepted_;
    std::string name_;
    std::uint16_t port_ = 0;
    /// Nothing: it listens on all addresses.
    std::optional<SocketEnd> only_end_;
    sockaddr_storage accepted_from_{};
    /// So many of the next wake-ups take one connection only.
    int single_accepts_ = 0;
    bool short_of_descriptors_ = false;
    /// The log has it; until there is clearly room again.
    bool told_of_refusals_ = false;
};

}  // namespace lvt::broker
