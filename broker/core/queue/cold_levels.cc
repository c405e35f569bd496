#include "broker/core/queue/cold_levels.h"

namespace lvt::broker {

using storage::Seq;

Seq ColdLevels::all_read_to() const {
    if (read_to_.size() < rings_.levels()) return cold_.from;
    return std::clamp(std::ranges::min(read_to_), cold_.from, cold_.to);
}

void ColdLevels::pass(std::size_t level, Seq from, Seq to) {
    read_to_.resize(rings_.levels());
    if (level < read_to_.size() && from <= unread_from(level))
        read_to_[level] = std::max(read_to_[level], to);
}

std::optional<std::size_t> ColdLevels::find_short(std::size_t count, bool of_all) const {
    for (std::size_t level = rings_.levels(); level-- > 0;) {
        const PagedRing& ring = rings_.ring(level);
        const Seq unread = unread_from(level);
        if (unread < cold_.to && !ring.has_more_below(unread, count)) return level;
        // The two levels of a quorum queue take turns, so it needs both.
        if (!ring.empty() && !of_all && !rings_.takes_turns()) break;
    }
    return std::nullopt;
}

}  // namespace lvt::broker
