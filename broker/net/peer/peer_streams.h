// PeerStreams: the streams of batches between this node's core and those of its peers, each over a link of its own that the node with the lower id
// dials (docs/internals/node-protocol.md). A stream outlives its link where another one to the same process comes soon (LastingStream); else it ends, and what
// was on its way may be lost.
//
// No batch arrives long after its sender's lease has ended. A node sends batches only under a
// lease, and drops a link whose peer has not echoed a recent reading of the node's clock.
#pragma once

#include "broker/net/peer/links.h"
#include "cluster/node/peer.h"
#include "cluster/transport/lasting_stream.h"
#include "protocol/base/clock.h"
#include "protocol/base/log_sink.h"

#include <functional>
#include <map>

namespace lvt::broker {

/// All calls on the loop of the links.
class PeerStreams {
public:
    /// Between two looks.
    static constexpr std::uint64_t kLookIntervalMs = 250;
    /// A link is dropped when its latest echo is this old. That is sooner than a sender without a
    /// lease reports a failure, and than its clients give the receiver up (cluster::kAwaitedMs).
    static constexpr std::uint64_t kEchoAgeMaxMs = 4000;
    // In looks, not by the clock: where this node itself was held up, nobody else is to blame.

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

    /// `starts`: of this node. `transport`, `clock` and `log` must outlive it.
    PeerStreams(
        cluster::NodeId self, std::uint64_t starts, Links& transport, Hooks hooks,
        const Clock& clock, LogSink& log);

    /// Dials what is to be dialled and has no link, and ends what has had none for too long. `peers`: the other members. Until the first call
    /// others are refused.
    void look(const std::vector<cluster::Peer>& peers);
    /// Whose link is gone may be gone itself. Then nobody listens at its address, and that is known at once.
    void probe();
    /// When it wants to look, or to probe, again.
    std::uint64_t deadline_ms() const { return std::min(next_look_ms_, next_probe_ms_); }

    /// There is a stream to it.
    bool reaches(cluster::NodeId peer) const { return streams_.contains(peer); }
    /// Returns the members that have echoed no new reading of this node's clock for so long.
    std::vector<cluster::NodeId> unreached_for(std::uint64_t ms) const;
    /// Batches are sent until this monotonic time. Before the first call there is no limit.
    void set_lease(Milliseconds until);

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
        /// The other side has sent all further frames after this time of this node's clock.
        std::uint64_t echo_ms = 0;
        bool has_acknowledged = false;
    };
    struct Greeting;

    std::uint64_t now_ms() const {
        return static_cast<std::uint64_t>(clock_.now().monotonic.count());
    }
    bool is_stale(const Link& link) const { return now_ms() > link.echo_ms + kEchoAgeMaxMs; }
    void on_echo(Link& link, std::uint64_t echo_ms);
    void acknowledge(cluster::NodeId id);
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
    const Clock& clock_;
    LogSink& log_;
    Milliseconds lease_until_ = Milliseconds::max();
    std::uint64_t last_number_ = 0;
    std::uint64_t next_look_ms_ = ~std::uint64_t{0};
    std::uint64_t next_probe_ms_ = ~std::uint64_t{0};
    std::map<cluster::NodeId, cluster::Peer> peers_;
    std::map<cluster::NodeId, std::uint64_t> unreached_looks_;
    std::map<cluster::NodeId, Stream> streams_;
    /// At most one to each peer; those that others dialled come with their first frame.
    std::map<std::uint64_t, Link> links_;
    /// Dialled for no other reason than to see whether anybody is there.
    std::map<std::uint64_t, cluster::NodeId> probes_;
};

}  // namespace lvt::broker
