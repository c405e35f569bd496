// LinkDriver: moves the frames of one link between two nodes to and from its socket.
#pragma once

#include "broker/net/io/event_loop.h"
#include "broker/net/peer/link_stream.h"
#include "cluster/transport/peer_link.h"
#include "protocol/base/owned_fd.h"
#include "storage/spread.h"

#include <deque>
#include <memory>
#include <span>
#include <string>

namespace lvt::broker {

/// This is a link that no loop drives. Destroying it closes the socket.
struct DetachedLink {
    OwnedFd socket;
    LinkStream stream;
    cluster::PeerLink link;
    /// These frames have arrived and have not been handled.
    std::deque<cluster::LinkFrame> frames = {};
};

/// It must be used on the loop's thread only. Any call may end in on_lost().
class LinkDriver : public SocketEvents, public std::enable_shared_from_this<LinkDriver> {
public:
    /// send() drops frames when more than this much output waits for the peer.
    static constexpr std::size_t kOutputBytesMax = 80u << 20;

    LinkDriver(EventLoop& loop, DetachedLink detached);

    /// Starts reading and writing the socket. Requires that the stream is open.
    void run();
    /// Does nothing before the link is ready. Copies only what the socket does not accept at once.
    void write(cluster::FrameType type, ByteView payload, ByteView rest);
    /// Works like write(), but drops the frame if too much output is waiting.
    void send(cluster::FrameType type, const storage::Spread& payload);
    bool is_backed_up() const { return waits_to_write_; }
    /// Closes the socket without calling on_lost().
    void close();
    /// Gives up the link, for a driver on another loop. This driver then counts as closed.
    [[nodiscard]] DetachedLink detach();

    void on_readable() override;
    void on_writable() override;

protected:
    /// Both sides have authenticated.
    virtual void on_ready() {}
    /// The output that was backed up has been sent.
    virtual void on_drained() = 0;
    virtual void on_frame(cluster::LinkFrame frame) = 0;
    /// The socket has failed, and must be closed.
    virtual void on_lost(const std::string& reason) = 0;

    bool is_closed() const { return socket_.fd() < 0; }
    WatchedSocket& socket() { return socket_; }
    LinkStream& stream() { return stream_; }
    cluster::PeerLink& link() { return link_; }

private:
    /// The first element of `parts` is reserved for the frame's header.
    void write_parts(cluster::FrameType type, std::span<ByteView> parts);
    void flush();
    /// Passes on the frames that have arrived, and waits for more.
    void deliver_frames();

    EventLoop& loop_;
    WatchedSocket socket_;
    LinkStream stream_;
    cluster::PeerLink link_;
    std::deque<cluster::LinkFrame> frames_;
    bool waits_to_write_ = false;
};

}  // namespace lvt::broker
