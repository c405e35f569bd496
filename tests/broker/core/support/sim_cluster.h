// SimCluster: several SimBrokers that share their topology and serve each other's queues, over streams that are cut at will, and links of theirs
// that are cut at random. Which stream, log or broker goes on next is the seed's choice.
#pragma once

#include "cluster/transport/lasting_stream.h"
#include "tests/broker/core/support/sim_broker.h"

#include <functional>
#include <map>
#include <set>

namespace lvt::broker {

/// What the nodes of a shard have in common. One that has copied a queue knows the sizes of its messages when the next ones are settled.
inline storage::QueueState without_sizes(storage::QueueState state) {
    state.live_bytes = 0;
    state.live_body_bytes.reset();
    state.expiring = false;
    return state;
}

/// The data of a store that no cluster owns, up to the commit `copied`.
struct SimCopy {
    storage::MemoryStore disk;
    storage::Lsn copied;
};

struct SimClusterOptions {
    std::size_t nodes = 2;
    /// See SimOptions.
    std::size_t lanes = 0;
    std::uint64_t seed = 1;
    /// Of so many frames that come one is the last of its link; 0: none.
    std::size_t link_frames = 0;
    /// Each node keeps the queues of a shard with the others, and serves one at first.
    bool shards = false;
    /// The last ones of `nodes`, which keep none at first.
    std::size_t without_shards = 0;
    /// SimOptions::journal_bytes_max.
    std::uint64_t journal_bytes_max = 0;
    /// The first node's clock is slower by a tenth.
    bool drift = false;
    /// A node has its timer only where its core has asked for it, not with each tick.
    bool exact_timers = false;
    /// A node leads the queues that are declared at it, so that tests can put them into any shard.
    CoreOptions core = [] {
        CoreOptions options;
        options.leader_locator = LeaderLocator::client_local;
        return options;
    }();
    /// See SimOptions.
    std::shared_ptr<LoginBackend> login_backend;
    /// The first node founds the cluster with this data, as after `recover_cluster --from`.
    std::optional<SimCopy> restored;
};

class SimCluster {
public:
    explicit SimCluster(SimClusterOptions options = {});

    SimBroker& node(std::size_t index) { return *nodes_[index].broker; }
    /// A client of the node, with channel 1 open.
    SimClient& client(std::size_t index);
    /// Until nobody has anything to do.
    void run() {
        while (step()) {
        }
    }
    /// At most so many things happen.
    void run(std::size_t steps) {
        while (steps-- > 0 && step()) {
        }
    }
    /// Time passes for all.
    void advance(Milliseconds by);
    /// Both see the end of their stream; what was on its way is lost. `refused`: each takes the other's process for gone.
    void cut(std::size_t one, std::size_t other, bool refused = false);
    /// Messages of shards' groups are lost in this direction alone.
    void mute(std::size_t from, std::size_t to) { muted_.emplace(from, to); }
    void unmute_all() { muted_.clear(); }
    /// From now on, the messages of all shards' groups need this long to arrive.
    void delay_groups(Milliseconds by) { group_delay_ = by; }
    /// What the stream carries in this direction waits on its way.
    void stall(std::size_t from, std::size_t to) { stalled_.emplace(from, to); }
    void unstall_all() { stalled_.clear(); }
    /// While `held`, the node has no link to the metadata leader: its log and its proposals wait,
    /// and its lease runs out.
    void hold_metadata(std::size_t index, bool held);
    /// Another node proposes the node's expulsion, as the metadata leader does after ten seconds.
    void expel(std::size_t index);
    /// How often a link was cut and its stream went on.
    std::size_t links_lost() const { return links_lost_; }
    /// A new stream begins.
    void join(std::size_t one, std::size_t other);
    bool joined(std::size_t one, std::size_t other) const {
        return nodes_[one].sides.contains(other);
    }
    /// kill -9: its streams end. They begin again with join(). `kept`: commits that reach the disk without a sync.
    void crash(std::size_t index, std::size_t kept = 0);
    /// Tells a node that has started again that it has caught up, so that it asks to enter service.
    void enter_service(std::size_t index);
    /// SIGTERM: the node has two seconds to stop, and then starts again as after crash().
    void stop(std::size_t index);
    /// The cluster is to have these nodes alone: each shard is given to as many of them as it needs.
    void place_shards(const std::vector<std::size_t>& nodes);
    /// What each node says of each shard that it keeps, a line each: for a test that has failed.
    std::string describe_shards();
    /// What the leader of a cluster that wants replicated queues does again and again: founds shards, has old queues move in, and lets shards grow.
    void look_after_shards();
    /// SIGSTOP: nothing happens there, and what comes waits, until it wakes and finds that time has passed. Its clients must be left alone.
    void freeze(std::size_t index);
    void wake(std::size_t index);
    bool is_frozen(std::size_t index) const { return nodes_[index].frozen; }
    /// Bytes as they came from the other node, in place of what it said.
    Result<void> feed(std::size_t to, std::size_t from, ByteView bytes);

private:
    /// A node's side of a stream.
    struct Side {
        cluster::LastingStream stream;
        /// Frames on their way to it.
        std::deque<Bytes> inbox;
    };
    struct Node {
        std::unique_ptr<SimBroker> broker;
        cluster::NodeId id;
        /// How much of the log it has been told.
        std::size_t told = 0;
        /// By the other node.
        std::map<std::size_t, Side> sides;
        bool frozen = false;
        bool metadata_held = false;
        /// It has a value while the node cannot renew its lease, which ends when `elapsed_` is
        /// this.
        std::optional<Milliseconds> lease_end;
        std::uint64_t settled = 0;
    };

    bool step();
    void follow_service();
    void add_metadata_steps(Node& node, std::vector<std::function<bool()>>& possible);
    void collect(std::size_t index);
    std::size_t index_of(cluster::NodeId id) const;
    void end(std::size_t at, std::size_t other, bool gone);
    void take_frame(std::size_t to, std::size_t from);
    void link(std::size_t one, std::size_t other);
    void lose_link(std::size_t one, std::size_t other);
    void found_shards();
    void end_renewals(Node& node);
    /// Returns the index that every node has applied, unless it has no lease.
    std::uint64_t settled() const;

    SimClusterOptions options_;
    std::mt19937_64 random_engine_;
    std::vector<Node> nodes_;
    std::vector<ClusterEntry> log_;
    /// Of shards' groups, on their way.
    struct Packet {
        std::size_t from = 0;
        std::size_t to = 0;
        Bytes bytes;
        Milliseconds due{0};
    };
    std::deque<Packet> packets_;
    Milliseconds group_delay_{0};
    Milliseconds elapsed_{0};
    std::set<std::pair<std::size_t, std::size_t>> muted_;
    std::set<std::pair<std::size_t, std::size_t>> stalled_;
    /// The cores have ended these streams. They begin again when both nodes reach the cluster.
    std::set<std::pair<std::size_t, std::size_t>> ended_;
    std::uint64_t last_stream_ = 0;
    std::size_t links_lost_ = 0;
};

}  // namespace lvt::broker
