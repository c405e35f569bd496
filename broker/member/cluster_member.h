// ClusterMember is what a node does because it belongs to a cluster. It connects the core with the
// metadata group and the peers, founds shards, responds to failures, and has a member with damaged
// data replaced.
#pragma once

#include "broker/management/views/members.h"
#include "broker/member/cluster_clock.h"
#include "broker/member/cluster_server.h"
#include "broker/member/lease_renewal.h"
#include "broker/member/member_replacement.h"
#include "broker/member/replica_guard.h"
#include "broker/member/shard_founding.h"
#include "broker/net/io/event_loop.h"
#include "broker/node/node_parts.h"
#include "protocol/base/clock.h"
#include "protocol/base/log_sink.h"

#include <atomic>
#include <functional>
#include <map>
#include <string>

namespace lvt::broker {

/// SkewWatch warns when the system clock of another member differs from this node's. A new leader
/// judges the age of replicated messages by its own clock, so a skew changes their TTLs.
/// It runs on the loop's thread.
class SkewWatch {
public:
    /// The system clock that each other running member last reported, by the member's name.
    using Readings = std::map<std::string, Milliseconds>;

    /// `loop`, `clock` and `log` must outlive it, and the loop must stop before it is destroyed.
    SkewWatch(EventLoop& loop, const Clock& clock, LogSink& log, std::function<Readings()> read);

private:
    struct Member {
        Milliseconds reading{0};
        /// The number of consecutive readings that were outside the tolerance.
        int skewed = 0;
    };

    void check();
    void compare(const std::string& name, Member& member, Milliseconds skew);

    const Clock& clock_;
    LogSink& log_;
    std::function<Readings()> read_;
    std::map<std::string, Member> members_;
    LoopTimer timer_;
};

/// While the core's thread runs, only that thread may call it, except where noted.
class ClusterMember {
public:
    /// These are called on the core's thread.
    struct Hooks {
        std::function<ToldFacts()> facts;
        /// The node may have become ready for its first clients.
        std::function<void()> on_progress;
        /// It is called about once per second, when the cluster's status is current.
        std::function<void()> on_tick;
        std::function<void()> on_removed;
    };
    using Reply = std::function<void(unsigned code, std::string text)>;
    /// It is called on the cluster's thread, and must call `reply` once, on any thread.
    using InquiryHandler = std::function<void(std::string question, Reply reply)>;

    /// Binds the peer port, and sets the node's name. Returns null for a standalone node.
    [[nodiscard]] static Result<std::unique_ptr<ClusterMember>> bind(NodeParts& node);
    ClusterMember(NodeParts& node, std::unique_ptr<ClusterServer> server);

    /// Recovers the core and the metadata group's log, and starts the store.
    [[nodiscard]] Result<void> recover();
    /// Handles one kind of request from other members. It must be called before start().
    void serve(InquiryKind kind, InquiryHandler handler) { inquiries_[kind] = std::move(handler); }
    void start(Hooks hooks);

    /// Any thread may call these two.
    ClusterServer& server() const { return *server_; }
    Members members() const;
    ShardFounding& founding() { return founding_; }

    /// Returns whether the node has joined, has the cluster's definitions, and keeps its data.
    bool may_open();
    /// Sends this node's facts to the others with the next greeting, or at once.
    void broadcast_facts(bool at_once);
    /// Adds the listener and what keeps the member from serving clients.
    void describe(NodeFacts& facts) const;
    void check_storage();
    /// Passes the alarm to the core. During a repair, a disk alarm blocks no other node.
    void report_alarm(AlarmState alarm);
    void accept_lost_messages() { replacement_->accept_loss(); }
    /// Treats all peers as down, so that a stop does not wait for them. Any thread may call it.
    void abandon_peers();

private:
    void add_group_hooks(ClusterHooks& hooks);
    void add_stream_hooks(ClusterHooks& hooks);
    /// Runs `action` as a turn of the core. Any thread may call it.
    void call_core(std::function<void(Core&, Time)> action);
    /// Does the same at once. Only the core's thread may call it, between two turns.
    void run_turn(const std::function<void(Core&, Time)>& action);
    void forget_removed_nodes(const std::vector<cluster::NodeId>& members);
    void on_question(cluster::Question question, std::function<void(cluster::Answer)> respond);
    void on_tick();

    // The rest handles a disk that hangs, damaged data, and clocks that differ.
    /// Ends this member, so that the next start sets its data aside. Any thread may call it.
    void rejoin(const std::string& reason, bool is_incomplete = false);
    /// Returns true if the member is about to be replaced.
    bool check_data();
    /// Returns null if the node is fit to lead shards.
    const char* reason_not_to_lead() const;
    void hand_over_shards(const std::vector<PeerFacts>& peers, const char* reason);
    void check_message_clock();
    void check_repair();
    SkewWatch::Readings peer_clocks() const;

    NodeParts& node_;
    Core& core_ = *node_.core;
    CoreThread& thread_ = *node_.thread;
    Hooks hooks_;
    std::map<InquiryKind, InquiryHandler> inquiries_;
    std::unique_ptr<ClusterServer> server_;
    ShardFounding founding_;
    ClusterClock cluster_clock_;
    /// recover() creates these five.
    std::unique_ptr<LeaseRenewal> lease_;
    std::unique_ptr<ReplicaGuard> guard_;
    std::unique_ptr<MemberReplacement> replacement_;
    std::unique_ptr<SkewWatch> skew_;
    /// Maps each peer to the stream that the core knows.
    std::map<cluster::NodeId, std::uint64_t> streams_;
    Milliseconds next_handover_{0};
    /// Counts the entries of StorageFindings::rolled_back that the guard has been given.
    std::size_t rollbacks_seen_ = 0;
    ClusterNode self_;
    /// The node has been in service since its start.
    bool has_joined_ = false;
    bool clock_is_set_ = false;
    std::atomic<bool> rejoins_{false};
};

}  // namespace lvt::broker
