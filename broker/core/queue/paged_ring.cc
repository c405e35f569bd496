#include "broker/core/queue/paged_ring.h"

#include <iterator>

namespace lvt::broker {

using storage::PageId;

namespace {

bool by_seq(const QueuedMessage& a, const QueuedMessage& b) { return a.seq < b.seq; }

QueuePage describe(PageId id, const std::vector<QueuedMessage>& entries) {
    QueuePage page{id, entries.front().seq, entries.back().seq + 1, entries.size()};
    for (const QueuedMessage& entry : entries) {
        if (!entry.message->persistent()) continue;
        page.persistent_bytes += entry.message->charge();
        page.persistent_body_bytes += entry.message->body().size();
        if (entry.delivered) append_seq(page.delivered, entry.seq);
    }
    return page;
}

/// Of the first one whose seq is not below.
std::size_t position_in(const Ring<QueuedMessage>& ring, storage::Seq seq) {
    return ring.find_place(
        ring.size(), [&](const QueuedMessage& entry) { return entry.seq < seq; });
}

}  // namespace

void append_seq(std::vector<storage::SeqRun>& runs, storage::Seq seq) {
    if (!runs.empty() && runs.back().end() == seq)
        ++runs.back().count;
    else
        runs.push_back({seq, 1});
}

/// From the front: returned messages are nearly always in front of all that is there.
void PagedRing::merge_into(Ring<QueuedMessage>& ring, std::vector<QueuedMessage> entries) {
    if (entries.empty()) return;
    // What stands on one side of their places has to move: the shorter one.
    const std::size_t in_front = position_in(ring, entries.back().seq);
    const std::size_t behind = ring.size() - position_in(ring, entries.front().seq);
    std::vector<QueuedMessage> moved;
    if (behind < in_front) {
        for (std::size_t left = behind; left > 0; --left) moved.push_back(ring.pop_back());
        auto a = moved.rbegin();
        auto b = entries.begin();
        while (a != moved.rend() || b != entries.end()) {
            const bool from_moved = b == entries.end() || (a != moved.rend() && a->seq < b->seq);
            ring.push_back(std::move(from_moved ? *a++ : *b++));
        }
        return;
    }
    for (std::size_t left = in_front; left > 0; --left) moved.push_back(ring.pop_front());
    auto a = moved.rbegin();
    auto b = entries.rbegin();
    while (a != moved.rend() || b != entries.rend()) {
        const bool from_moved = b == entries.rend() || (a != moved.rend() && a->seq > b->seq);
        ring.push_front(std::move(from_moved ? *a++ : *b++));
    }
}

void PagedRing::merge(std::vector<QueuedMessage> entries) {
    if (entries.empty()) return;
    if (!std::is_sorted(entries.begin(), entries.end(), by_seq))
        std::sort(entries.begin(), entries.end(), by_seq);
    if (paged_) {
        const storage::Seq pages_end = paged_->pages[paged_->pages.size() - 1].to;
        const auto last = std::ranges::lower_bound(entries, pages_end, {}, &QueuedMessage::seq);
        merge_into(
            paged_->back, {std::make_move_iterator(last), std::make_move_iterator(entries.end())});
        entries.erase(last, entries.end());
        const auto behind = std::find_if(entries.begin(), entries.end(), [&](const auto& entry) {
            return entry.seq > paged_->pages.front().from;
        });
        const auto middle = static_cast<std::ptrdiff_t>(paged_->held.size());
        std::move(behind, entries.end(), std::back_inserter(paged_->held));
        entries.erase(behind, entries.end());
        std::inplace_merge(
            paged_->held.begin(), paged_->held.begin() + middle, paged_->held.end(), by_seq);
    }
    merge_into(front_, std::move(entries));
}

std::size_t PagedRing::position(storage::Seq seq) const { return position_in(front_, seq); }

const QueuedMessage* PagedRing::find_from(storage::Seq seq) const {
    const auto first_of = [&](const Ring<QueuedMessage>& ring) -> const QueuedMessage* {
        const std::size_t place = position_in(ring, seq);
        return place < ring.size() ? &ring[place] : nullptr;
    };
    const QueuedMessage* const in_front = first_of(front_);
    if (in_front || !paged_) return in_front;
    const QueuedMessage* const behind = first_of(paged_->back);
    const auto held = std::ranges::lower_bound(paged_->held, seq, {}, &QueuedMessage::seq);
    if (held == paged_->held.end()) return behind;
    return behind && behind->seq < held->seq ? behind : &*held;
}

std::optional<QueuedMessage> PagedRing::take_at(storage::Seq seq) {
    for (Ring<QueuedMessage>* const ring : {&front_, paged_ ? &paged_->back : nullptr}) {
        if (!ring) break;
        const std::size_t place = position_in(*ring, seq);
        if (place < ring->size() && (*ring)[place].seq == seq) return ring->take(place);
    }
    if (!paged_) return std::nullopt;
    const auto held = std::ranges::lower_bound(paged_->held, seq, {}, &QueuedMessage::seq);
    if (held == paged_->held.end() || held->seq != seq) return std::nullopt;
    std::optional<QueuedMessage> out = std::move(*held);
    paged_->held.erase(held);
    return out;
}

void PagedRing::clear() {
    front_.clear();
    paged_.reset();
}

std::vector<QueuedMessage> PagedRing::page_out(const PageCut& cut, storage::Seq kept_below) {
    const auto& [id, keep_bytes, page_bytes, stored_end] = cut;
    ASSERT(page_bytes > 0);
    const auto stays = [kept_below](const QueuedMessage& one) {
        return one.delivered && one.seq < kept_below;
    };
    Ring<QueuedMessage>& from = paged_ ? paged_->back : front_;
    std::size_t begin = 0;
    if (!paged_) {
        for (std::uint64_t kept = 0; begin < from.size() && kept < keep_bytes; ++begin)
            kept += from[begin].message->charge();
        for (std::size_t i = from.size(); i > begin; --i) {
            if (stays(from[i - 1])) begin = i;
        }
    }
    std::size_t end = begin;
    for (std::uint64_t bytes = 0; bytes < page_bytes; ++end) {
        if (end == from.size() || stays(from[end]) || awaits_commit(from[end], stored_end))
            return {};
        bytes += from[end].message->charge();
    }
    if (!paged_) {
        paged_ = std::make_unique<Paged>();
        while (front_.size() > begin) paged_->back.push_front(front_.pop_back());
        front_.fit();
        end -= begin;
    }
    std::vector<QueuedMessage> out;
    out.reserve(end);
    for (std::size_t left = end; left > 0; --left) out.push_back(paged_->back.pop_front());
    paged_->pages.push_back(describe(id, out));
    paged_->count += out.size();
    paged_->back.fit();
    return out;
}

std::vector<QueuedMessage> PagedRing::page_out_front(const PageCut& cut) {
    const auto& [id, keep_bytes, page_bytes, stored_end] = cut;
    if (!paged_) return {};
    std::size_t kept = 0;
    for (std::uint64_t bytes = 0; kept < front_.size() && bytes < keep_bytes; ++kept)
        bytes += front_[kept].message->charge();
    std::size_t begin = front_.size();
    for (std::uint64_t bytes = 0; bytes < page_bytes; bytes += front_[--begin].message->charge())
        if (begin == kept || awaits_commit(front_[begin - 1], stored_end)) return {};
    std::vector<QueuedMessage> out(front_.size() - begin);
    for (auto at = out.rbegin(); at != out.rend(); ++at) *at = front_.pop_back();
    paged_->pages.push_front(describe(id, out));
    paged_->count += out.size();
    return out;
}

void PagedRing::page_in(std::vector<QueuedMessage> entries) {
    Paged& paged = *paged_;
    paged.count -= paged.pages.pop_front().count;
    for (QueuedMessage& entry : entries) front_.push_back(std::move(entry));
    auto behind = paged.held.end();
    if (!paged.pages.empty()) {
        behind = std::find_if(paged.held.begin(), paged.held.end(), [&](const auto& entry) {
            return entry.seq > paged.pages.front().from;
        });
    } else {
        while (!paged.back.empty()) front_.push_back(paged.back.pop_front());
    }
    std::vector<QueuedMessage> due(
        std::make_move_iterator(paged.held.begin()), std::make_move_iterator(behind));
    paged.held.erase(paged.held.begin(), behind);
    merge_into(front_, std::move(due));
    if (paged.pages.empty()) paged_.reset();
}

bool PagedRing::shrink_page(
    PageId id, std::vector<QueuedMessage>& chosen, const std::vector<QueuedMessage>& rest) {
    std::size_t at = 0;
    const std::size_t count = paged_ ? paged_->pages.size() : 0;
    while (at < count && paged_->pages[at].id != id) ++at;
    if (at == count) return false;
    QueuePage& page = paged_->pages[at];
    paged_->count -= chosen.size();
    if (!rest.empty()) {
        // What was returned waits behind the place where it began.
        const auto [from, to] = std::pair(page.from, page.to);
        page = describe(id, rest);
        page.from = from;
        page.to = to;
    } else if (at > 0) {
        paged_->pages.take(at);
    } else {
        page.count = 0;
        page_in({});
    }
    merge(std::move(chosen));
    return true;
}

}  // namespace lvt::broker
