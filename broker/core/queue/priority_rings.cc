#include "broker/core/queue/priority_rings.h"

#include <algorithm>

namespace lvt::broker {

std::size_t PriorityRings::level_of(const Message& message) const {
    if (quorum_) return is_high(message) ? 1 : 0;
    return std::min<std::size_t>(message.priority(), higher_.size());
}

std::pair<std::uint8_t, std::uint8_t> PriorityRings::priorities_of(std::size_t level) const {
    const std::size_t step = quorum_ ? kHigh : 1;
    const std::size_t highest = level == higher_.size() ? UINT8_MAX : (level + 1) * step - 1;
    return {static_cast<std::uint8_t>(level * step), static_cast<std::uint8_t>(highest)};
}

void PriorityRings::put_by_priority(QueuedMessage&& entry) {
    if (quorum_) add_high_ring();
    const std::size_t priority = level_of(*entry.message);
    if (priority == 0) return lowest_.push_back(std::move(entry));
    ++higher_count_;
    higher_[priority - 1].push_back(std::move(entry));
}

void PriorityRings::merge(std::vector<QueuedMessage> entries) {
    if (higher_.empty()) return lowest_.merge(std::move(entries));
    std::vector<std::vector<QueuedMessage>> by_priority(higher_.size() + 1);
    for (QueuedMessage& entry : entries) {
        const std::size_t at = level_of(*entry.message);
        if (at > 0) ++higher_count_;
        by_priority[at].push_back(std::move(entry));
    }
    lowest_.merge(std::move(by_priority[0]));
    for (std::size_t at = 1; at < by_priority.size(); ++at)
        higher_[at - 1].merge(std::move(by_priority[at]));
}

const PagedRing* PriorityRings::highest() const {
    std::size_t at = higher_.size();
    while (higher_[at - 1].empty()) --at;
    const PagedRing& ring = higher_[at - 1];
    if (!ring.has_front()) return nullptr;
    const bool yields = quorum_ && high_run_ >= kHighRunMax && lowest_.has_front() &&
                        lowest_.front().seq < ring.front().seq;
    return yields ? &lowest_ : &ring;
}

std::optional<QueuedMessage> PriorityRings::take_at(storage::Seq seq) {
    if (auto entry = lowest_.take_at(seq)) return entry;
    for (PagedRing& ring : higher_) {
        auto entry = ring.take_at(seq);
        if (!entry) continue;
        --higher_count_;
        return entry;
    }
    return std::nullopt;
}

void PriorityRings::clear() {
    for_each([](PagedRing& ring) { ring.clear(); });
    higher_count_ = 0;
}

std::optional<storage::PageId> PriorityRings::wanted_page() const {
    for (std::size_t i = higher_count_ ? higher_.size() : 0; i > 0; --i) {
        if (higher_[i - 1].empty()) continue;
        const auto page = higher_[i - 1].wanted_page();
        if (page || !quorum_) return page;
    }
    return lowest_.wanted_page();
}

std::optional<storage::PageId> PriorityRings::hidden_page() const {
    for (const PagedRing& ring : higher_) {
        if (!ring.empty() && !ring.has_front()) return ring.wanted_page();
    }
    return lowest_.empty() || lowest_.has_front() ? std::nullopt : lowest_.wanted_page();
}

}  // namespace lvt::broker
