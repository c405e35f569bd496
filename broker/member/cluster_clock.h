// ClusterClock keeps the members' message clocks together, so that a new leader measures TTLs and
// delays as its predecessor did, whatever its system clock says.
//
// While any member has a message with a TTL or delay, each member follows the median of the
// message clocks. Otherwise it follows the median of the system clocks. Of two middle values, the
// one of the member that has been running longer counts.
#pragma once

#include "broker/member/peer_facts.h"
#include "protocol/base/clock.h"

#include <functional>
#include <map>
#include <optional>
#include <vector>

namespace lvt::broker {

class ClusterClock {
public:
    /// Readings are up to three seconds old, so smaller differences are not corrected.
    static constexpr Milliseconds kTolerance{5000};

    struct Own {
        Time now;
        Milliseconds message_time{0};
        Milliseconds uptime{0};
        /// It is called only while the clocks differ, because it visits every queue.
        std::function<bool()> has_timed_messages;
    };

    /// Returns the time to which the message clock must be set, if any. The first call decides at
    /// once. Later corrections need three consecutive calls that agree.
    [[nodiscard]] std::optional<Milliseconds> check(
        const Own& own, const std::vector<PeerFacts>& peers);
    /// Returns false if the last check has found that no message depends on this node's clock.
    bool is_in_use() const { return in_use_; }

private:
    /// The clocks of one member, minus this node's monotonic clock.
    struct Reading {
        Milliseconds message{0};
        Milliseconds wall{0};
        Milliseconds uptime{0};
        bool in_use = true;
        /// The member's system clock as it reported it.
        std::uint64_t reported_ms = 0;
    };

    void take_readings(Milliseconds now, const std::vector<PeerFacts>& peers);
    Milliseconds median(const Reading& own, Milliseconds Reading::* clock) const;

    std::map<cluster::NodeId, Reading> readings_;
    bool in_use_ = true;
    bool is_first_ = true;
    int differing_checks_ = 0;
};

}  // namespace lvt::broker
