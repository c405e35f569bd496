// ClientConnection: the client's side of one AMQP connection on a blocking socket.
#pragma once

#include "broker/amqp_client/amqp_url.h"
#include "broker/amqp_client/client_tls.h"
#include "broker/amqp_client/frame_input.h"
#include "protocol/amqp/method.h"
#include "protocol/base/owned_fd.h"
#include "protocol/base/result.h"

#include <sys/time.h>

#include <atomic>

namespace lvt::broker {

/// One thread. Errors are those of the socket, or what the server said when it closed the connection or the channel.
class ClientConnection {
public:
    /// Connects and logs in; heartbeats off, frames of at most 128 KB.
    static Result<ClientConnection> open(const AmqpUrl& url, ByteView connection_name);

    /// "RabbitMQ 3.10.8"; from the server's properties.
    const Bytes& server() const { return server_; }
    std::uint32_t frame_max() const { return frame_max_; }
    int descriptor() const { return socket_.get(); }

    /// Writes all of it, waiting as long as the server does not read, but gives up once `*abandon` is true.
    Result<void> send(ByteView octets, const std::atomic<bool>* abandon = nullptr);
    Result<void> send(std::uint16_t channel, const amqp::Method& method);

    enum class Wait { no, briefly };
    /// Reads what is there into input(): the number of octets, 0 if none came (within 50 ms where it waits).
    Result<std::size_t> receive(Wait wait);
    FrameInput& input() { return input_; }

    /// Sends a method and waits for the next one on that channel; contents that arrive meanwhile are dropped. Up to 60 s.
    Result<amqp::Method> call(std::uint16_t channel, const amqp::Method& method);
    Result<void> open_channel(std::uint16_t channel);
    /// Connection.close and its answer; what the server still sends is dropped.
    Result<void> close();

    /// Why the server ended the connection, if it has said so; else `error`. Use it when sending or receiving failed.
    Error reason(Error error);

    /// The error that connection.close or channel.close stands for; success for every other method. A closed channel is
    /// not_found (404) or invalid, a closed connection is io.
    static Result<void> error_of(const amqp::Method& method);

private:
    explicit ClientConnection(OwnedFd socket);
    Result<void> start_tls(const AmqpUrl& url);
    /// TlsStream never blocks, so this waits for the socket in its place, for less than a second.
    bool await(short events, timeval timeout) const;
    Result<void> log_in(const AmqpUrl& url, ByteView connection_name);
    Result<amqp::Method> next_method(std::uint16_t channel);

    OwnedFd socket_;
    std::unique_ptr<TlsStream> tls_;
    std::uint32_t frame_max_;
    FrameInput input_;
    Bytes server_;
};

}  // namespace lvt::broker
