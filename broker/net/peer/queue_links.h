// QueueLinks: the links that carry queue traffic to other nodes: the streams between cores
// (PeerStreams) and the Raft messages of shards (ShardLinks). They run on the core's loop, so that a
// message crosses no thread between its socket and its queue.
#pragma once

#include "broker/core/api/turn.h"
#include "broker/net/peer/borrowed_links.h"
#include "broker/net/peer/peer_streams.h"
#include "broker/net/peer/shard_links.h"
#include "cluster/raft/message.h"

#include <vector>

namespace lvt::broker {

/// Its own loop's thread makes all calls, unless a comment says otherwise. That loop and the
/// transport's must have stopped before this is destroyed.
class QueueLinks {
public:
    /// Only the last two hooks can be called from within send() and send_to_group().
    struct Hooks {
        PeerStreams::Hooks streams;
        std::function<void(cluster::Message)> on_group_message;
        /// A stream has lost its link and waits for a new one.
        std::function<void()> on_link_lost;
        /// Sends a shard's message over the common link, because the shards have none to that node.
        std::function<void(GroupMessage)> send_otherwise;
    };

    /// Copies the id and the start count of `self`. The other arguments must outlive this object.
    QueueLinks(
        const cluster::Peer& self, EventLoop& loop, PeerTransport& transport, Hooks hooks,
        const Clock& clock, LogSink& log);

    /// Sets the cluster's members. There are no streams before the first call.
    void set_peers(std::vector<cluster::Peer> peers);
    /// Stops receiving and dialling, because this node was removed from the cluster.
    void withdraw() { withdrawn_ = true; }
    /// Callers may use send(), end(), set_lease(), unreached_for() and say_farewell() of the result.
    PeerStreams& streams() { return streams_; }
    void send_to_group(GroupMessage message);
    void set_isolated(bool isolated) { links_.set_isolated(isolated); }

    // The transport's hooks call the following functions, on the transport's thread.

    /// Consumes a frame of a stream or a shard, and returns false for any other frame. A link that
    /// begins with such a frame moves to this object's loop.
    bool take_frame(std::uint64_t link, cluster::LinkFrame& frame);
    /// Drops the link unless it was dialled here.
    void take_opened(std::uint64_t link);
    void take_closed(std::uint64_t link) { links_.take_closed(link); }
    void note_refused(const std::string& host, std::uint16_t port);

private:
    void on_frame(std::uint64_t link, cluster::LinkFrame frame);
    /// `link` is 0 for a frame from one of the transport's links.
    void on_group_frame(std::uint64_t link, Bytes payload);
    void on_open(std::uint64_t link);
    void on_closed(std::uint64_t link);
    void on_timer();

    EventLoop& loop_;
    PeerTransport& transport_;
    Hooks hooks_;
    const Clock& clock_;
    LogSink& log_;
    BorrowedLinks links_;
    PeerStreams streams_;
    ShardLinks shards_;
    std::vector<cluster::Peer> peers_;
    bool peers_changed_ = false;
    bool withdrawn_ = false;
    LoopTimer timer_;
};

}  // namespace lvt::broker
