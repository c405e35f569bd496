#include "broker/net/peer/link_stream.h"

#include "broker/net/io/gathered_send.h"

#include <fmt/format.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

namespace lvt::broker {
namespace {

/// A TLS connection starts with this record type.
constexpr char kFirstByteOfTls = 0x16;
/// A close discards unread input in reads of this size, up to the following number of them.
constexpr std::size_t kUnreadLinkBytes = 4096;
constexpr int kUnreadLinkReads = 8;

}  // namespace

LinkStream::LinkStream(int fd, Side side, std::shared_ptr<TlsContext> context)
    : fd_(fd), side_(side), context_(std::move(context)) {}

LinkStream::Opening LinkStream::open() {
    if (context_ && side_ == Side::accepts) {
        char first = 0;
        const ssize_t got = ::recv(fd_, &first, 1, MSG_PEEK | MSG_DONTWAIT);
        if (got < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR))
            return Opening::wants_read;
        // The next read reports an end of file or an error again.
        if (got != 1 || first != kFirstByteOfTls) context_.reset();
    }
    if (const std::shared_ptr<TlsContext> context = std::exchange(context_, nullptr)) {
        SslPtr session = context->new_session(side_);
        out_of_memory_ = !session;
        if (out_of_memory_) return Opening::failed;
        tls_ = std::make_unique<TlsStream>(std::move(session), fd_);
    }
    const Opening opening = tls_ ? tls_->handshake() : Opening::done;
    is_open_ = opening == Opening::done;
    return opening;
}

std::string LinkStream::failure() const {
    if (out_of_memory_) return "no memory is left for TLS";
    if (!tls_ || tls_->failure().empty()) return {};
    // The dialling side finishes its handshake before the peer has checked its certificate. Any
    // other end of an open stream is not a TLS failure.
    if (is_open_ && !tls_->refused_by_peer()) return {};
    if (!tls_->received_anything())
        return "it has closed the connection without a TLS handshake (cluster.tls.mode there must "
               "be optional or required)";
    if (tls_->refused_by_peer())
        return fmt::format(
            "it does not accept this node's certificate: {} (check cluster.tls.certfile here and "
            "cluster.tls.cacertfile there)",
            tls_->failure());
    if (tls_->distrusts_peer())
        return fmt::format(
            "its certificate is not accepted: {} (check cluster.tls.certfile there and "
            "cluster.tls.cacertfile here)",
            tls_->failure());
    return "TLS: " + tls_->failure();
}

ssize_t LinkStream::receive(char* buffer, std::size_t size) {
    return tls_ ? tls_->receive(buffer, size) : ::recv(fd_, buffer, size, 0);
}

ssize_t LinkStream::send(ByteView bytes) {
    return tls_ ? tls_->send(bytes) : ::send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
}

std::size_t LinkStream::send_parts(std::span<const ByteView> parts) {
    const ssize_t sent = send_gathered(fd_, parts);
    return sent < 0 ? 0 : static_cast<std::size_t>(sent);
}

void LinkStream::shut_down() {
    if (!tls_) return;
    tls_->say_goodbye();
    // Unread input would make close() answer with a reset, which can overtake an alert.
    ::shutdown(fd_, SHUT_WR);
    std::array<char, kUnreadLinkBytes> unread;
    for (int i = 0; i < kUnreadLinkReads; ++i)
        if (::recv(fd_, unread.data(), unread.size(), MSG_DONTWAIT) <= 0) break;
}

}  // namespace lvt::broker
