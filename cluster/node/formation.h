// Formation: how one node finds its cluster. Events and the time go in, messages and what must be durable come out; no I/O, no threads, no clock.
//
// A blank node greets the nodes that discovery names. It joins one that belongs to a cluster, and if
// all are blank, they found one (founding.h). docs/internals/formation.md explains it.
#pragma once

#include "cluster/node/founding.h"
#include "cluster/node/listing_schedule.h"

namespace lvt::cluster {

/// All calls on one thread. Times are monotonic milliseconds.
class Formation {
public:
    /// `state` as it is on the disk, already with this start counted. `random` outlives it.
    Formation(FormationOptions options, NodeState state, Random& random);
    Formation(const Formation&) = delete;
    Formation& operator=(const Formation&) = delete;

    // Inputs. take() after each, or after several.

    /// First.
    void start(std::uint64_t now_ms);
    void tick(std::uint64_t now_ms);
    /// `mark` is what the service had when it answered.
    void listed(
        std::uint64_t now_ms, const discovery::PeerList& list,
        std::optional<ClusterMark> mark = {});
    void list_failed(std::uint64_t now_ms, const discovery::DiscoveryError& error);
    void marked(std::uint64_t now_ms, const discovery::DiscoveryResult<ClusterMark>& in_force);
    /// The link is not 0.
    void receive(std::uint64_t now_ms, const Place& from, const FormationMessage& message);
    void persisted(std::uint64_t now_ms, std::uint64_t ticket);

    // Of a member.

    /// What is told to whoever asks.
    void set_cluster(NodeId leader, std::vector<NodeId> members);
    void answer_join(std::uint64_t link, JoinAnswer answer);
    /// Who was a member and is none any more: they are told so when they greet.
    void set_former(std::set<NodeId> former) { former_ = std::move(former); }
    /// What this node tells the other members of itself.
    void set_facts(Bytes facts) { facts_ = std::move(facts); }
    /// Asks the leader.
    void ask_to_remove(const Peer& leader, NodeId node);
    void answer_remove(std::uint64_t link, NodeId node, RemoveStatus status);
    /// This node was removed from its cluster.
    void leave();
    /// A link was lost: whether the other side is still there shows soon.
    void greet_soon(std::uint64_t now_ms) { next_hello_ms_ = now_ms; }

    // Of a blank node.

    /// Joins the cluster of the node at this address, and founds none, until cancel_join().
    void join(std::uint64_t now_ms, std::string host, std::uint16_t port);
    void cancel_join() { join_at_.reset(); }
    /// A member's address, from elsewhere.
    void learn(const Peer& peer) { note_peer(peer); }

    // Of a node whose options have no host. It only asks for listings, until it has an address.

    bool has_address() const { return node_.has_address(); }
    /// It must precede start().
    void set_address(std::string host, std::uint16_t port);

    // Output.

    FormationOutput take() { return node_.take(); }
    /// When to call tick().
    std::uint64_t deadline_ms() const { return next_tick_ms_; }
    const NodeState& state() const { return node_.state; }
    const Peer& self() const { return node_.options.self; }
    const std::string& discovery_error() const { return listings_.last_error(); }
    /// What it said of itself last; empty: nothing.
    Bytes facts_of(NodeId id) const;
    PeerView& peers() { return peers_; }
    const PeerView& peers() const { return peers_; }

private:
    void say_hello();
    Hello hello(bool answer) const;
    void on(std::uint64_t link, const Peer& from, const Hello& body);
    void on(std::uint64_t link, const Peer& from, const Join& body);
    void on(std::uint64_t link, const Peer& from, const JoinAnswer& body);
    void on(std::uint64_t link, const Peer& from, const Remove& body);
    void on(std::uint64_t link, const Peer& from, const RemoveAnswer& body);
    /// Handles a message of the vote.
    template <class Body>
    void on(std::uint64_t link, const Peer& from, const Body& body);
    void seek_cluster();
    void ask_to_join(const PeerView::Seen& member);
    void belong(const Charter& charter, const std::vector<Peer>& members, std::string_view how);
    void note_peer(const Peer& peer);
    /// Returns what a former member is told when it greets.
    RemoveStatus fate_of(NodeId former) const;
    /// Handles what a member reports of the successor of this node's ID.
    void on_successor(bool is_running);

    FormationContext node_;
    PeerView peers_{node_};
    ListingSchedule listings_{node_};
    Founding founding_;

    std::uint64_t next_tick_ms_ = 0;
    std::uint64_t next_hello_ms_ = 0;
    std::uint64_t next_join_ms_ = 0;
    /// Whoever was asked to let this node join knows of no leader.
    bool leaderless_ = false;
    NodeId leader_;
    std::vector<NodeId> members_;
    std::set<NodeId> former_;
    std::optional<PeerView::Address> join_at_;
    Bytes facts_;

    /// Members have reported without a break whether this ID's successor runs.
    struct SuccessorReports {
        bool is_running;
        std::uint64_t first_ms;
        std::uint64_t last_ms;
    };
    std::optional<SuccessorReports> successor_;

    std::uint64_t settled_ticket_ = 0;
    std::uint64_t removed_ticket_ = 0;
    /// The last one that was complained of.
    ClusterId stranger_;
};

}  // namespace lvt::cluster
