// PeerStreams: the streams of batches between this node's core and those of its peers, each over a link of its own that the node with the lower id
// dials (docs/internals/node-protocol.md). A stream outlives its link where another one to the same process comes soon (LastingStream); else it ends, and what
// was on its way may be lost.
#pragma once

#include "broker/net/peer/links.h"
#include "cluster/node/peer.h"
#include "cluster/transport/lasting_stream.h"
#include "protocol/base/log_sink.h"

#include <functional>
#include <map>

namespace lvt::broker {

/// All calls on the loop of the links.
class PeerStreams {
public:
    /// Between two looks.
    static constexpr std::uint64_t kLookIntervalMs = 250;
    // In looks, not by the clock: where this node itself was held up, nobody else is to blame.

    /// After so many something is said, whether there is anything to say or not.
    static constexpr unsigned kLooksToSignOfLife = 8;
    /// A link on which nothing comes for 5 s is dropped. What is stuck in it therefore cannot
    /// arrive after its sender has left service and reported the failure.
    static constexpr unsigned kSilentLooksMax = 20;
    /// A stream waits 10 s for its next link: time for two dials that are not answered.
    static constexpr unsigned kUnlinkedLooksMax = 40;
    /// 2, 4, 8 ms and so on after a link has gone: a process that is killed closes its links before the port where it listens, or after.
    static constexpr unsigned kProbesMax = 8;
    /// Without a link, more is not kept: the stream ends.
    static constexpr std::uint64_t kKeptBytesMax = 128u << 20;

    /// Streams are numbered, so that what comes late for one that has ended is known. May be called from within any call.
    struct Hooks {
        std::function<void(cluster::NodeId peer, std::uint64_t stream, const std::string& name)>
            on_begin;
        /// `gone`: the process that it led to is.
        std::function<void(cluster::NodeId peer, std::uint64_t stream, bool gone)> on_end;
        /// What the node is called, when it is news.
        std::function<void(cluster::NodeId peer, const std::string& name)> on_name;
        std::function<void(cluster::NodeId peer, std::uint64_t stream, SharedBytes batch)> on_batch;
        /// The node has said that its process ends. May be empty.
        std::function<void(cluster::NodeId peer)> on_farewell = {};
    };

    /// `starts`: of this node. `transport` and `log` must outlive it.
    PeerStreams(
        cluster::NodeId self, std::uint64_t starts, Links& transport, Hooks hooks, LogSink& log);

    /// Dials what is to be dialled and has no link, and ends what has had none for too long. `peers`: the other members. Until the first call
    /// others are refused.
    void look(std::uint64_t now_ms, const std::vector<cluster::Peer>& peers);
    /// Whose link is gone may be gone itself. Then nobody listens at its address, and that is known at once.
    void probe(std::uint64_t now_ms);
    /// When it wants to look, or to probe, again.
    std::uint64_t deadline_ms() const { return std::min(next_look_ms_, next_probe_ms_); }

    /// There is a stream to it.
    bool reaches(cluster::NodeId peer) const { return streams_.contains(peer); }

    /// False: it was not dialled here.
    bool on_open(std::uint64_t link);
    /// False: it was no stream's.
    bool on_closed(std::uint64_t link);
    void on_drained(std::uint64_t link);
    /// Who was dialled there is gone: its stream waits for no other link.
    void on_refused(const std::string& host, std::uint16_t port);
    void on_frame(std::uint64_t link, Bytes payload);

    /// Nothing where the stream is over.
    void send(cluster::NodeId peer, std::uint64_t stream, Bytes batch);
    /// What it said makes no sense.
    void end(cluster::NodeId peer, std::uint64_t stream, const std::string& reason);
    /// This node is about to go: the others shall not wait for it. No hook is called any more.
    void say_farewell();

private:
    struct Stream {
        /// For the hooks.
        std::uint64_t number;
        /// Of the other node: another start is another process.
        std::uint64_t starts;
        cluster::LastingStream batches;
        /// Where `batches` is linked.
        std::uint64_t link;
        unsigned unlinked_looks = 0;
        unsigned probes = 0;
    };
    /// To be made, or made.
    struct Link {
        cluster::NodeId peer;
        /// The other side has said who it is.
        bool greeted = false;
        unsigned silent_looks = 0;
        unsigned unsaid_looks = 0;
    };
    struct Greeting;

    std::string name_of(cluster::NodeId id) const;
    std::uint64_t link_to(cluster::NodeId id) const;
    void look_at_links();
    void look_at_streams();
    void greet(std::uint64_t link, std::uint64_t called, std::uint64_t held);
    void take_greeting(std::uint64_t link, ByteView payload);
    bool is_expected(const Greeting& greeting, std::uint64_t link) const;
    void begin(std::uint64_t link, const Greeting& greeting);
    void go_on(std::uint64_t link, const Greeting& greeting);
    void give_up(cluster::NodeId id, const std::string& reason, bool gone);
    void write_all(cluster::NodeId id);

    const cluster::NodeId self_;
    const std::uint64_t starts_;
    Links& transport_;
    Hooks hooks_;
    LogSink& log_;
    std::uint64_t last_number_ = 0;
    std::uint64_t next_look_ms_ = ~std::uint64_t{0};
    std::uint64_t next_probe_ms_ = ~std::uint64_t{0};
    std::map<cluster::NodeId, cluster::Peer> peers_;
    std::map<cluster::NodeId, Stream> streams_;
    /// At most one to each peer; those that others dialled come with their first frame.
    std::map<std::uint64_t, Link> links_;
    /// Dialled for no other reason than to see whether anybody is there.
    std::map<std::uint64_t, cluster::NodeId> probes_;
};

}  // namespace lvt::broker
