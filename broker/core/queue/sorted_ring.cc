#include "broker/core/queue/sorted_ring.h"

#include <algorithm>
#include <ranges>

namespace lvt::broker {

using storage::Seq;

namespace {

/// Moving this many messages within the ring costs about as much as one node of the tree.
constexpr std::size_t kMovesPerMessageMax = 32;

/// Returns how many messages must move towards the front, or else towards the back, to make room
/// for new ones from `first` to `last`.
std::pair<std::size_t, std::size_t> moves_for(
    const Ring<QueuedMessage>& ring, Seq first, Seq last) {
    return {position_in(ring, last), ring.size() - position_in(ring, first)};
}

}  // namespace

std::size_t position_in(const Ring<QueuedMessage>& ring, Seq seq) {
    return ring.find_place(ring.size(), [&](const QueuedMessage& one) { return one.seq < seq; });
}

void SortedRing::merge(std::vector<QueuedMessage> entries) {
    if (entries.empty()) return;
    Seq first = entries.front().seq;
    Seq last = entries.back().seq;
    std::size_t count = entries.size();
    if (waiting_) {
        first = std::min(first, waiting_->begin()->first);
        last = std::max(last, waiting_->rbegin()->first);
        count += waiting_->size();
    }
    const auto [in_front, behind] = moves_for(ring_, first, last);
    if (std::min(in_front, behind) <= count * kMovesPerMessageMax)
        return move_to_ring(std::move(entries));
    if (!waiting_) waiting_ = std::make_unique<std::map<Seq, QueuedMessage>>();
    for (QueuedMessage& entry : entries) waiting_->emplace(entry.seq, std::move(entry));
    restore_front();
}

void SortedRing::move_to_ring(std::vector<QueuedMessage> entries) {
    if (const auto waiting = std::exchange(waiting_, nullptr)) {
        const auto middle = std::ssize(entries);
        for (auto& [seq, entry] : *waiting) entries.push_back(std::move(entry));
        std::ranges::inplace_merge(entries, entries.begin() + middle, {}, &QueuedMessage::seq);
    }
    const auto [in_front, behind] = moves_for(ring_, entries.front().seq, entries.back().seq);
    // The ring grows by empty slots at one end, and is then filled from that end.
    if (in_front <= behind) {
        std::size_t from = entries.size();
        for (std::size_t left = from; left > 0; --left) ring_.push_front({});
        std::size_t to = 0;
        for (QueuedMessage& entry : entries) {
            while (from < ring_.size() && ring_[from].seq < entry.seq)
                ring_[to++] = std::move(ring_[from++]);
            ring_[to++] = std::move(entry);
        }
    } else {
        std::size_t from = ring_.size();
        for (std::size_t left = entries.size(); left > 0; --left) ring_.push_back({});
        std::size_t to = ring_.size();
        for (QueuedMessage& entry : std::views::reverse(entries)) {
            while (from > 0 && ring_[from - 1].seq > entry.seq)
                ring_[--to] = std::move(ring_[--from]);
            ring_[--to] = std::move(entry);
        }
    }
}

[[gnu::noinline]] void SortedRing::restore_front() {
    if (!waiting_->empty() && (ring_.empty() || waiting_->begin()->first < ring_.front().seq))
        ring_.push_front(std::move(waiting_->extract(waiting_->begin()).mapped()));
    if (waiting_->empty()) waiting_.reset();
}

std::optional<QueuedMessage> SortedRing::take_at(Seq seq) {
    std::optional<QueuedMessage> entry;
    if (const std::size_t at = position_in(ring_, seq); at < ring_.size() && ring_[at].seq == seq)
        entry = ring_.take(at);
    if (!waiting_) return entry;
    if (auto node = waiting_->extract(seq)) entry = std::move(node.mapped());
    restore_front();
    return entry;
}

const QueuedMessage* SortedRing::find_from(Seq seq) const {
    const std::size_t at = position_in(ring_, seq);
    const QueuedMessage* const in_ring = at < ring_.size() ? &ring_[at] : nullptr;
    if (!waiting_) return in_ring;
    const auto other = waiting_->lower_bound(seq);
    if (other == waiting_->end()) return in_ring;
    return in_ring && in_ring->seq < other->first ? in_ring : &other->second;
}

bool SortedRing::has_more_below(Seq seq, std::size_t count) const {
    if (waiting_) {
        for (auto at = waiting_->begin(); at != waiting_->end() && at->first < seq; ++at)
            if (count-- == 0) return true;
    }
    return count < ring_.size() && ring_[count].seq < seq;
}

}  // namespace lvt::broker
