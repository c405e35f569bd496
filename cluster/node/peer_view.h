// PeerView is what a node knows of the others: whom discovery lists, what each node said last, and
// who is present.
#pragma once

#include "cluster/node/formation_context.h"

#include <map>

namespace lvt::cluster {

class PeerView {
public:
    /// This is what a node said last.
    struct Seen {
        Peer peer;
        Hello hello;
        std::uint64_t heard_ms = 0;
        /// It is 0 if the node has greeted, but not answered.
        std::uint64_t answered_ms = 0;
        /// This is the time of its last greeting that was not an answer.
        std::uint64_t greeted_ms = 0;
        /// The node has said that this process ends.
        bool gone = false;
    };
    struct Address {
        std::string host;
        std::uint16_t port = 0;
        // NOLINTNEXTLINE(modernize-use-nullptr): the check misreads the generated comparison.
        auto operator<=>(const Address&) const = default;
    };

    explicit PeerView(FormationContext& node) : node_(node) {}

    void set_list(const discovery::PeerList& list);
    /// Records who answered at an address that this node dialled.
    void note_answer(const Place& at, NodeId id);
    /// Returns false for a late greeting, from an earlier process or from before the node joined.
    bool note_greeting(const Peer& from, const Hello& hello);
    /// The node has said that it ends, so later messages of that process are ignored.
    void on_farewell(NodeId id);
    /// Nobody listens at the address. It returns false if no node was heard there.
    bool on_refused(const std::string& host, std::uint16_t port);

    // These describe one node.

    /// Returns the newest known name and address.
    std::optional<Peer> peer(NodeId id) const;
    /// Returns whether the node has answered lately.
    bool is_fresh(NodeId id) const;
    /// Returns whether anything has come from the node lately.
    bool is_heard(NodeId id) const;
    /// Returns whether connections work in both directions: the node has answered lately, and has
    /// also greeted on a connection of its own.
    bool is_linked(NodeId id) const;
    /// Returns whether the node has said that it stops, or its host refuses connections.
    bool has_ended(NodeId id) const;
    /// Returns whether another ID of the same node has been heard at the address of `id` since.
    bool is_replaced(NodeId id) const;
    /// Returns the members that the node hears, if it has reported them lately.
    std::optional<std::vector<NodeId>> heard_by(NodeId id) const;
    /// Returns the name of a present node that belongs to the cluster, or an empty string.
    std::string member_of(std::string_view cluster) const;
    /// Returns null for a node that has never greeted.
    Seen* find(NodeId id);
    const Seen* find(NodeId id) const;

    // These describe a candidate of discovery.

    /// Returns nothing if it is unknown which node the candidate is.
    std::optional<NodeId> member_at(const discovery::Candidate& candidate) const;
    Address dialled_at(const discovery::Candidate& candidate) const;
    bool is_self(const discovery::Candidate& candidate) const;

    // These describe all nodes.

    bool has_list() const { return list_.has_value(); }
    const std::map<NodeId, Seen>& seen() const { return seen_; }
    /// Returns the nodes that have answered within FormationOptions::fresh_ms, by ascending ID.
    std::vector<const Seen*> answering() const;
    /// Returns the addresses to greet, among them `extra`.
    std::vector<Address> addresses(const std::optional<Address>& extra) const;
    /// Returns the size and the votes that this node requires of a new cluster.
    Terms terms() const;
    /// Returns the node that discovery names as the first to propose.
    std::optional<NodeId> seed() const;

private:
    /// Counts this node, and each listed address at which none of the counted nodes answers.
    std::size_t candidates() const;
    /// The node may advertise another address, behind NAT or under a second name.
    std::optional<NodeId> who_answers(const Address& address, std::uint64_t window_ms) const;
    /// Compares the ID, name or address that the candidate gives.
    bool names_self(const discovery::Candidate& candidate) const;
    /// Returns false for the time 0.
    bool is_within(std::uint64_t time_ms, std::uint64_t window_ms) const {
        return time_ms != 0 && time_ms + window_ms >= node_.now_ms;
    }
    std::uint64_t member_window_ms() const;

    FormationContext& node_;
    std::optional<discovery::PeerList> list_;
    std::map<NodeId, Seen> seen_;
    /// This has who answered at each dialled address, and when. It may be this node itself.
    std::map<Address, std::pair<NodeId, std::uint64_t>> answered_at_;
};

}  // namespace lvt::cluster
