#include "broker/net/lanes/connection_driver.h"

#include "broker/net/io/gathered_send.h"

#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>

namespace lvt::broker {

namespace {

/// Rounds of encoding and sending in one turn; each is one gathered write (at most 256 KB).
constexpr int kFlushRounds = 4;

/// Output of this size is worth a send of its own.
constexpr std::size_t kHeldBytesMax = 16 * 1024;

constexpr std::size_t kTlsRecordBytes = 16 * 1024;
static_assert(kTlsRecordBytes <= LaneContext::kReadBytes);

/// A silent driver reads this much, so that it notices when the client closes its socket.
constexpr std::size_t kUnheardBytesMax = 4 * 1024 * 1024;

/// Retransmissions or probes without an answer before silence counts as death.
constexpr unsigned kUnansweredMin = 3;

}  // namespace

ConnectionDriver::ConnectionDriver(
    LaneContext& lane, SessionId id, int fd, std::unique_ptr<TlsStream> tls,
    std::unique_ptr<ProtocolSession> session)
    : lane_(lane),
      id_(id),
      socket_(lane.loop, fd),
      tls_(std::move(tls)),
      session_(std::move(session)) {
    if (fd >= 0) arm_linger(fd, lane.socket_options);
}

ConnectionDriver::~ConnectionDriver() = default;

void ConnectionDriver::on_readable() {
    waiting_readable_ = false;
    read();
}

void ConnectionDriver::read() {
    if (socket_.fd() < 0) return;
    touch();
    if (gone_ || !wants_read() || lane_.out_of_credit) return;
    const Time now = lane_.clock.now();
    const BodySpace body = tls_ || unheard_ ? BodySpace{} : session_->body_space();
    // It reads up to the next frame's part of the body, so that this is received in place too.
    const std::size_t behind = body.framing_bytes > 0 && !body.octets.empty()
                                   ? body.framing_bytes
                                   : std::min(LaneContext::kReadBytes, lane_.core.read_bytes_max());
    const std::size_t allowed = session_->reserve_input(body.octets.size() + behind);
    if (allowed == 0) return lane_.end_of_read(id_, now);
    const std::span<char> space = body.octets.first(std::min(allowed, body.octets.size()));
    const ssize_t size = receive(space, allowed - space.size());
    if (size > 0 && unheard_) [[unlikely]] {
        unheard_->append(lane_.read_buffer.get(), static_cast<std::size_t>(size));
    } else if (size > 0) {
        const auto all = static_cast<std::size_t>(size);
        const std::size_t in_place = std::min(all, space.size());
        lane_.read_bytes += all;
        if (lane_.on_read) lane_.on_read(all);
        if (in_place > 0) session_->on_bytes({space.data(), in_place}, now);
        if (all > in_place) session_->on_bytes({lane_.read_buffer.get(), all - in_place}, now);
    } else if (size == 0 || (errno != EAGAIN && errno != EWOULDBLOCK && errno != EINTR)) {
        peer_has_ended_ = true;
        socket_gone(now);
    }
    lane_.end_of_read(id_, now);
}

ssize_t ConnectionDriver::receive(std::span<char> body, std::size_t most) {
    if (tls_) return tls_->receive(lane_.read_buffer.get(), most);
    if (body.empty()) return ::recv(socket_.fd(), lane_.read_buffer.get(), most, 0);
    const std::array<iovec, 2> parts{{{body.data(), body.size()}, {lane_.read_buffer.get(), most}}};
    return ::readv(socket_.fd(), parts.data(), parts.size());
}

void ConnectionDriver::on_writable() {
    waiting_writable_ = false;
    if (tls_ && tls_->wants_write()) return read();
    if (socket_.fd() < 0) return;
    touch();
    lane_.end_of_turn(lane_.clock.now());
}

bool ConnectionDriver::flush(Time now) {
    for (int round = 0; round < kFlushRounds; ++round) {
        // Even without a socket that takes bytes, the session may have commands for the core.
        session_->end_of_turn(now);
        if (gone_ || waiting_writable_ || unheard_ || output_.empty()) return false;
        if (lane_.holds_for && *lane_.holds_for != id_ && output_.size() < kHeldBytesMax) {
            if (!std::exchange(is_held, true)) lane_.held.push_back(id_);
            return false;
        }
        const ssize_t sent = send_output();
        if (sent < 0) {
            if (errno == EINTR) continue;
            if (errno == EAGAIN || errno == EWOULDBLOCK) {
                socket_.wait_writable(shared_from_this());
                waiting_writable_ = true;
                return false;
            }
            socket_gone(now);
            return true;
        }
        session_->consume_output(static_cast<std::size_t>(sent), now);
        lane_.sent_bytes += static_cast<std::size_t>(sent);
        if (!check_peer_at_ && lane_.socket_options.user_timeout > Milliseconds(0))
            check_peer_at_ = now.monotonic + lane_.socket_options.user_timeout;
        if (output_.empty() && !session_->has_more_output()) return false;
    }
    return true;
}

ssize_t ConnectionDriver::send_output() {
    if (output_.in_one_piece()) {
        const ByteView all = output_.view();
        return tls_ ? tls_->send(all)
                    : ::send(socket_.fd(), all.data(), all.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    }
    std::array<ByteView, kGatheredPartsMax> pieces;
    const std::size_t count = output_.gather(pieces);
    if (tls_) {
        // A record each, of so many octets: what must be sent again begins with the same ones.
        if (pieces[0].size() >= kTlsRecordBytes) return tls_->send(pieces[0]);
        std::size_t filled = 0;
        for (std::size_t i = 0; i < count && filled < kTlsRecordBytes; ++i) {
            const ByteView part = pieces[i].substr(0, kTlsRecordBytes - filled);
            std::memcpy(lane_.read_buffer.get() + filled, part.data(), part.size());
            filled += part.size();
        }
        return tls_->send({lane_.read_buffer.get(), filled});
    }
    return send_gathered(socket_.fd(), {pieces.data(), count});
}

void ConnectionDriver::wait() {
    if (gone_ || waiting_readable_ || !wants_read() || lane_.out_of_credit) return;
    waiting_readable_ = true;
    if (tls_ && tls_->holds_input())
        return lane_.loop.post([self = shared_from_this()] { self->on_readable(); });
    socket_.wait_readable(shared_from_this());
    if (!tls_ || !tls_->wants_write() || waiting_writable_) return;
    socket_.wait_writable(shared_from_this());
    waiting_writable_ = true;
}

void ConnectionDriver::drop(Time now) {
    if (!gone_) socket_gone(now);
    touch();
}

bool ConnectionDriver::wants_read() {
    return session_->wants_read() && (!unheard_ || unheard_->size() < kUnheardBytesMax);
}

void ConnectionDriver::cut(Time now) {
    if (socket_.fd() >= 0) set_reset_on_close(socket_.fd(), true);
    socket_.close();
    drop(now);
}

void ConnectionDriver::set_silent(bool silent, Time now) {
    if (gone_ || silent == (unheard_ != nullptr)) return;
    const auto input = std::exchange(unheard_, silent ? std::make_unique<Bytes>() : nullptr);
    if (input && !input->empty()) session_->on_bytes(*input, now);
    touch();
}

bool ConnectionDriver::has_input() {
    if (gone_ || unheard_ || !session_->wants_read()) return false;
    // A client with Nagle's algorithm keeps small writes until the earlier ones are acknowledged.
    const int on = 1;
    ::setsockopt(socket_.fd(), IPPROTO_TCP, TCP_QUICKACK, &on, sizeof on);
    pollfd socket{socket_.fd(), POLLIN, 0};
    return (tls_ && tls_->holds_input()) || ::poll(&socket, 1, 0) > 0;
}

[[gnu::noinline]] void ConnectionDriver::socket_gone(Time now) {
    gone_ = true;
    unheard_.reset();
    check_peer_at_.reset();
    close_socket();
    session_->on_socket_closed(now);
}

void ConnectionDriver::close_socket() {
    if (socket_.fd() < 0) return;
    prepare_close(socket_.fd(), lane_.socket_options, peer_has_ended_);
    if (tls_) tls_->say_goodbye();
    if (peer_has_ended_) return socket_.close();
    // The FIN precedes any reset, so a client that reads sees a normal end of the stream. Unread
    // input would make close() reset at once and discard the last frames.
    ::shutdown(socket_.fd(), SHUT_WR);
    for (int i = 0; i < 8; ++i)
        if (::recv(socket_.fd(), lane_.read_buffer.get(), LaneContext::kReadBytes, MSG_DONTWAIT) <=
            0)
            break;
    socket_.close();
}

bool ConnectionDriver::is_lingering() const { return session_->is_lingering() && output_.empty(); }

bool ConnectionDriver::finished() const { return session_->done() && (gone_ || output_.empty()); }

std::optional<Milliseconds> ConnectionDriver::next_deadline() const {
    if (unheard_) return std::nullopt;
    const std::optional<Milliseconds> session = session_->next_deadline();
    if (!session || !check_peer_at_) return session ? session : check_peer_at_;
    return std::min(*session, *check_peer_at_);
}

void ConnectionDriver::on_timer(Time now) {
    touch();
    if (unheard_) return;
    if (check_peer_at_ && *check_peer_at_ <= now.monotonic) {
        int unsent = 0;
        const bool pending =
            ::ioctl(socket_.fd(), SIOCOUTQ, &unsent) == 0 && (unsent > 0 || waiting_writable_);
        check_peer_at_.reset();
        if (pending && peer_is_silent()) {
            socket_gone(now);
            return;
        }
        // Looked at again while something is on its way; else with the next send.
        if (pending) check_peer_at_ = now.monotonic + lane_.socket_options.user_timeout / 2;
    }
    if (const auto deadline = session_->next_deadline(); deadline && *deadline <= now.monotonic)
        session_->on_timer(now);
}

bool ConnectionDriver::peer_is_silent() const {
    // Not TCP_USER_TIMEOUT: that also ends the connection of a consumer that lives, whose window is full because it takes its time.
    // Such a peer answers probes.
    tcp_info info{};
    socklen_t size = sizeof info;
    // The other end of a Unix socket cannot vanish without a word.
    if (::getsockopt(socket_.fd(), IPPROTO_TCP, TCP_INFO, &info, &size) != 0)
        return errno != EOPNOTSUPP;
    const Milliseconds silence(info.tcpi_last_ack_recv);
    return silence >= lane_.socket_options.user_timeout &&
           (info.tcpi_retransmits >= kUnansweredMin || info.tcpi_probes >= kUnansweredMin);
}

}  // namespace lvt::broker
