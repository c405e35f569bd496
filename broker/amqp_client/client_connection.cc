#include "broker/amqp_client/client_connection.h"

#include "broker/amqp_client/handshake.h"
#include "cluster/outbound/address.h"
#include "protocol/amqp/frame_decoder.h"
#include "protocol/amqp/method_frame.h"
#include "protocol/base/retry_later.h"

#include <fmt/format.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <utility>

namespace lvt::broker {
namespace {

constexpr auto kAnswerTimeout = std::chrono::seconds(60);
constexpr timeval kReceiveTimeout{.tv_sec = 0, .tv_usec = 50'000};
constexpr timeval kSendTimeout{.tv_sec = 0, .tv_usec = 200'000};

Error system_error(ByteView what) {
    return Error{ErrorKind::io, fmt::format("{}: {}", what, std::strerror(errno))};
}

Bytes text_of(const amqp::Table& table, ByteView name) {
    const auto value = table.find(name);
    return value && value->string() ? Bytes(*value->string()) : Bytes();
}

void set_options(int descriptor) {
    const int on = 1;
    ::setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    ::setsockopt(descriptor, SOL_SOCKET, SO_RCVTIMEO, &kReceiveTimeout, sizeof kReceiveTimeout);
    ::setsockopt(descriptor, SOL_SOCKET, SO_SNDTIMEO, &kSendTimeout, sizeof kSendTimeout);
}

}  // namespace

ClientConnection::ClientConnection(OwnedFd socket)
    : socket_(std::move(socket)), frame_max_(kClientFrameMax), input_(kClientFrameMax) {
    set_options(descriptor());
}

Result<ClientConnection> ClientConnection::open(const AmqpUrl& url, ByteView connection_name) {
    LVT_TRY_ASSIGN(OwnedFd socket, connect_blocking(url.host, url.port));
    ClientConnection connection(std::move(socket));
    if (url.tls) LVT_TRY(connection.start_tls(url));
    LVT_TRY(connection.log_in(url, connection_name));
    return connection;
}

Result<void> ClientConnection::start_tls(const AmqpUrl& url) {
    LVT_TRY_ASSIGN(tls_, make_client_tls(url, descriptor()));
    const auto deadline = std::chrono::steady_clock::now() + kAnswerTimeout;
    while (std::chrono::steady_clock::now() < deadline) {
        const TlsStream::Handshake step = tls_->handshake();
        if (step == TlsStream::Handshake::done) return {};
        if (step == TlsStream::Handshake::failed)
            return Error{ErrorKind::io, "TLS: " + tls_->failure()};
        await(step == TlsStream::Handshake::wants_read ? POLLIN : POLLOUT, kSendTimeout);
    }
    return Error{ErrorKind::io, "TLS: the server does not answer"};
}

bool ClientConnection::await(short events, timeval timeout) const {
    pollfd wanted{.fd = descriptor(), .events = events, .revents = 0};
    return ::poll(&wanted, 1, static_cast<int>(timeout.tv_usec / 1000)) > 0;
}

Result<void> ClientConnection::log_in(const AmqpUrl& url, ByteView connection_name) {
    // Only TLS uses the URL's query.
    LinkUri uri;
    uri.url.user = url.user;
    uri.url.password = url.password;
    uri.url.heartbeat = 0;
    LVT_TRY(send(amqp::kProtocolHeader));
    Result<amqp::Method> method = next_method(0);
    if (method.has_error()) return std::move(method).error();
    const auto* start = std::get_if<amqp::ConnectionStart>(&*method);
    if (!start) return Error{ErrorKind::io, "the server does not begin with connection.start"};
    server_ = fmt::format(
        "{} {}",
        text_of(start->server_properties, "product"),
        text_of(start->server_properties, "version"));
    method = call(0, login_of(uri, connection_name, false));
    if (method.has_error()) return std::move(method).error();
    const auto* tune = std::get_if<amqp::ConnectionTune>(&*method);
    if (!tune) return Error{ErrorKind::io, "the server does not tune the connection"};
    const amqp::ConnectionTuneOk tuning = tuning_of(uri, *tune);
    frame_max_ = tuning.frame_max;
    LVT_TRY(send(0, tuning));
    method = call(0, amqp::ConnectionOpen{.virtual_host = url.virtual_host});
    if (method.has_error()) return std::move(method).error();
    return {};
}

Result<void> ClientConnection::send(ByteView octets, const std::atomic<bool>* abandon) {
    while (!octets.empty()) {
        const ssize_t sent = tls_
                                 ? tls_->send(octets)
                                 : ::send(descriptor(), octets.data(), octets.size(), MSG_NOSIGNAL);
        if (sent >= 0) {
            octets.remove_prefix(static_cast<std::size_t>(sent));
            continue;
        }
        if (!can_retry_later(errno)) return system_error("sending");
        const bool has_room = tls_ && await(POLLOUT, kSendTimeout);
        if (!has_room && abandon && *abandon)
            return Error{ErrorKind::io, "the server has stopped reading"};
    }
    return {};
}

Result<void> ClientConnection::send(std::uint16_t channel, const amqp::Method& method) {
    if (const char* const field = amqp::long_field(method))
        return Error{ErrorKind::invalid, fmt::format("the {} has more than 255 bytes", field)};
    Bytes frame;
    amqp::encode_method_frame(frame, channel, method);
    return send(frame);
}

Result<std::size_t> ClientConnection::receive(Wait wait) {
    if (input_.broken()) return Error{ErrorKind::io, "the server does not send AMQP frames"};
    char* const space = input_.space();
    if (tls_ && wait == Wait::briefly && !tls_->holds_input()) await(POLLIN, kReceiveTimeout);
    const int flags = wait == Wait::no ? MSG_DONTWAIT : 0;
    const ssize_t received = tls_ ? tls_->receive(space, input_.space_bytes())
                                  : ::recv(descriptor(), space, input_.space_bytes(), flags);
    if (received > 0) {
        input_.received(static_cast<std::size_t>(received));
        return static_cast<std::size_t>(received);
    }
    if (tls_ && !tls_->failure().empty()) return Error{ErrorKind::io, "TLS: " + tls_->failure()};
    if (received == 0) return Error{ErrorKind::io, "the server closed the socket"};
    if (can_retry_later(errno)) return std::size_t{0};
    return system_error("receiving");
}

Result<amqp::Method> ClientConnection::next_method(std::uint16_t channel) {
    const auto deadline = std::chrono::steady_clock::now() + kAnswerTimeout;
    while (std::chrono::steady_clock::now() < deadline) {
        amqp::Frame frame;
        while (input_.next(frame)) {
            const bool ours = frame.channel == channel || frame.channel == 0;
            if (frame.type != amqp::FrameType::method || !ours) continue;
            amqp::AmqpResult<amqp::Method> method = amqp::decode_method(frame.payload);
            if (method.has_error()) return Error{ErrorKind::io, method.error().text};
            LVT_TRY(error_of(*method));
            const bool unasked = std::holds_alternative<amqp::BasicDeliver>(*method) ||
                                 std::holds_alternative<amqp::BasicCancel>(*method) ||
                                 std::holds_alternative<amqp::ConnectionBlocked>(*method) ||
                                 std::holds_alternative<amqp::ConnectionUnblocked>(*method);
            if (frame.channel == channel && !unasked) return std::move(*method);
        }
        LVT_TRY(receive(Wait::briefly));
    }
    return Error{ErrorKind::io, "the server does not answer"};
}

Result<amqp::Method> ClientConnection::call(std::uint16_t channel, const amqp::Method& method) {
    LVT_TRY(send(channel, method));
    return next_method(channel);
}

Result<void> ClientConnection::open_channel(std::uint16_t channel) {
    LVT_TRY(call(channel, amqp::ChannelOpen{}));
    return {};
}

Result<void> ClientConnection::close() {
    amqp::ConnectionClose close;
    close.reply_code = 200;
    close.reply_text = "done";
    LVT_TRY(call(0, close));
    return {};
}

Error ClientConnection::reason(Error error) {
    while (true) {
        amqp::Frame frame;
        while (input_.next(frame)) {
            if (frame.type != amqp::FrameType::method) continue;
            const amqp::AmqpResult<amqp::Method> method = amqp::decode_method(frame.payload);
            if (method.has_error()) continue;
            LVT_TRY(error_of(*method));
        }
        const Result<std::size_t> more = receive(Wait::no);
        if (more.has_error() || *more == 0) return error;
    }
}

Result<void> ClientConnection::error_of(const amqp::Method& method) {
    if (const auto* close = std::get_if<amqp::ConnectionClose>(&method)) {
        return Error{
            ErrorKind::io,
            fmt::format("connection closed: {} {}", close->reply_code, close->reply_text)};
    }
    if (const auto* close = std::get_if<amqp::ChannelClose>(&method)) {
        constexpr std::uint16_t kNotFound = 404;
        return Error{
            close->reply_code == kNotFound ? ErrorKind::not_found : ErrorKind::invalid,
            fmt::format("channel closed: {} {}", close->reply_code, close->reply_text)};
    }
    return {};
}

}  // namespace lvt::broker
