// QueueLinks: the links over which messages of queues go to other nodes: the streams, and those of shards' groups. They run on a loop of the
// caller's choice. On the core's own, a message crosses no thread between the socket and its queue.
#pragma once

#include "broker/core/api/turn.h"
#include "broker/net/peer/borrowed_links.h"
#include "broker/net/peer/peer_streams.h"
#include "broker/net/peer/shard_links.h"
#include "cluster/raft/message.h"

#include <vector>

namespace lvt::broker {

/// All calls on its own loop's thread, but what says otherwise. That loop and the transport's must have stopped before it goes.
class QueueLinks {
public:
    /// On its loop's thread. Only the last two are called from within send() and send_to_group().
    struct Hooks {
        PeerStreams::Hooks streams;
        std::function<void(cluster::Message)> on_group_message;
        /// A stream waits for its next link.
        std::function<void()> on_link_lost;
        /// There is no link for it: it is to go with the node's other messages.
        std::function<void(GroupMessage)> send_otherwise;
    };

    /// `self`: id and starts count. All else must outlive it.
    QueueLinks(
        const cluster::Peer& self, EventLoop& loop, PeerTransport& transport, Hooks hooks,
        const Clock& clock, LogSink& log);

    EventLoop& loop() { return loop_; }

    /// The members. Until the first call there are no streams.
    void set_peers(std::vector<cluster::Peer> peers);
    /// This node is no member any more: it hears nothing, and dials nobody.
    void withdraw() { withdrawn_ = true; }
    /// Of PeerStreams: send(), end() and say_farewell() are for callers.
    PeerStreams& streams() { return streams_; }
    void send_to_group(GroupMessage message);

    // The transport's thread, from its hooks. False: it is none of this one's business.

    /// A link that begins with such a frame moves here. On another one, a shard's message is passed on alone.
    bool take_frame(std::uint64_t link, cluster::LinkFrame& frame);
    bool take_opened(std::uint64_t link) { return links_.take_opened(link); }
    bool take_closed(std::uint64_t link) { return links_.take_closed(link); }
    void note_refused(const std::string& host, std::uint16_t port);

private:
    void on_frame(std::uint64_t link, cluster::LinkFrame frame);
    /// `link` 0: none of these.
    void on_group_frame(std::uint64_t link, Bytes payload);
    void on_open(std::uint64_t link);
    void on_closed(std::uint64_t link);
    void look_at_time();

    EventLoop& loop_;
    PeerTransport& transport_;
    Hooks hooks_;
    const Clock& clock_;
    LogSink& log_;
    BorrowedLinks links_;
    PeerStreams streams_;
    ShardLinks shards_;
    std::vector<cluster::Peer> peers_;
    /// Since the last look.
    bool peers_changed_ = false;
    bool withdrawn_ = false;
    LoopTimer timer_;
};

}  // namespace lvt::broker
