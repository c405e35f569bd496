// ProtocolSession: one client's protocol, without its socket. It turns bytes into commands for the
// core, and the core's effects into bytes. A lane drives it without knowing the protocol.
//
// After any of the on_...() calls, the lane calls end_of_turn(), writes output_buffer() to the
// socket, and calls consume_output(). It repeats that until nothing is left or the socket is full.
#pragma once

#include "broker/core/api/effect.h"
#include "broker/session/output_buffer.h"
#include "broker/session/session_options.h"
#include "protocol/base/clock.h"
#include "protocol/base/log_sink.h"
#include "protocol/base/random.h"

#include <memory>
#include <optional>
#include <span>

namespace lvt::broker {

/// Describes the client's end of a connection.
struct PeerInfo {
    /// Listings and the log show this address, such as "127.0.0.1:53211".
    Bytes address;
    bool loopback = false;
    Bytes local_address = {};
    /// It is null without TLS.
    std::shared_ptr<const TlsPeer> tls = nullptr;
    /// This ticket counts the connection as unauthenticated. The session resets it after the login.
    std::shared_ptr<void> admission = nullptr;
    /// The client came through the control socket, so it needs no password and has all permissions.
    bool owner = false;
    bool is_websocket = false;
    /// This is the Authorization header of the WebSocket upgrade.
    Bytes authorization = {};
};

/// A lane gives these to a new session. All references outlive the session.
struct SessionParts {
    SessionId id;
    const SessionOptions& options;
    MessagePool& pool;
    Random& random;
    LogSink& log;
    /// All sessions of the lane append their commands to this batch.
    CommandBatch& commands;
    PeerInfo peer;
    Time now;
    /// With this index, a service can send effects to the session through Lane::give().
    std::uint16_t lane = 0;
};

/// The memory into which the next bytes of a large body can be received without a copy.
struct BodySpace {
    std::span<char> octets;
    /// Unless it is 0, the body continues after this many bytes of framing.
    std::size_t framing_bytes = 0;
};

/// Only its lane's thread uses a session.
class ProtocolSession {
public:
    ProtocolSession() = default;
    ProtocolSession(const ProtocolSession&) = delete;
    ProtocolSession& operator=(const ProtocolSession&) = delete;
    virtual ~ProtocolSession() = default;

    /// If it is not empty, the lane reads into it, and passes that part to on_bytes() by itself.
    virtual BodySpace body_space() { return {}; }
    /// Takes memory for the next read. Returns how many bytes that may have, which can be 0.
    virtual std::size_t reserve_input(std::size_t wanted) { return wanted; }
    /// Receives the input in pieces of any size. The view is valid only during the call.
    virtual void on_bytes(ByteView input, Time now) = 0;
    /// Applies the first effect, which is for this session, and any number of the following ones
    /// that are for it too. Returns how many it has applied.
    [[nodiscard]] virtual std::size_t on_effects(std::span<LaneEffect> effects, Time now) = 0;
    /// Encodes the output that was deferred, and reports DeliveriesTaken to the core.
    virtual void end_of_turn(Time now) = 0;
    /// The time of next_deadline() has come.
    virtual void on_timer(Time now) = 0;
    /// A session that has sent Login must now send CloseSession, and await SessionClosed.
    virtual void on_socket_closed(Time now) = 0;

    /// Returns the same buffer for the whole life of the session.
    virtual const OutputBuffer& output_buffer() const = 0;
    /// Returns true if the next end_of_turn() may add output without another event.
    virtual bool has_more_output() const = 0;
    /// The socket has accepted this many bytes of the output.
    virtual void consume_output(std::size_t size, Time now) = 0;

    /// Returns false while the socket must not be read, for example after Throttle.
    virtual bool wants_read() = 0;
    /// Returns true if the core holds nothing for the session, and the socket may be closed.
    virtual bool done() const = 0;
    /// Returns true if the protocol has ended, and only the client's socket is still open.
    virtual bool is_lingering() const { return false; }
    /// Returns a monotonic time, or nothing if no timer is needed.
    virtual std::optional<Milliseconds> next_deadline() const = 0;

    // The test kit uses the following functions.

    /// Closes the channel with this error, or the connection if the number is 0.
    virtual void close_with(ChannelId channel, const amqp::AmqpError& error) = 0;
    /// Cancels the consumer as if its queue had been deleted.
    virtual void cancel_consumer(ChannelId channel, const Bytes& tag) = 0;
    /// Treats a delivery that the session has not been given as sent and settled. Returns false,
    /// and does nothing, if it is unwanted or an earlier one still waits for the socket.
    virtual bool skip_delivery(const Deliver& delivery) = 0;
    virtual bool is_closing_by_client() const = 0;
    /// Returns true if only a part of a frame or of a message has arrived.
    virtual bool has_partial_input() const = 0;
};

}  // namespace lvt::broker
