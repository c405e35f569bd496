// Context has what the parts of one STOMP connection share.
#pragma once

#include "broker/session/socket_session.h"
#include "broker/stomp/destination.h"
#include "broker/stomp/receipts.h"
#include "broker/stomp/stomp_config.h"

#include <map>

namespace lvt::broker::stomp {

inline constexpr ChannelId kChannel{1};
inline constexpr ChannelId kCommitChannel{2};
/// It deletes the queue of a failed subscription.
inline constexpr ChannelId kCleanupChannel{3};

using Done = Checked<void>;

struct Context : SocketContext {
    Context(SessionParts parts, const StompConfig& settings)
        : SocketContext(std::move(parts), settings.login_timeout), config(settings) {}

    /// Later receipts wait for the method's reply.
    void request(amqp::Method method, ChannelId channel = kChannel);
    /// Makes a request that changes nothing. Its reply follows the effects of all earlier frames.
    void round_trip() { request(amqp::BasicQos{0, prefetch, false}); }
    /// Returns how this connection declares a queue. Only the first frame's headers count.
    Checked<const amqp::QueueDeclare*> remember_queue(const Frame& frame, const Bytes& queue);
    void add_receipt(const Frame& frame);
    void send_frame(ByteView head, ByteView body = {});
    void send_receipts();
    /// `about` is an additional header, unless its value is empty.
    void send_error(const Problem& problem, Header about = {});
    void write_log(LogLevel level, ByteView text) const;

    const StompConfig& config;
    /// It is 0, 1 or 2 for STOMP 1.0, 1.1 or 1.2.
    std::uint8_t minor_version = 0;
    std::uint16_t prefetch = 0;
    /// This is the `session` of CONNECTED.
    Bytes name;
    Receipts receipts;
    std::map<Bytes, amqp::QueueDeclare> declared;
};

/// Returns a problem that closes the connection.
[[nodiscard]] Problem problem_of(const amqp::AmqpError& error);

}  // namespace lvt::broker::stomp
