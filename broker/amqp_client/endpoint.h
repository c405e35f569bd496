// AmqpEndpoint: a client's AMQP connection on an event loop, to another broker or to this one.
#pragma once

#include "broker/amqp_client/endpoint_context.h"
#include "broker/amqp_client/link_uri.h"
#include "protocol/amqp/method.h"
#include "protocol/base/assert.h"

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace lvt::broker {

/// Says why a channel or a connection has ended.
struct EndpointError {
    /// This is the broker's reply code, or 0 for an error of the socket, TLS or the protocol.
    std::uint16_t code = 0;
    std::string text;
    /// It is false if only a channel was closed.
    bool of_connection = true;
};

/// Boost calls this if a result with this error is read as a value.
[[noreturn]] inline void throw_exception_from_error(
    const EndpointError& error, const boost::source_location& at) {
    fail_assertion(error.text.c_str(), at.file_name(), static_cast<int>(at.line()));
}

/// This is what a publisher sends.
struct MessageContent {
    Bytes exchange;
    Bytes routing_key;
    /// They are valid and in wire format (see amqp::Properties).
    Bytes properties;
    Bytes body;
};

struct CarriedMessage : MessageContent {
    bool redelivered = false;
    // A shovel moves here what its parameter overwrites, so that it can park the source's message.
    std::optional<Bytes> original_exchange = {};
    std::optional<Bytes> original_routing_key = {};
    std::optional<Bytes> original_properties = {};
    /// This is a copy of the body on disk, or null. While the message is spilled, `body` is empty.
    std::shared_ptr<const SpilledBytes> body_on_disk = nullptr;

    bool is_spilled() const { return body_on_disk && body.empty(); }
    std::uint64_t body_size() const { return body_on_disk ? body_on_disk->size : body.size(); }
};

/// Receives what a broker sends on a channel without being asked. Each member may be empty.
struct ChannelEvents {
    /// A delivery's body exceeds one frame. Input waits for AmqpEndpoint::continue_body().
    std::function<void(std::uint64_t size)> on_large_body;
    /// The message of basic.get-ok arrives here too, just before the reply.
    std::function<void(std::uint64_t tag, CarriedMessage&& message)> on_delivery;
    std::function<void(CarriedMessage&& message)> on_return;
    std::function<void(std::uint64_t number, bool multiple, bool accepted)> on_confirm;
    /// The broker has cancelled a consumer, usually because its queue was deleted.
    std::function<void()> on_cancel;
    /// The broker has closed the channel.
    std::function<void(const EndpointError&)> on_closed;
    /// All input so far has been reported, or output has been written. It may be spurious.
    std::function<void()> on_turn_end;
};

/// Only the loop's thread may use it. No callback runs within a call of a member or after the
/// destructor, and every callback may destroy the endpoint.
class AmqpEndpoint {
public:
    using Reply = boost::system::result<amqp::Method, EndpointError>;
    using OnReply = std::function<void(const Reply&)>;
    /// `error` is null after a success.
    using Done = std::function<void(const EndpointError* error)>;

    struct Events {
        std::function<void()> on_open;
        /// The connection could not be made, or has ended. Pending calls get no reply.
        std::function<void(const EndpointError&)> on_failed;
    };

    /// Starts to connect. The broker lists the connection under `name`.
    AmqpEndpoint(EndpointContext& context, const LinkUri& uri, Bytes name, Events events);
    /// Logs in on a socket that is already connected.
    AmqpEndpoint(
        EndpointContext& context, OwnedFd socket, const AmqpUrl& url, Bytes name, Events events);
    /// Closes the connection in the background, after all that was sent.
    ~AmqpEndpoint();
    AmqpEndpoint(const AmqpEndpoint&) = delete;
    AmqpEndpoint& operator=(const AmqpEndpoint&) = delete;

    // The following members require on_open(). A channel is any number from 1 on. It is opened by
    // its first use, and again by the first use after it was closed.

    /// Sends a method that has a reply, such as queue.declare or exchange.bind. Replies keep their
    /// order. If the broker closes the channel, all its pending calls get that error. `on_reply`
    /// may be empty. After channel.close, the channel must not be used until the reply.
    void call(std::uint16_t channel, const amqp::Method& method, OnReply on_reply);
    /// Calls the methods one after the other, and stops at the first error. Those with no_wait are
    /// sent at once; the last one must have a reply.
    void call_all(std::uint16_t channel, std::vector<amqp::Method> methods, Done done);
    /// Sends a method that has no reply.
    void send(std::uint16_t channel, const amqp::Method& method);
    /// The message must not be spilled.
    void publish(std::uint16_t channel, const MessageContent& message, bool mandatory);
    /// Replaces the channel's events. They are also cleared when the channel closes.
    void listen(std::uint16_t channel, ChannelEvents events);
    /// Closes the connection. A success proves that the broker has processed all that was sent.
    void close(Done done);

    /// While reading is paused, the broker's messages and replies wait in the socket.
    void pause_reading(bool paused);
    /// Reads or discards the body of on_large_body. listen() and close() discard it too.
    void continue_body(bool keep);
    /// Returns the bytes that wait for the socket.
    std::size_t unsent_bytes() const;
    /// Returns those of them that are in memory. Output that waits for long goes to disk.
    std::size_t output_memory() const;
    /// These two return the negotiated limits. A channel_max of 0 is no limit.
    std::uint16_t channel_max() const;
    std::uint32_t frame_max() const;
    /// Returns the reason of connection.blocked, or an empty string.
    const Bytes& blocked_reason() const;
    /// Returns the table of connection.start, which has `cluster_name` and `product`.
    const amqp::Table& server_properties() const;

private:
    class Connection;
    std::shared_ptr<Connection> connection_;
};

}  // namespace lvt::broker
