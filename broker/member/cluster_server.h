// ClusterServer: this node's part of a cluster, on a thread of its own: finds the others (cluster/node), takes part in the metadata group, has the links.
#pragma once

#include "broker/config/config.h"
#include "broker/core/core.h"
#include "broker/net/io/event_loop.h"
#include "cluster/discovery/discovery_error.h"
#include "cluster/node/leases.h"
#include "cluster/transport/inquiry.h"

#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace lvt::broker {

struct NodeMemory;
struct TlsCertificate;

/// As it was at one moment; for listings.
struct ClusterStatus {
    struct Node {
        std::string id;
        std::string name;
        std::string address;
        bool running = false;
        bool voter = false;
        /// What it says of itself (NodeFacts as JSON); empty: nothing yet.
        std::string facts;
    };
    std::string self;
    std::string self_id;
    /// Where peers connect: "127.0.0.1:25672".
    std::string listener;
    /// Empty: the node belongs to no cluster yet.
    std::string cluster_id;
    /// Its name; empty: unknown.
    std::string leader;
    std::vector<Node> nodes;
    /// As the file says; 0: it does not.
    std::size_t nodes_wanted = 0;
    /// The members but this node.
    std::vector<cluster::NodeId> others;
    /// The members to which connections work in both directions, including this node.
    std::vector<cluster::NodeId> links;
    /// Only these members count for a majority. A node under repair is also a standby, by a new ID.
    std::vector<cluster::NodeId> voters;
    /// See Membership::leads_all_members().
    bool leads_all_members = false;
    /// The node was removed from its cluster.
    bool removed = false;
    /// The cluster's log contradicts the definitions that this node has applied.
    bool has_diverged = false;
    /// This says why the last request for peers has failed, and is empty if it has not.
    std::string discovery_error;
};

/// How what was asked of a cluster ended.
struct ClusterOutcome {
    enum class Kind {
        done,
        already_member,  // of that cluster
        other_cluster,   // belongs to one, so cannot join
        alone,           // is a cluster of its own, and could join the target after a reset
        unknown_node,    // no member is called so
        running,         // the member answers, so has to leave by itself
        minority,        // of the members that would remain no majority answers
        keeps_queues,    // the others do not have its replicated queues yet
        no_leader,       // nobody leads, or it could not be done in time
        itself,          // a node cannot join itself
        offline,         // no member of a cluster answered there
        bad_name,        // neither a node nor an address
        ambiguous,       // several members are called so; `text` lists them
        no_marks,        // the mechanism of discovery keeps no marks of clusters
        no_service,      // it does not answer; `text` says why
        stopping,
    };
    Kind kind = Kind::done;
    /// What there is to say of it.
    std::string text = {};
};

/// What another member said when it was asked.
struct MemberAnswer {
    cluster::NodeId id;
    std::string name;
    /// Nothing: it is down, or was silent for too long (PeerInquiries::kPatienceMs).
    std::optional<cluster::Answer> answer;
};

/// What the metadata group tells the core, in order. Called on the cluster's thread.
struct ClusterHooks {
    /// Answered with stored() once it is durable.
    std::function<void(GroupRecord)> store;
    std::function<void(std::vector<ClusterEntry>)> on_committed;
    /// In place of all entries up to `index`.
    std::function<void(std::uint64_t index, Bytes state)> on_installed;
    /// Answered with provide_state(): what all entries so far have made.
    std::function<void(std::uint64_t index)> on_want_state;
    /// Each time this node comes to lead, or the members of the cluster that it leads (ascending) are others.
    std::function<void(std::vector<cluster::NodeId> members)> on_leading;
    /// Delivers a Raft message that another node has sent to a shard. This hook and the next four
    /// run on the core's thread, between two turns.
    std::function<void(cluster::Message)> on_group_message;
    // The next four report on the streams to other nodes' cores. Stream numbers only grow.
    std::function<void(cluster::NodeId peer, const std::string& name)> on_peer_named;
    std::function<void(cluster::NodeId peer, std::uint64_t stream, const std::string& name)>
        on_stream_begun;
    std::function<void(cluster::NodeId peer, std::uint64_t stream, bool gone)> on_stream_ended;
    std::function<void(cluster::NodeId peer, std::uint64_t stream, SharedBytes batch)> on_batch;
    /// The node is a member, has been told all that was agreed on before, and has streams to the
    /// members that answer. It is called once.
    std::function<void()> on_caught_up;
    /// It follows on_committed for all entries that the lease requires.
    std::function<void(cluster::LeaseGrant)> on_lease;
    std::function<void(cluster::Settled)> on_settled;
    /// On the leader, when processes have ceased to renew their leases, and every second after
    /// that.
    std::function<void(std::vector<ClusterNode> lost)> on_members_lost;
    /// Once, also where it was removed before the start: the node is no member any more.
    std::function<void()> on_removed;
    /// A repair has replaced this ID, so the node must set its data aside and rejoin.
    std::function<void()> on_replaced;
    /// Another member asks; `respond` is called once, on any thread.
    std::function<void(cluster::Question, std::function<void(cluster::Answer)> respond)>
        on_question;
    /// Every second or so: set_facts() is due.
    std::function<void()> wants_facts;
    /// Frees some space on a full disk. Returns false if it cannot.
    std::function<bool()> make_room;
    /// The node does nothing until begin(), where it does not belong to a cluster yet.
    bool idle = false;
};

