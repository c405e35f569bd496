// FreedIds: the deduplication IDs that this node's clients have recently freed by settling their
// messages. See delivery/successors.h.
#pragma once

#include "broker/core/message/deduplication_id.h"
#include "protocol/base/clock.h"
#include "storage/types.h"

#include <array>
#include <set>
#include <tuple>
#include <utility>

namespace lvt::broker {

/// The deduplication ID of an unacknowledged message.
struct HeldId {
    storage::QueueUid queue;
    DeduplicationKey key{};

    /// This was ShardPlace::leader_changes at the delivery. It is no part of the ID.
    std::uint64_t leader_changes = 0;

    bool operator<(const HeldId& other) const {
        return std::tie(queue, key) < std::tie(other.queue, other.key);
    }
};

/// An ID stays for at least one generation, which outlasts a failover.
class FreedIds {
public:
    bool empty() const { return newer_.empty() && older_.empty(); }
    void add(const HeldId& id, Milliseconds now) {
        age(now);
        older_.erase(id);
        newer_.erase(id);
        newer_.insert(id);
    }
    /// Returns the sets that hold the IDs, from which the caller may take some.
    std::array<std::set<HeldId>*, 2> generations(Milliseconds now) {
        age(now);
        return {&newer_, &older_};
    }

private:
    static constexpr Milliseconds kGenerationTime{30'000};
    static constexpr std::size_t kGenerationIdsMax = 32'768;

    void age(Milliseconds now) {
        if (now < began_ + kGenerationTime && newer_.size() < kGenerationIdsMax) return;
        older_ = std::exchange(newer_, {});
        if (now >= began_ + 2 * kGenerationTime) older_.clear();
        began_ = now;
    }

    std::set<HeldId> newer_;
    std::set<HeldId> older_;
    Milliseconds began_{0};
};

}  // namespace lvt::broker
