// LinkDriver: moves the frames of one link between two nodes to and from its socket.
#pragma once

#include "broker/net/io/event_loop.h"
#include "broker/net/peer/link_stream.h"
#include "cluster/transport/peer_link.h"
#include "storage/spread.h"

#include <memory>
#include <span>
#include <string>

namespace lvt::broker {

/// The loop's thread only. A call may end in on_lost().
class LinkDriver : public SocketEvents, public std::enable_shared_from_this<LinkDriver> {
public:
    /// Output that waits for one peer; send() drops what is more.
    static constexpr std::size_t kOutputBytesMax = 80u << 20;

    /// Takes ownership of `fd`.
    LinkDriver(EventLoop& loop, int fd, LinkStream stream, cluster::PeerLink link);

    /// The stream is open: from here on the socket is read and written.
    void run();
    /// Nothing before the link is ready. Only what the socket does not take at once is copied.
    void write(cluster::FrameType type, ByteView payload, ByteView rest);
    /// The same, but it is dropped where too much waits.
    void send(cluster::FrameType type, const storage::Spread& payload);
    bool is_backed_up() const { return waits_to_write_; }
    /// Closes the socket without calling on_lost().
    void close();

    void on_readable() override;
    void on_writable() override;

protected:
    /// Both sides have proved themselves.
    virtual void on_ready() {}
    /// It was backed up, and is no more.
    virtual void on_drained() = 0;
    virtual void on_frame(cluster::LinkFrame frame) = 0;
    /// The socket is of no more use, and is to be closed.
    virtual void on_lost(const std::string& reason) = 0;

    bool is_closed() const { return socket_.fd() < 0; }
    WatchedSocket& socket() { return socket_; }
    LinkStream& stream() { return stream_; }
    cluster::PeerLink& link() { return link_; }

private:
    /// The first of them is free for the frame's head.
    void write_parts(cluster::FrameType type, std::span<ByteView> parts);
    void flush();
    void wait_for_input();

    EventLoop& loop_;
    WatchedSocket socket_;
    LinkStream stream_;
    cluster::PeerLink link_;
    bool waits_to_write_ = false;
};

}  // namespace lvt::broker
