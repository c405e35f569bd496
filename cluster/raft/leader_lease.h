// LeaderLease: until when a leader may be sure that nobody else leads. Whoever has heard of a leader votes for nobody else for an election timeout.
// So the leader writes into each message when it sent it, and followers repeat that in their answers: what a majority has answered was sent
// at a time from which the timeout counts.
//
// The words stand in two fields of a message that the engine leaves alone in AppendEntries, and of which it reads one bit in the answer:
//
//   features   bit 15: 1 | bits 14 to 1: the time's upper 14 bits | bit 0: the engine's
//   capacity   the time's lower 16 bits                              0: the follower has not heard any yet
#pragma once

#include "cluster/raft/configuration.h"
#include "cluster/raft/message.h"

#include <map>

namespace lvt::cluster {

class LeaderLease {
public:
    explicit LeaderLease(unsigned election_timeout_ms) : length_ms_(election_timeout_ms / 2) {}

    std::uint64_t length_ms() const { return length_ms_; }

    // Of a leader.

    /// From here on this node leads.
    void begin(std::uint64_t now_ms);
    /// The leases of earlier leaders have ended by then, also if a follower took its leader for gone and voted early. Clocks may differ by a tenth.
    std::uint64_t earlier_ones_end_ms() const {
        return leads_since_ms_ + length_ms_ + length_ms_ / 9;
    }
    /// Into an AppendEntries or a TimeoutNow.
    static void stamp(EngineWords& words, std::uint64_t now_ms);
    /// An answer of this term. The words are the engine's alone after that.
    void take_answer(NodeId from, EngineWords& words, std::uint64_t now_ms);
    /// 0: another one may lead already. The maximum: the node is alone, or others are of a version that tells no times.
    std::uint64_t end_ms(const Configuration& configuration, NodeId self) const;

    // Of a follower.

    /// An AppendEntries of the leader.
    void hear(const EngineWords& words) { heard_ = words; }
    /// A TimeoutNow comes so late that its leader has gone on.
    bool is_late(const EngineWords& words) const;
    /// A leader of this term is not known.
    void forget_leader() { heard_ = {}; }
    /// Into an answer to the leader. `is_stale`: it is not the one that was heard.
    void repeat(EngineWords& words, bool is_stale) const;

private:
    std::uint64_t length_ms_;
    std::uint64_t leads_since_ms_ = 0;
    /// When it was sent what they have answered.
    std::map<NodeId, std::uint64_t> answered_;
    EngineWords heard_;
};

}  // namespace lvt::cluster
