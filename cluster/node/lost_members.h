// LostMembers: decides which members a majority of the cluster has lost. It does no I/O and has no
// clock.
#pragma once

#include "cluster/raft/types.h"

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

namespace lvt::cluster {

class LostMembers {
public:
    /// A member counts as heard for 5 s after its last message, so this makes 10 s of silence.
    static constexpr std::uint64_t kUnheardMs = 5000;

    /// What this node knows of another member.
    struct Member {
        NodeId id;
        bool heard = false;
        /// The member has said that it stops, or its host refuses connections.
        bool ended = false;
        /// The members that it hears; nothing if it has not reported them lately.
        std::optional<std::vector<NodeId>> hears;
    };

    /// Returns those of `others` that a majority does not hear, once they have ended or been
    /// silent for long enough. `now_ms` is monotonic.
    std::vector<NodeId> update(std::uint64_t now_ms, const std::vector<Member>& others);

private:
    /// A node that has just started has heard no member yet, however short their silence is.
    std::optional<std::uint64_t> first_update_ms_;
    std::map<NodeId, std::uint64_t> unheard_since_ms_;
};

}  // namespace lvt::cluster
