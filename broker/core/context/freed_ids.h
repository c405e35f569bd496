// FreedIds: the deduplication IDs that this node's clients have recently freed by settling their
// messages. See delivery/successors.h.
#pragma once

#include "broker/core/message/deduplication_id.h"
#include "protocol/base/clock.h"
#include "storage/types.h"

#include <set>
#include <utility>

namespace lvt::broker {

/// The deduplication ID of an unacknowledged message.
struct HeldId {
    storage::QueueUid queue;
    DeduplicationKey key{};

    auto operator<=>(const HeldId&) const = default;
};

/// An ID stays for at least one generation, which outlasts a failover.
class FreedIds {
public:
    bool empty() const { return newer_.empty() && older_.empty(); }
    void add(const HeldId& id, Milliseconds now) {
        age(now);
        newer_.insert(id);
    }
    /// Returns true if it had the ID. A second message with that ID is a duplicate of the first.
    bool take(const HeldId& id, Milliseconds now) {
        age(now);
        return newer_.erase(id) + older_.erase(id) > 0;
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
