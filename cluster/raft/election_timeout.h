// ElectionTimeout backs off on nodes or links that are too slow for the configured timeout. Without
// that, each election repeats the work whose delay has caused it.
//
// Only evidence of slowness counts: a peer that was silent and then speaks again in the same term,
// or elections that end without a leader. So the failover after a real failure is not delayed.
#pragma once

#include "cluster/raft/types.h"

#include <cstdint>
#include <map>

namespace lvt::cluster {

class ElectionTimeout {
public:
    /// The timeout grows to at most this multiple. A longer silence is an outage, and is ignored.
    static constexpr unsigned kFactorMax = 4;
    /// The timeout halves after this multiple of the base has passed without new evidence.
    static constexpr unsigned kCalmFactor = 30;

    explicit ElectionTimeout(unsigned base_ms) : base_ms_(base_ms) {}

    unsigned value_ms(std::uint64_t now_ms) const;

    /// Records a message from the leader of `term`, or a reply to this node as that leader.
    void on_leader_message(Term term, std::uint64_t now_ms);
    /// Records that a delay of `delay_ms` was no failure.
    void note_delay(std::uint64_t delay_ms, std::uint64_t now_ms);
    /// Records that this node has started a term as a candidate.
    void note_candidacy(std::uint64_t now_ms);
    /// Returns true if the leader would have timed out by now without any back-off.
    bool is_leader_overdue(std::uint64_t now_ms) const;

private:
    void raise(std::uint64_t timeout_ms, std::uint64_t now_ms);

    unsigned base_ms_;
    unsigned raised_ms_ = 0;
    std::uint64_t raised_at_ms_ = 0;
    /// The time of the last message in each of the two latest terms.
    std::map<Term, std::uint64_t> received_ms_;
    /// The terms that this node has started since it last heard of a leader.
    unsigned candidacies_ = 0;
};

}  // namespace lvt::cluster