/// For a stream; nothing becomes of it where that is over.
struct StreamBatch {
    std::uint64_t stream = 0;
    PeerBatch batch;
};

class ClusterServer {
public:
    /// Where peers connect, unless `cluster.listener` says otherwise.
    static constexpr std::uint16_t kPeerPort = kDefaultPeerPort;

    /// Binds the listener and loads the node's state. An `invalid` error is the configuration's
    /// fault. The arguments must outlive the server. `memory` replaces the data directory. The
    /// links of queues run on `core_loop`, which must have stopped before stop().
    [[nodiscard]] static Result<std::unique_ptr<ClusterServer>> open(
        const Config& config, EventLoop& core_loop, const Clock& clock, LogSink& log,
        NodeMemory* memory = nullptr);
    /// As stop().
    ~ClusterServer();
    ClusterServer(const ClusterServer&) = delete;
    ClusterServer& operator=(const ClusterServer&) = delete;

    ClusterNode node() const;
    /// It is a member of a cluster already, or may found one of its own: definitions that it holds are no obstacle.
    bool may_hold_definitions() const;

    /// Before start(), with what the journal holds of the group's log. `corrupt` where the node belongs to a cluster and that is not
    /// there: it may have voted by it. `applied` is the last entry that the core's definitions contain.
    [[nodiscard]] Result<void> restore(std::optional<cluster::LogStore> log, std::uint64_t applied);
    /// `invalid`: discovery has failed for good.
    void start(ClusterHooks hooks, FatalHandler on_fatal);
    /// Any thread: records up to this ticket are durable.
    void stored(std::uint64_t ticket);
    /// Any thread: the journal is to forget what is old. A record with `checkpoint` follows.
    void checkpoint();
    /// Any thread, in order. It comes back to on_committed() of all nodes.
    void propose(std::vector<ProposalRequest> proposals);
    /// Any thread may call these two. Proposals are sent only with the echo of a recent lease.
    void ask_for_lease(cluster::LeaseRequest request);
    void set_echo(cluster::LeaderTime echo);
    /// Any thread.
    void provide_state(std::uint64_t index, Bytes state);
    /// The core's thread, in order.
    void send(std::vector<StreamBatch> batches);
    /// Only the core's thread may call these two. See PeerStreams.
    void set_stream_lease(Milliseconds until);
    std::vector<cluster::NodeId> unreached_for(std::uint64_t ms);
    /// The core's thread: to shards' groups at other nodes. They may get lost.
    void send_to_groups(std::vector<GroupMessage> messages);
    using Answers = std::function<void(std::vector<MemberAnswer>)>;
    /// Any thread: asks all other members, or `only` that one. `done` is called once, on the cluster's thread, when all have answered or
    /// are known not to; not at all where the cluster is stopped before.
    void ask(
        std::uint8_t kind, std::string text, std::optional<cluster::NodeId> only, Answers done,
        bool may_take_long);
    /// Any thread: what came on it makes no sense.
    void end_stream(cluster::NodeId peer, std::uint64_t stream, std::string reason);
    /// Any thread: the node unregisters from its discovery service while the rest of the broker stops.
    void begin_stop();
    /// Blocks until its threads have ended, and for the unregistering, within bounds.
    void stop();
    /// "127.0.0.1:25672".
    const std::string& name() const;
    /// Any thread.
    ClusterStatus status() const;
    /// Returns the certificate that this node shows to its peers, if any. Any thread may call it.
    std::vector<TlsCertificate> certificates() const;

    // Operating it: any thread. What is done is told once, on the cluster's thread.

    using Done = std::function<void(ClusterOutcome)>;
    using Peers = std::function<void(discovery::DiscoveryResult<std::vector<std::string>>)>;
    /// Takes a member that is lost out of the cluster. If that is done, `text` is its ID.
    void forget(std::string node, Done done);
    /// Takes this node out; done where it belongs to no other's.
    void leave(Done done);
    /// A node that belongs to no cluster joins that of `target`: "rabbit@h", "rabbit@h:31001", "h:31001".
    void join(std::string target, Done done);
    /// Asks the mechanism once: the names of the candidates, or where they are dialled.
    void discover(Peers done);
    /// Declares a cluster dead whose mark keeps new nodes waiting. Not done: `running`, with a member that answers; `other_cluster`, with whose mark is there
    /// (nobody's: empty).
    void forget_cluster(std::string id, Done done);
    /// This node's data is about to be given up: where it is the last member, nobody shall wait for its cluster.
    void dissolve(Done done);
    /// A node that was started `idle` begins to look for its cluster.
    void begin();
    /// What the others are told of this node: with the next greeting, or at once.
    void set_facts(std::string facts, bool at_once);
    /// Asks `heir` to lead the metadata group, if this node leads it and `heir` is a voter.
    void hand_over(cluster::NodeId heir);
    /// Asks any other voter to lead the metadata group, if this node leads it.
    void resign();
    /// See PeerTransport::set_isolated().
    void set_isolated(bool isolated);

private:
    class Node;
    explicit ClusterServer(std::unique_ptr<Node> node);

    std::unique_ptr<Node> node_;
};

}  // namespace lvt::broker
