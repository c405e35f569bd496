// Founding is the vote in which blank nodes agree on the charter of a new cluster. It uses ballots
// as Paxos does: a node accepts nothing older than what it has promised, and a proposer continues
// with what others have accepted. So at most one charter holds, whatever is lost or restarted.
//
// When registrations at the discovery service lapse, nodes see no peers, and each would found a
// cluster. So a charter also needs the service's mark, which can be written only once. The other
// charters are void, and their voters join the marked cluster.
#pragma once

#include "cluster/node/peer_view.h"

#include <functional>
#include <set>

namespace lvt::cluster {

class Founding {
public:
    Founding(
        FormationContext& node, PeerView& peers, std::function<void(const Charter&)> on_founded)
        : node_(node),
          peers_(peers),
          on_founded_(std::move(on_founded)),
          highest_round_(node.state.vote.promised.round) {}

    /// Proposes a charter when it is this node's turn. A blank node that finds no cluster calls it.
    void tick();
    /// Drops this node's proposal. Its votes stay.
    void cancel();
    /// Records the mark that came with a listing.
    void set_mark(std::optional<ClusterMark> mark) { mark_ = std::move(mark); }
    /// Takes the answer to FormationOutput::mark.
    void marked(const discovery::DiscoveryResult<ClusterMark>& in_force);

    // Link 0 stands for this node itself.
    void on(std::uint64_t link, const Peer& from, const Prepare& body);
    void on(std::uint64_t link, const Peer& from, const Promise& body);
    void on(std::uint64_t link, const Peer& from, const Accept& body);
    void on(std::uint64_t link, const Peer& from, const Accepted& body);
    void on(std::uint64_t link, const Peer& from, const Refusal& body);

private:
    /// This is a proposal of this node.
    struct Attempt {
        Ballot ballot;
        Terms terms;
        std::map<NodeId, Promise> promises;
        /// It is set once the promises suffice.
        std::optional<Charter> charter;
        std::set<NodeId> accepted;
        std::uint64_t promised_ms = 0;
        std::uint64_t ends_ms = 0;
        std::uint64_t repeat_ms = 0;
    };

    /// Returns the other blank nodes that answer.
    std::vector<const PeerView::Seen*> blank_nodes() const;
    /// Returns this node and the blank ones that would agree, in ascending order.
    std::vector<NodeId> agreeable(const Terms& own) const;
    /// Returns why no charter can be proposed now, or an empty string.
    std::string obstacle(const Terms& own) const;
    void begin_attempt(const Terms& terms);
    void go_on();
    void ask_voters(const FormationContext::Body& body, const std::set<NodeId>& but);
    void propose();
    void give_up_attempt();
    bool refuses(std::uint64_t link, const Ballot& ballot, const Terms& asked);
    /// The charter has its votes. It is claimed at the discovery service, if that keeps marks.
    void found(const Charter& charter);
    void claim();
    /// Returns the marked cluster for whose members this node waits, or null if it may propose.
    const ClusterMark* awaited() const;
    /// Returns true if another cluster is marked.
    bool is_void(const Charter& charter) const;

    FormationContext& node_;
    PeerView& peers_;
    std::function<void(const Charter&)> on_founded_;
    std::optional<Attempt> attempt_;
    /// A charter could be proposed since this time. It is 0 while none can.
    std::uint64_t able_since_ms_ = 0;
    std::uint64_t not_before_ms_ = 0;
    std::uint64_t highest_round_ = 0;
    std::optional<ClusterMark> mark_;
    /// This charter has its votes, but no mark yet.
    std::optional<Charter> chosen_;
    bool claiming_ = false;
    std::uint64_t next_claim_ms_ = 0;
};

}  // namespace lvt::cluster
