// SessionContext: what a connection and its channels share.
#pragma once

#include "broker/amqp/confirm_tracker.h"
#include "broker/session/socket_session.h"
#include "protocol/amqp/method.h"
#include "protocol/amqp/method_frame.h"

#include <cstdint>
#include <memory>
#include <vector>

namespace lvt::broker {

/// What the client said of itself in connection.start-ok.
struct ClientCapabilities {
    bool consumer_cancel_notify = false;
    bool connection_blocked = false;
    bool authentication_failure_close = false;
    /// py-amqp, under kombu and Celery: its event loop waits for more from the socket, up to two seconds, before it sends the acks and the
    /// basic.qos that a delivery or another thread has caused. A heartbeat ends that wait: one right behind each delivery, and some later
    /// while anything is unacked (WakeUps).
    bool wants_more_to_read = false;
};

/// For the lines that every connection logs: fmt::format runs several times as many instructions.
inline Bytes joined(std::initializer_list<ByteView> parts) {
    std::size_t size = 0;
    for (const ByteView part : parts) size += part.size();
    Bytes text;
    text.reserve(size);
    for (const ByteView part : parts) text.append(part);
    return text;
}

/// Owned by the connection; one lane's thread.
struct SessionContext : SocketContext {
    using SocketContext::SocketContext;

    std::uint32_t frame_max = amqp::kFrameMaxLowest;
    std::uint64_t max_message_size = options.max_message_size;
    ClientCapabilities capabilities;
    /// The client is one of this broker's links (see direct_login.h).
    bool is_direct = false;
    /// It wants_more_to_read, and got a delivery or settled one in this turn.
    bool wake_ups_begin = false;
    /// Memory to work in; empty between two uses.
    std::vector<ConfirmFrame> confirm_frames;

    void send(std::uint16_t channel, const amqp::Method& method) {
        Bytes frame;
        amqp::encode_method_frame(frame, channel, method);
        output.append(frame);
    }
};

}  // namespace lvt::broker
