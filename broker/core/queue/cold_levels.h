// ColdLevels knows how far each priority of a queue has been read from its cold range. Each level
// has its own position, so the queue reads only the messages that it needs next.
#pragma once

#include "broker/core/queue/cold_messages.h"
#include "broker/core/queue/priority_rings.h"

#include <algorithm>
#include <optional>
#include <vector>

namespace lvt::broker {

class ColdLevels {
public:
    /// Both must outlive this object.
    ColdLevels(const PriorityRings& rings, const ColdRange& cold) : rings_(rings), cold_(cold) {}

    /// Returns the seq from which the cold range may have messages of this level.
    storage::Seq unread_from(std::size_t level) const {
        return std::max(cold_.from, level < read_to_.size() ? read_to_[level] : 0);
    }
    /// Returns the seq below which every level has been read.
    storage::Seq all_read_to() const;
    /// Notes that the cold range has no message of this level in [from, to).
    void pass(std::size_t level, storage::Seq from, storage::Seq to);

    /// Returns a level that must be read before the next message is known.
    std::optional<std::size_t> blocking() const { return find_short(0, false); }
    /// Returns a level that is needed for a delivery, and has at most `count` messages read ahead.
    std::optional<std::size_t> running_low(std::size_t count) const {
        return find_short(count, false);
    }
    /// Returns a level whose first message may be cold.
    std::optional<std::size_t> hidden() const { return find_short(0, true); }

private:
    std::optional<std::size_t> find_short(std::size_t count, bool of_all) const;

    const PriorityRings& rings_;
    const ColdRange& cold_;
    std::vector<storage::Seq> read_to_;
};

}  // namespace lvt::broker
