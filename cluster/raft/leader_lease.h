// LeaderLease: computes until when a leader can be sure that no other node leads. A follower that
// has heard from a leader votes for no other node during an election timeout. So the leader puts
// the send time into each message, and followers echo it in their replies. The lease counts from
// the latest time that a majority has echoed.
//
// The time uses two fields of a message. The engine ignores them in AppendEntries, and reads only
// one of their bits in the reply:
//
//   features   bit 15: 1 | bits 14 to 1: the time's upper 14 bits | bit 0: the engine's
//   capacity   the time's lower 16 bits
//
// A time of 0 means that the follower has not received one yet.
#pragma once

#include "cluster/raft/configuration.h"
#include "cluster/raft/message.h"

#include <map>

namespace lvt::cluster {

class LeaderLease {
public:
    explicit LeaderLease(unsigned election_timeout_ms) : length_ms_(election_timeout_ms / 2) {}

    std::uint64_t length_ms() const { return length_ms_; }

    // These functions run at the leader.

    /// Records that this node has become the leader.
    void begin(std::uint64_t now_ms);
    /// Returns when the leases of earlier leaders have ended, even if a follower considered its
    /// leader dead and voted early. Clock rates may differ by a tenth.
    std::uint64_t earlier_leases_end_ms() const {
        return leads_since_ms_ + length_ms_ + length_ms_ / 9;
    }
    /// Writes the time into an AppendEntries or a TimeoutNow.
    static void stamp(EngineWords& words, std::uint64_t now_ms);
    /// Records the time in a reply of this term, and leaves only the engine's bit in `words`.
    void take_answer(NodeId from, EngineWords& words, std::uint64_t now_ms);
    /// Returns the end of the lease, or 0 if another node may lead already. Returns the maximum if
    /// this node is the only voter, or if the others run a version that echoes no times.
    std::uint64_t end_ms(const Configuration& configuration, NodeId self) const;

    // These functions run at a follower.

    /// Records the time in an AppendEntries from the leader.
    void on_leader_words(const EngineWords& words) { received_ = words; }
    /// Returns true if a TimeoutNow arrives so late that its leader has abandoned the handover.
    bool is_late(const EngineWords& words) const;
    /// Forgets the recorded time, because the current term has no known leader.
    void forget_leader() { received_ = {}; }
    /// Echoes the time in a reply. `is_stale` says that it goes to another leader than the last
    /// heard.
    void repeat(EngineWords& words, bool is_stale) const;

private:
    std::uint64_t length_ms_;
    std::uint64_t leads_since_ms_ = 0;
    /// For each follower, the send time of the latest message that it has answered.
    std::map<NodeId, std::uint64_t> answered_;
    EngineWords received_;
};

}  // namespace lvt::cluster
