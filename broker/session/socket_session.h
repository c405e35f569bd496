// SocketSession is the base of every protocol that clients speak over a socket. It does what the
// core and the lane require of all of them:
//
// - The login has the peer's address, and ends with SessionOptions::handshake_timeout.
// - No input is read while the core throttles the session, or the client leaves answers unread.
// - Input is read only with credit for its memory (BodyCredit).
// - The core learns which deliveries have left, so that it sends more.
// - The session ends in the core however the protocol ends, and is done only after that.
#pragma once

#include "broker/session/body_credit.h"
#include "broker/session/core_client.h"
#include "broker/session/protocol_session.h"

namespace lvt::broker {

/// Deliveries stay pending while this much output waits for the socket.
inline constexpr std::size_t kOutputAheadBytes = std::size_t{256} * 1024;

/// Has what the parts of one connection share. A protocol may derive from it.
struct SocketContext {
    /// The default timeout is SessionOptions::handshake_timeout, and 0 means none.
    explicit SocketContext(SessionParts parts, std::optional<Milliseconds> login_timeout = {});

    /// Adds the peer's addresses to the request.
    void log_in(LoginRequest request);
    /// Adds the peer's certificate to the request.
    void open_vhost(VhostRequest request);
    Sender sender() const { return core.sender(options.compatibility); }
    bool has_room() const { return output.size() < kOutputAheadBytes; }
    /// Appends output other than a delivery, which the core's window does not limit.
    void answer(ByteView bytes);
    /// Tells the test kit why the session closes a channel, or the connection if the number is 0.
    void report_error(ChannelId channel, const amqp::AmqpError& error) const {
        if (options.on_error) options.on_error(core.id(), channel.value(), error);
    }

    const SessionOptions& options;
    MessagePool& pool;
    Random& random;
    LogSink& log;
    PeerInfo peer;
    /// See SessionParts.
    std::uint16_t lane;
    Time now;
    CoreClient core;
    OutputBuffer output;
    /// This counts the input that the session has buffered.
    BodyShare bodies;
    const std::shared_ptr<ConnectionStats> stats = std::make_shared<ConnectionStats>();
    /// This many bytes of answers were added to a full output.
    std::size_t unread_answers = 0;
    /// No input is read while `unread_answers` exceeds this.
    std::size_t unread_answers_max = std::size_t{1024} * 1024;
    /// on_deadline() is called at this monotonic time. At first it is the end of the login.
    std::optional<Milliseconds> deadline;
};

class SocketSession : public ProtocolSession {
public:
    std::size_t reserve_input(std::size_t wanted) final;
    void on_bytes(ByteView input, Time now) final;
    std::size_t on_effects(std::span<LaneEffect> effects, Time now) final;
    void end_of_turn(Time now) final;
    void on_timer(Time now) final;
    void on_socket_closed(Time now) final;
    const OutputBuffer& output_buffer() const final { return socket_.output; }
    bool has_more_output() const override { return !socket_.core.pending().empty(); }
    void consume_output(std::size_t size, Time now) final;
    bool wants_read() final;
    bool done() const final { return has_ended() && !socket_.core.is_known(); }
    std::optional<Milliseconds> next_deadline() const final;
    bool skip_delivery(const Deliver& delivery) final;

protected:
    /// The constructor does not use `context`, so it may be a member of the derived class.
    explicit SocketSession(SocketContext& context) : socket_(context) {}

    /// Receives the input in pieces of any size.
    virtual void take_input(ByteView input) = 0;
    /// Receives an effect other than Deliver, which the CoreClient has seen.
    virtual void take_effect(const LaneEffect& effect) = 0;
    /// Each effect is a Deliver to the same consumer. Those that find no room become pending.
    virtual void take_deliveries(std::span<LaneEffect> deliveries) = 0;
    /// Encodes pending deliveries and other deferred output.
    virtual void flush() = 0;
    /// The socket is gone. The protocol must end, at once or within a deadline.
    virtual void on_disconnect() = 0;
    /// Returns false while the protocol has a reason of its own to read nothing.
    virtual bool accepts_input() const = 0;
    /// Returns true if no input is kept any more. The socket is then read despite a throttle, so
    /// that the client's exit is noticed.
    virtual bool discards_input() const { return is_lingering(); }
    /// Returns true if the client may have unacknowledged deliveries.
    virtual bool has_unacked() const = 0;
    /// Returns true if the protocol has nothing more to do.
    virtual bool has_ended() const = 0;

    /// It must change or reset SocketContext::deadline.
    virtual void on_deadline();
    /// on_tick() is called at this monotonic time, and perhaps earlier.
    virtual std::optional<Milliseconds> next_tick() const { return std::nullopt; }
    virtual void on_tick() {}
    /// The socket has accepted a part of the output, which is removed after this call.
    virtual void on_sent() {}
    /// Implements ProtocolSession::skip_delivery().
    virtual bool skip(const Deliver& /*delivery*/) { return false; }

private:
    void close_if_stalled();

    SocketContext& socket_;
};

}  // namespace lvt::broker
