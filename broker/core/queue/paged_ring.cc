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

/// Moves the messages from `seq` on to `ring`.
void move_from(storage::Seq seq, std::vector<QueuedMessage>& entries, SortedRing& ring) {
    const auto first = std::ranges::lower_bound(entries, seq, {}, &QueuedMessage::seq);
    ring.merge({std::make_move_iterator(first), std::make_move_iterator(entries.end())});
    entries.erase(first, entries.end());
}

}  // namespace

void append_seq(std::vector<storage::SeqRun>& runs, storage::Seq seq) {
    if (!runs.empty() && runs.back().end() == seq)
        ++runs.back().count;
    else
        runs.push_back({seq, 1});
}

void PagedRing::merge(std::vector<QueuedMessage> entries) {
    if (entries.empty()) return;
    if (!std::is_sorted(entries.begin(), entries.end(), by_seq))
        std::sort(entries.begin(), entries.end(), by_seq);
    if (paged_) {
        move_from(paged_->pages.back().to, entries, paged_->back);
        move_from(paged_->pages.front().from + 1, entries, paged_->held);
    }
    front_.merge(std::move(entries));
}

const QueuedMessage* PagedRing::find_from(storage::Seq seq) const {
    const QueuedMessage* const in_front = front_.find_from(seq);
    if (in_front || !paged_) return in_front;
    const QueuedMessage* const behind = paged_->back.find_from(seq);
    const QueuedMessage* const held = paged_->held.find_from(seq);
    return !held || (behind && behind->seq < held->seq) ? behind : held;
}

std::optional<QueuedMessage> PagedRing::take_at(storage::Seq seq) {
    std::optional<QueuedMessage> entry = front_.take_at(seq);
    if (!entry && paged_) entry = paged_->back.take_at(seq);
    if (!entry && paged_) entry = paged_->held.take_at(seq);
    return entry;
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
    Ring<QueuedMessage>& from = (paged_ ? paged_->back : front_).flat();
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
        while (from.size() > begin) paged_->back.push_front(from.pop_back());
        from.fit();
        end -= begin;
    }
    std::vector<QueuedMessage> out;
    out.reserve(end);
    for (std::size_t left = end; left > 0; --left) out.push_back(paged_->back.pop_front());
    paged_->pages.push_back(describe(id, out));
    paged_->count += out.size();
    paged_->back.flat().fit();
    return out;
}

std::vector<QueuedMessage> PagedRing::page_out_front(const PageCut& cut) {
    const auto& [id, keep_bytes, page_bytes, stored_end] = cut;
    if (!paged_) return {};
    Ring<QueuedMessage>& front = front_.flat();
    std::size_t kept = 0;
    for (std::uint64_t bytes = 0; kept < front.size() && bytes < keep_bytes; ++kept)
        bytes += front[kept].message->charge();
    std::size_t begin = front.size();
    for (std::uint64_t bytes = 0; bytes < page_bytes; bytes += front[--begin].message->charge())
        if (begin == kept || awaits_commit(front[begin - 1], stored_end)) return {};
    std::vector<QueuedMessage> out(front.size() - begin);
    for (auto at = out.rbegin(); at != out.rend(); ++at) *at = front.pop_back();
    paged_->pages.push_front(describe(id, out));
    paged_->count += out.size();
    return out;
}

void PagedRing::page_in(std::vector<QueuedMessage> entries) {
    Paged& paged = *paged_;
    paged.count -= paged.pages.pop_front().count;
    for (QueuedMessage& entry : entries) front_.push_back(std::move(entry));
    if (paged.pages.empty())
        while (!paged.back.empty()) front_.push_back(paged.back.pop_front());
    const storage::Seq last = paged.pages.empty() ? UINT64_MAX : paged.pages.front().from;
    std::vector<QueuedMessage> due;
    while (!paged.held.empty() && paged.held.front().seq <= last)
        due.push_back(paged.held.pop_front());
    front_.merge(std::move(due));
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
