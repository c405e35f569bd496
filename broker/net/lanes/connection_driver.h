// ConnectionDriver: owns one socket and its session, and moves bytes between them.
#pragma once

#include "broker/net/io/event_loop.h"
#include "broker/net/io/socket_options.h"
#include "broker/net/lanes/core_thread.h"
#include "broker/net/tls/tls_stream.h"
#include "broker/session/protocol_session.h"

#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

namespace lvt::broker {

class ConnectionDriver;

/// The state that a lane shares with its drivers. Only the lane's thread uses it.
struct LaneContext {
    /// One socket read takes at most this much.
    static constexpr std::size_t kReadBytes = 128 * 1024;

    EventLoop& loop;
    const Clock& clock;
    const CoreThread& core;
    SocketOptions socket_options;
    /// Receives the size of each read. It may be empty.
    std::function<void(std::size_t bytes)> on_read;
    /// A driver calls this after each read, and end_of_turn after any other event of its socket.
    std::function<void(SessionId reader, Time)> end_of_read;
    std::function<void(Time)> end_of_turn;

    /// All sockets of the lane read into this buffer.
    std::unique_ptr<char[]> read_buffer = std::make_unique<char[]>(kReadBytes);
    /// The bytes read since the last batch went to the core. They count against the lane's credit.
    std::size_t read_bytes = 0;
    /// The bytes sent in this turn.
    std::size_t sent_bytes = 0;
    /// No socket is read until the core has caught up.
    bool out_of_credit = false;
    /// The drivers that have something to flush or to check at the end of the turn.
    std::vector<ConnectionDriver*> touched = {};
    /// During this reader's turn, the others hold their small output (Lane::end_of_read).
    std::optional<SessionId> holds_for = {};
    /// These connections have small output that waits for the following reads.
    std::vector<SessionId> held = {};
};

/// Lane's thread only.
class ConnectionDriver final : public SocketEvents,
                               public std::enable_shared_from_this<ConnectionDriver> {
public:
    /// Owns `fd` from here on; `tls` is null where nothing is encrypted. A session inside the process
    /// has no socket, so its `fd` is -1, and it must never want to read or have output.
    ConnectionDriver(
        LaneContext& lane, SessionId id, int fd, std::unique_ptr<TlsStream> tls,
        std::unique_ptr<ProtocolSession> session);
    ~ConnectionDriver() override;

    SessionId id() const { return id_; }
    ProtocolSession& session() { return *session_; }
    std::size_t unsent_bytes() const { return output_.size(); }

    void on_readable() override;
    void on_writable() override;

    /// Lists the driver in LaneContext::touched.
    void touch() {
        if (!std::exchange(touched, true)) lane_.touched.push_back(this);
    }
    /// Encodes and sends what can be sent. True where more is ready than its share: flush again soon.
    bool flush(Time now);
    /// After flush(): waits for the socket as the session and the lane's credit want it.
    void wait();
    /// Treats the socket as gone, as if the peer had closed it.
    void drop(Time now);
    /// Both the session and the socket are at their end.
    bool finished() const;
    /// Whether the protocol has ended, and the client has not closed its socket yet.
    bool is_lingering() const;
    /// Closes the socket in an orderly way: what was sent arrives.
    void close_socket();

    // The test kit uses the following functions.

    /// Works like drop(), but the peer gets a reset.
    void cut(Time now);
    /// While it is silent, nothing is sent, no timer runs, and the session gets no input.
    void set_silent(bool silent, Time now);
    /// Returns true if the session will read input that the client has already sent.
    bool has_input();
    bool is_gone() const { return gone_; }

    /// The earliest thing to look after; monotonic.
    std::optional<Milliseconds> next_deadline() const;
    void on_timer(Time now);

    // Kept for the lane.
    bool touched = false;
    bool in_queue = false;
    bool is_held = false;
    std::optional<Milliseconds> scheduled;

private:
    void read();
    /// As recv(2): into `body` first, and at most `most` further bytes into the lane's buffer.
    ssize_t receive(std::span<char> body, std::size_t most);
    /// As send(2).
    ssize_t send_output();
    bool wants_read();
    void socket_gone(Time now);
    bool peer_is_silent() const;

    LaneContext& lane_;
    SessionId id_;
    WatchedSocket socket_;
    std::unique_ptr<TlsStream> tls_;
    const std::unique_ptr<ProtocolSession> session_;
    const OutputBuffer& output_ = session_->output_buffer();
    /// This keeps the input while the driver is silent, and is null otherwise.
    std::unique_ptr<Bytes> unheard_;
    bool waiting_readable_ = false;
    bool waiting_writable_ = false;
    bool gone_ = false;
    /// There is no unread input.
    bool peer_has_ended_ = false;
    /// When to ask the kernel whether sent data is being acknowledged; empty while nothing was sent.
    std::optional<Milliseconds> check_peer_at_;
};

}  // namespace lvt::broker
