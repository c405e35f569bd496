#include "broker/amqp_client/outbound_socket.h"

#include "broker/amqp_client/client_tls.h"
#include "broker/net/io/name_resolver.h"
#include "broker/net/io/socket_address.h"
#include "broker/net/peer/peer_socket.h"
#include "broker/net/tls/tls_stream.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstring>

namespace lvt::broker {

namespace {

constexpr std::size_t kClientReadBytes = 128 * 1024;
/// Reads are smaller while memory is short, because each transfer may keep what one read brings.
constexpr std::size_t kSparingReadBytes = 16 * 1024;
constexpr std::size_t kOutputPartBytes = 512 * 1024;
constexpr std::size_t kSpilledOutputMin = 16 * 1024;
constexpr int kCallsBeforeSpill = 2;
constexpr Milliseconds kOutboundDialTimeout{10'000};

bool would_block() { return errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR; }

}  // namespace

OutboundSocket::OutboundSocket(EndpointContext& context) : context_(context) {}

OutboundSocket::~OutboundSocket() = default;

void OutboundSocket::connect(const AmqpUrl& url) {
    url_ = url;
    if (!context_.resolver) context_.resolver = std::make_unique<NameResolver>(context_.loop);
    dial_ = Dial::start(
        context_.loop,
        [&resolver = *context_.resolver](const std::string& host, NameResolver::Resolved done) {
            resolver.resolve(host, std::move(done));
        },
        {url.host, url.port, kOutboundDialTimeout},
        [weak = weak_from_this()](Dial::Outcome outcome) {
            if (const auto self = weak.lock()) self->on_dialled(std::move(outcome));
        });
}

void OutboundSocket::on_dialled(Dial::Outcome outcome) {
    if (url_.avoids_loopback && local_end(outcome.socket.get()).loopback) {
        if (dial_->resume()) return;
        outcome.failure = "the link's author may not log in as one of the loopback_users";
    }
    dial_.reset();
    if (!outcome.failure.empty())
        return break_later(
            "cannot connect to " + host_and_port(url_.host, url_.port) + ": " + outcome.failure);
    socket_.emplace(context_.loop, outcome.socket.release());
    enable_peer_keepalive(socket_->fd());
    // A broker with an alarm reads nothing for a long time, which must not end the connection.
    const unsigned no_timeout = 0;
    ::setsockopt(socket_->fd(), IPPROTO_TCP, TCP_USER_TIMEOUT, &no_timeout, sizeof no_timeout);
    if (url_.tls) {
        Result<std::unique_ptr<TlsStream>> tls = make_client_tls(url_, socket_->fd());
        if (tls.has_error()) return break_later(tls.error().message);
        tls_ = std::move(*tls);
    }
    phase_ = Phase::handshake;
    shake_hands();
}

void OutboundSocket::adopt(OwnedFd socket) {
    ::fcntl(socket.get(), F_SETFL, ::fcntl(socket.get(), F_GETFL) | O_NONBLOCK);
    socket_.emplace(context_.loop, socket.release());
    phase_ = Phase::handshake;
    socket_->wait_writable(shared_from_this());
}

void OutboundSocket::shake_hands() {
    switch (tls_ ? tls_->handshake() : TlsStream::Handshake::done) {
        case TlsStream::Handshake::wants_read:
            return socket_->wait_readable(shared_from_this());
        case TlsStream::Handshake::wants_write:
            return socket_->wait_writable(shared_from_this());
        case TlsStream::Handshake::failed:
            return break_later("TLS: " + tls_->failure());
        case TlsStream::Handshake::done:
            phase_ = Phase::open;
            wait_for_input();
            flush();
    }
}

void OutboundSocket::on_readable() {
    if (phase_ == Phase::handshake) return shake_hands();
    if (phase_ != Phase::open || paused_) return;
    std::array<char, kClientReadBytes> buffer;
    const bool is_short = context_.held_bytes > context_.held_bytes_max + context_.turn_bytes;
    const std::size_t most = is_short ? kSparingReadBytes : buffer.size();
    const ssize_t size =
        tls_ ? tls_->receive(buffer.data(), most) : ::recv(socket_->fd(), buffer.data(), most, 0);
    if (size > 0)
        on_input({buffer.data(), static_cast<std::size_t>(size)});
    else if (tls_ && !tls_->failure().empty())
        break_later("TLS: " + tls_->failure());
    else if (size == 0)
        break_later("the server closed the socket");
    else if (!would_block())
        break_later(std::string("receiving: ") + std::strerror(errno));
    wait_for_input();
}

void OutboundSocket::wait_for_input() {
    if (phase_ != Phase::open || paused_) return;
    if (tls_ && tls_->holds_input())
        return context_.loop.post([self = shared_from_this()] { self->on_readable(); });
    socket_->wait_readable(shared_from_this());
    if (tls_ && tls_->wants_write()) socket_->wait_writable(shared_from_this());
}

void OutboundSocket::pause_reading(bool paused) {
    if (std::exchange(paused_, paused) && !paused) wait_for_input();
}

void OutboundSocket::on_writable() {
    if (phase_ == Phase::handshake) return shake_hands();
    if (tls_ && tls_->wants_write()) on_readable();
    flush();
}

Bytes& OutboundSocket::output() {
    if (!std::exchange(flush_pending_, true))
        context_.loop.post([self = shared_from_this()] { self->flush(); });
    return output_;
}

void OutboundSocket::split_output() {
    if (output_.size() < kOutputPartBytes) return;
    end_part();
    count_output();
}

void OutboundSocket::end_part() {
    earlier_bytes_ += output_.size();
    earlier_.emplace_back().bytes.swap(output_);
}

void OutboundSocket::free_output() {
    if (output_.empty()) output_.shrink_to_fit();
    stalled_calls_ = output_memory() < kSpilledOutputMin ? 0 : stalled_calls_ + 1;
    if (stalled_calls_ <= kCallsBeforeSpill) return;
    stalled_calls_ = 0;
    if (!output_.empty()) end_part();
    for (Part& part : earlier_) {
        if (part.bytes.empty()) continue;
        if (!part.on_disk) part.on_disk = spill_file_.write(part.bytes);
        if (!part.on_disk) break;
        spilled_bytes_ += part.bytes.size();
        Bytes().swap(part.bytes);
    }
    count_output();
}

bool OutboundSocket::load_first_part() {
    if (earlier_.empty() || !earlier_.front().bytes.empty()) return true;
    std::optional<Bytes> bytes = earlier_.front().on_disk->read();
    if (!bytes) return false;
    spilled_bytes_ -= bytes->size();
    earlier_.front().bytes = std::move(*bytes);
    return true;
}

void OutboundSocket::count_output() {
    const std::size_t bytes = phase_ == Phase::closed ? 0 : output_memory();
    context_.held_bytes += bytes - std::exchange(counted_bytes_, bytes);
}

void OutboundSocket::flush() {
    if (phase_ != Phase::open) return;
    flush_pending_ = false;
    if (unsent_bytes() == 0) return;
    if (!load_first_part()) return break_later("the output that waited on disk cannot be read");
    const ByteView rest =
        ByteView(earlier_.empty() ? output_ : earlier_.front().bytes).substr(sent_);
    const ssize_t size =
        tls_ ? tls_->send(rest) : ::send(socket_->fd(), rest.data(), rest.size(), MSG_NOSIGNAL);
    if (size < 0 && !would_block()) {
        // The input may still hold the server's reason, and reading reports the end after it.
        if (paused_) return break_later(std::string("sending: ") + std::strerror(errno));
        ::shutdown(socket_->fd(), SHUT_RDWR);
        flush_pending_ = true;
        return;
    }
    sent_ += static_cast<std::size_t>(std::max<ssize_t>(size, 0));
    if (earlier_.empty()) {
        if (sent_ >= unsent_bytes()) {
            output_.erase(0, std::exchange(sent_, 0));
            stalled_calls_ = 0;
        }
    } else if (sent_ == earlier_.front().bytes.size()) {
        stalled_calls_ = 0;
        earlier_bytes_ -= std::exchange(sent_, 0);
        earlier_.pop_front();
    }
    count_output();
    if (unsent_bytes() > 0) {
        flush_pending_ = true;
        socket_->wait_writable(shared_from_this());
    }
    if (size > 0) on_written();
}

void OutboundSocket::break_later(std::string reason) {
    close_socket();
    context_.loop.post(
        [self = shared_from_this(), reason = std::move(reason)] { self->on_broken(reason); });
}

void OutboundSocket::close_socket() {
    if (std::exchange(phase_, Phase::closed) == Phase::open && tls_) tls_->say_goodbye();
    dial_.reset();
    socket_.reset();
    earlier_.clear();
    output_.clear();
    earlier_bytes_ = spilled_bytes_ = sent_ = 0;
    count_output();
}

}  // namespace lvt::broker
