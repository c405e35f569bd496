// The inside of ClusterServer: Formation, Membership and their files, fed by PeerTransport, DiscoveryThread and a timer. On its loop's thread but what says otherwise.
#pragma once

#include "broker/member/cluster_server.h"
#include "broker/member/discovery_thread.h"
#include "broker/net/accept/listener.h"
#include "broker/net/io/name_resolver.h"
#include "broker/net/peer/peer_inquiries.h"
#include "broker/net/peer/peer_transport.h"
#include "broker/net/peer/queue_links.h"
#include "broker/net/tls/tls_context.h"
#include "cluster/discovery/registry.h"
#include "cluster/node/cleanup.h"
#include "cluster/node/departures.h"
#include "cluster/node/formation.h"
#include "cluster/node/leases.h"
#include "cluster/node/membership.h"
#include "cluster/node/proposals.h"
#include "cluster/node/state_file.h"
#include "storage/posix_fs.h"

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <thread>

namespace lvt::broker {

class ClusterServer::Node {
public:
    Node(
        const Config& config, EventLoop& core_loop, const Clock& clock, LogSink& log,
        NodeMemory* memory);
    ~Node();

    Result<void> open();
    Result<void> restore(std::optional<cluster::LogStore> log, std::uint64_t applied);
    ClusterNode node() const;
    bool may_hold_definitions() const;
    void start(ClusterHooks hooks, FatalHandler on_fatal);
    void propose(std::vector<ProposalRequest> proposals);                             // any thread
    void provide_state(std::uint64_t index, Bytes state);                             // any thread
    /// Only the core's thread may use the result.
    PeerStreams& streams() { return queue_links_->streams(); }
    void send(std::vector<StreamBatch> batches);                                      // the core's
    void end_stream(cluster::NodeId peer, std::uint64_t stream, std::string reason);  // any thread
    void send_to_groups(std::vector<GroupMessage> messages);                          // the core's
    void stored(std::uint64_t ticket);
    void checkpoint();
    void begin_stop();  // any thread
    void stop();
    const std::string& name() const { return listener_->name(); }
    std::vector<TlsCertificate> certificates() const {
        return tls_ ? tls_->certificates() : std::vector<TlsCertificate>();
    }
    ClusterStatus status() const;                                         // any thread
    void post(std::function<void()> run) { loop_.post(std::move(run)); }  // any thread

    // cluster_leases.cc
    void ask_for_lease(const cluster::LeaseRequest& request);
    void set_echo(cluster::LeaderTime echo);

    // cluster_streams.cc
    void ask(
        std::uint8_t kind, const std::string& text, std::optional<cluster::NodeId> only,
        Answers done, bool may_take_long);

    // ClusterServer forwards these requests of operators.
    void forget(const std::string& node, Done done);
    void leave(Done done);
    void join(const std::string& target, Done done);
    void discover(Peers done);
    void forget_cluster(const std::string& id, Done done);
    void dissolve(Done done);
    void begin_formation();
    void set_facts(const std::string& facts, bool at_once);
    void hand_leadership_to(cluster::NodeId heir);
    void resign();
    void set_isolated(bool isolated);  // any thread

private:
    Result<std::optional<cluster::NodeState>> load_state();
    Result<void> store_state(ByteView encoded);
    Result<void> bind(const std::string& wanted);
    Result<void> make_formation(cluster::NodeState state);
    cluster::Peer identity(const cluster::NodeState& state) const;
    void begin();
    void log_identity();
    /// Asks discovery for the address of this node, which does nothing else until it has one.
    void await_address();
    void on_listed(const discovery::DiscoveryResult<DiscoveryThread::Listing>& result);
    void on_frame(std::uint64_t link, cluster::LinkFrame frame);
    void on_formation_frame(std::uint64_t link, ByteView payload);
    /// Carries out what the machines want until they want nothing.
    void serve();
    bool serve_formation();
    void make_queue_links();
    /// Tells them who the members are, where that is news.
    void serve_streams();
    void on_question(cluster::Question question, PeerInquiries::Respond respond);
    /// Clients are let in when the queues of all members that answer can be reached, or have waited for it.
    void tell_caught_up();
    void send(cluster::NodeId to, cluster::FrameType type, storage::Spread message);
    // cluster_node_identity.cc
    /// Finds out as whom this data directory last ran, and which cluster a blank node must rejoin.
    Result<void> recall_predecessor(
        const cluster::NodeState& state, cluster::FormationOptions& options);
    /// If the address has changed, checks whether the original still runs at the previous one.
    void probe_previous_address();
    /// Returns true, and arms the timer, while the node must not talk to its cluster yet.
    bool awaits_probe();
    void on_probe_frame(std::uint64_t link, const cluster::LinkFrame& frame);
    void on_probe_refused(const std::string& host, std::uint16_t port);
    /// Fails the node and returns true if the cluster knows a later start of it than this one.
    bool stop_if_superseded(const cluster::FormationMessage& message);
    // The metadata group.
    void make_membership();
    void write_blank_log(bool checkpoint);
    bool serve_membership();
    /// Tells the core.
    void hand_over(cluster::MembershipOutput& out);
    // cluster_leases.cc
    /// `to` may be this node.
    void send_lease_message(cluster::NodeId to, cluster::LeaseMessage message);
    void on_lease_message(cluster::LeaseMessage message);
    /// Returns null unless this node leads the metadata group.
    cluster::Leases* leases();
    void serve_leases();
    bool serve_proposals();
    void report_lost_members();
    // Operators' requests, and members that leave.
    void make_cleanup(bool lists_all, const discovery::Settings& settings);
    void serve_departures(cluster::FormationOutput& out);
    void mark_cluster(const cluster::ClusterMark& mark);
    /// Returns the members with this ID or name, or else those with this name and a port.
    std::vector<cluster::NodeId> members_named(const std::string& node) const;
    void look_around();
    void ask_leader(cluster::NodeId node);
    void on_cleanup_list(discovery::DiscoveryResult<discovery::PeerList> result);
    bool is_there(cluster::NodeId id) const;
    /// Answers the join that dialled this link, if there is one, and returns whether there was.
    bool end_join_check(std::uint64_t link, ClusterOutcome::Kind kind);
    void end_join(ClusterOutcome::Kind kind);
    void on_removed();
    void publish_status();
    void fail(Error error);
    std::uint64_t now_ms() const;

