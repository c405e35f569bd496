#include "broker/net/peer/link_driver.h"

#include <boost/container/small_vector.hpp>

#include <array>
#include <cerrno>
#include <cstring>

namespace lvt::broker {
namespace {

/// The size of one read.
constexpr std::size_t kLinkInputBytes = std::size_t{128} * 1024;
/// A link carries the traffic of many clients, so it may read this often before they get a turn.
constexpr int kLinkReadsMax = 8;
/// Most frames have at most this many parts, including the header.
constexpr std::size_t kUsualParts = 8;

}  // namespace

LinkDriver::LinkDriver(EventLoop& loop, DetachedLink detached)
    : loop_(loop),
      socket_(loop, detached.socket.release()),
      stream_(std::move(detached.stream)),
      link_(std::move(detached.link)),
      frames_(std::move(detached.frames)) {}

void LinkDriver::run() {
    const auto self = shared_from_this();
    flush();
    deliver_frames();
}

void LinkDriver::write(cluster::FrameType type, ByteView payload, ByteView rest) {
    std::array parts{ByteView(), payload, rest};
    write_parts(type, parts);
}

void LinkDriver::send(cluster::FrameType type, const storage::Spread& payload) {
    if (link_.output().size() + payload.size() > kOutputBytesMax) return;
    boost::container::small_vector<ByteView, kUsualParts> parts(1);
    payload.for_each_part([&](ByteView part) { parts.push_back(part); });
    write_parts(type, {parts.data(), parts.size()});
}

void LinkDriver::write_parts(cluster::FrameType type, std::span<ByteView> parts) {
    if (is_closed() || !link_.ready()) return;
    std::size_t bytes = 0;
    for (const ByteView part : parts) bytes += part.size();
    const Bytes head = cluster::PeerLink::head_of(type, bytes);
    parts.front() = head;
    const bool at_once = !waits_to_write_ && link_.output().empty() && !stream_.encrypted();
    link_.leave_behind(parts, at_once ? stream_.send_parts(parts) : 0);
    flush();
}

void LinkDriver::flush() {
    while (!is_closed() && !waits_to_write_ && !link_.output().empty()) {
        const ssize_t sent = stream_.send(link_.output());
        if (sent > 0) {
            link_.sent(static_cast<std::size_t>(sent));
        } else if (errno == EAGAIN || errno == EWOULDBLOCK) {
            socket_.wait_writable(shared_from_this());
            waits_to_write_ = true;
        } else if (errno != EINTR) {
            // The owner drops its reference during the call, so another one keeps this object
            // alive.
            return shared_from_this()->on_lost(std::strerror(errno));
        }
    }
}

void LinkDriver::on_writable() {
    waits_to_write_ = false;
    flush();
    if (!is_closed() && !waits_to_write_) on_drained();
}

void LinkDriver::on_readable() {
    if (is_closed()) return;
    std::array<char, kLinkInputBytes> buffer;
    const bool was_ready = link_.ready();
    ssize_t got = stream_.receive(buffer.data(), buffer.size());
    if (got == 0) return on_lost("it has closed the connection");
    if (got < 0 && errno != EAGAIN && errno != EWOULDBLOCK && errno != EINTR)
        return on_lost(std::strerror(errno));
    // An end or an error in a further read shows again at the next call, after the frames.
    for (int reads = 1; got > 0; ++reads) {
        link_.receive({buffer.data(), static_cast<std::size_t>(got)});
        const bool is_full = static_cast<std::size_t>(got) == buffer.size();
        if (!is_full || !was_ready || reads == kLinkReadsMax) break;
        got = stream_.receive(buffer.data(), buffer.size());
    }
    // The output is sent first, so that the peer learns why it is rejected.
    flush();
    if (is_closed()) return;
    if (link_.fault()) return on_lost(link_.fault_text());
    for (cluster::LinkFrame& frame : link_.take_frames()) frames_.push_back(std::move(frame));
    if (link_.ready() && !was_ready) on_ready();
    deliver_frames();
}

void LinkDriver::deliver_frames() {
    while (!is_closed() && !frames_.empty()) {
        cluster::LinkFrame frame = std::move(frames_.front());
        frames_.pop_front();
        on_frame(std::move(frame));
    }
    if (is_closed()) return;
    if (stream_.holds_input())
        return loop_.post([self = shared_from_this()] { self->on_readable(); });
    socket_.wait_readable(shared_from_this());
}

DetachedLink LinkDriver::detach() {
    return {OwnedFd(socket_.release()), std::move(stream_), std::move(link_), std::move(frames_)};
}

void LinkDriver::close() {
    if (!is_closed()) stream_.shut_down();
    socket_.close();
}

}  // namespace lvt::broker