    const Config& config_;
    EventLoop& core_loop_;
    const Clock& clock_;
    LogSink& log_;
    /// It is null unless the node belongs to a test broker.
    NodeMemory* const memory_;
    SystemRandom random_;
    SystemRandom discovery_random_;
    storage::PosixFs fs_;
    EventLoop loop_;
    ClusterHooks hooks_;
    FatalHandler on_fatal_;
    std::string secret_;
    std::string cluster_name_;
    std::shared_ptr<Listener> listener_;
    std::shared_ptr<TlsContext> tls_;
    std::unique_ptr<PeerTransport> transport_;
    cluster::StateFile state_file_;
    /// As recovered, until the node belongs to a cluster.
    cluster::LogStore group_log_;
    cluster::LogIndex applied_at_start_;
    /// The journal has a record of the group's log: one that is gone later would be missed. Nothing is voted on before.
    bool has_log_ = false;
    bool checkpoint_wanted_ = false;
    /// The member as which the data directory last ran.
    std::optional<cluster::Peer> predecessor_;
    /// The deadline of probe_previous_address(), while its answer is outstanding.
    std::optional<std::uint64_t> probe_;
    std::unique_ptr<cluster::Formation> formation_;
    std::unique_ptr<cluster::Membership> membership_;
    std::optional<cluster::Proposals> proposals_;
    bool leading_ = false;
    bool caught_up_ = false;
    bool told_caught_up_ = false;
    std::uint64_t streams_by_ms_ = 0;
    bool alone_ = false;
    /// open() creates them. They run on the core's loop.
    std::optional<QueueLinks> queue_links_;
    /// As they were told last; not before this node has caught up.
    std::vector<cluster::Peer> stream_peers_;
    /// Those to whom they have a stream.
    std::set<cluster::NodeId> reached_;
    /// There with the transport.
    std::optional<PeerInquiries> inquiries_;
    std::unique_ptr<DiscoveryThread> discovery_;
    cluster::Departures departures_;
    std::optional<cluster::Cleanup> cleanup_;
    std::optional<cluster::Leases> leases_;
    /// This leader has yet to answer these requests.
    std::map<cluster::NodeId, cluster::LeaseRequest> lease_requests_;
    /// This node's last request, and the term of the leader that has got it.
    std::optional<cluster::LeaseRequest> own_request_;
    cluster::Term asked_in_;
    cluster::PendingGrants grants_;
    cluster::LeaderTime echo_;
    /// The members in the last report of report_lost_members().
    std::vector<cluster::NodeId> reported_lost_;
    std::uint64_t next_lost_report_ms_ = 0;
    /// Nothing is done until begin_formation() or join().
    bool idle_ = false;
    bool begun_ = false;
    bool removed_ = false;
    struct Joining {
        Done done;
        std::uint64_t ends_ms = 0;
        bool was_idle = false;
    };
    std::optional<Joining> joining_;
    /// A cluster of one node checks by these links that a target answers before it is reset.
    std::map<std::uint64_t, Done> join_checks_;
    std::uint64_t next_look_ms_ = 0;
    LoopTimer timer_;
    bool serving_ = false;
    std::uint64_t next_status_ms_ = 0;
    std::size_t nodes_wanted_ = 0;
    bool failed_ = false;
    /// When begin_stop() was called, monotonic.
    std::optional<Milliseconds> stop_began_;
    std::thread thread_;

    /// Between start() and stop().
    std::optional<NameResolver> resolver_;

    mutable std::mutex status_mutex_;
    ClusterStatus status_;  // guarded by status_mutex_
};

}  // namespace lvt::broker
