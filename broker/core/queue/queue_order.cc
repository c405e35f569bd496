#include "broker/core/queue/queue_order.h"

#include "broker/core/message/repacker.h"

#include <algorithm>
#include <iterator>

namespace lvt::broker {

using storage::Seq;

void QueueOrder::restore(Seq next, ColdRange cold, bool exact) {
    next_seq_ = restored_end_ = next;
    if (!cold.active() || cold.count == 0) return;
    ready_total_ += cold.count;
    cold_.set(cold, exact);
    tail_from_ = cold.to;
    note_what_is_behind();
}

Seq QueueOrder::enqueue(QueuedMessage&& entry) {
    const Seq seq = next_seq_++;
    entry.seq = seq;
    ++ready_total_;
    resident_.add(*entry.message);
    body_bytes_ += entry.message->body().size();
    if (behind_head_ && !overtakes(*entry.message))
        tail_.push_back(std::move(entry));
    else
        head_.put(std::move(entry));
    return seq;
}

bool QueueOrder::overtakes(const Message& message) {
    if (head_.is_high(message)) head_.add_high_ring();
    return head_.has_priorities() && (tail_.empty() || head_.level_of(message) > 0);
}

void QueueOrder::requeue(std::vector<QueuedMessage> entries) {
    ready_total_ += entries.size();
    if (taken_ahead_) [[unlikely]]
        requeue_taken_ahead(entries);
    for (const auto& entry : entries) {
        resident_.add(*entry.message);
        body_bytes_ += entry.message->body().size();
    }
    head_.merge(std::move(entries));
}

[[gnu::noinline]] void QueueOrder::requeue_taken_ahead(std::vector<QueuedMessage>& entries) {
    std::vector<QueuedMessage> to_head;
    std::vector<QueuedMessage> to_tail;
    for (QueuedMessage& entry : entries) {
        const bool is_ahead = taken_ahead_->erase_run({entry.seq, 1}) > 0 && behind_head_;
        const bool is_cold = cold().from <= entry.seq && entry.seq < cold().to;
        if (is_ahead && is_cold && !head_.has_priorities() && entry.message->persistent()) {
            cold_.put_back(entry);
        } else if (is_ahead && entry.seq >= tail_from_ && !overtakes(*entry.message)) {
            resident_.add(*entry.message);
            body_bytes_ += entry.message->body().size();
            to_tail.push_back(std::move(entry));
        } else {
            if (is_ahead && is_cold) note_lifted(entry.seq);
            to_head.push_back(std::move(entry));
        }
    }
    tail_.merge(std::move(to_tail));
    entries = std::move(to_head);
}

std::optional<QueuedMessage> QueueOrder::take() {
    if (!has_first()) return std::nullopt;
    return take_next();
}

[[gnu::always_inline]] inline void QueueOrder::uncount(const QueuedMessage& entry) {
    --ready_total_;
    resident_.remove(*entry.message);
    body_bytes_ -= entry.message->body().size();
    if (behind_head_ && head_.lowest().empty() && !cold_.active()) {
        std::swap(head_.lowest(), tail_);
        behind_head_ = false;
    }
}

QueuedMessage QueueOrder::take_from(PagedRing& ring) {
    QueuedMessage entry = head_.take_front(ring);
    delivered_end_ = std::max(delivered_end_, entry.seq + 1);
    uncount(entry);
    return entry;
}

const QueuedMessage* QueueOrder::find_from(Seq seq) const {
    const QueuedMessage* found = nullptr;
    for_each_ring([&](const PagedRing& ring) {
        const QueuedMessage* const other = ring.find_from(seq);
        if (other && (!found || other->seq < found->seq)) found = other;
    });
    return found;
}

std::optional<QueuedMessage> QueueOrder::take_at(Seq seq) {
    auto entry = head_.take_at(seq);
    if (!entry) entry = tail_.take_at(seq);
    if (!entry) return std::nullopt;
    // A client may hold it again, so no cold range may span it.
    if (entry->delivered) delivered_end_ = std::max(delivered_end_, seq + 1);
    uncount(*entry);
    note_what_is_behind();
    return entry;
}

std::optional<QueuedMessage> QueueOrder::take_ahead(const QueuedMessage& copy, Recount& recount) {
    // taken_ahead_ protects this message, so those before it can still leave the memory.
    const Seq delivered_end = delivered_end_;
    std::optional<QueuedMessage> entry = take_at(copy.seq);
    delivered_end_ = delivered_end;
    if (!entry && cold().from <= copy.seq && copy.seq < cold().to && !has_left_cold(copy.seq)) {
        recount = take_cold(copy);
        entry = copy;
    }
    if (!entry) return entry;
    if (!taken_ahead_) taken_ahead_ = std::make_unique<SeqSet>();
    taken_ahead_->insert_run({copy.seq, 1});
    return entry;
}

std::vector<storage::SeqRun> QueueOrder::cold_runs() const {
    if (!cold_.active()) return {};
    std::vector<storage::SeqRun> runs{{cold().from, cold().to - cold().from}};
    for (const SeqSet* const left : {taken_ahead_.get(), lifted_.get()}) {
        if (left == nullptr) continue;
        for (const storage::SeqRun& run : std::exchange(runs, {}))
            std::ranges::copy(left->missing(run), std::back_inserter(runs));
    }
    return runs;
}

Recount QueueOrder::take_cold(const QueuedMessage& entry) {
    Recount recount;
    ready_total_ -= ready();
    cold_.take(entry, recount);
    ready_total_ += ready();
    return recount;
}

bool QueueOrder::drop_cold(Seq seq) {
    const bool counted = cold_.drop(seq);
    if (counted) --ready_total_;
    return counted;
}

void QueueOrder::release_memory() {
    for_each_resident([&](const QueuedMessage& entry) { resident_.remove(*entry.message); });
}

std::uint64_t QueueOrder::purge() {
    const std::uint64_t count = ready();
    ready_total_ -= count;
    release_memory();
    head_.clear();
    tail_.clear();
    cold_.clear();
    lifted_.reset();
    behind_head_ = false;
    body_bytes_ = 0;
    paged_bytes_ = 0;
    return count;
}

std::uint64_t QueueOrder::absent_count() const {
    std::uint64_t count = cold_.range().count;
    for_each_ring([&](const PagedRing& ring) { count += ring.paged_count(); });
    return count;
}

std::size_t QueueOrder::count_of(std::uint64_t bytes) const {
    return bytes / (1 + cold().bytes / std::max<std::uint64_t>(1, cold().count));
}

bool QueueOrder::runs_low(std::uint64_t low_bytes) const {
    if (!cold_.active()) return false;
    // The reads of the levels have missed a message. A read of the whole range shows why.
    if (head_.has_priorities()) return levels_.all_read_to() > cold().from;
    return !head_.lowest().has_pages() &&
           head_.lowest().size() <= count_of(std::min(low_bytes, kLowBytes));
}

[[gnu::noinline]] bool QueueOrder::awaits_level() const {
    return cold_.active() && (levels_.blocking() || runs_low());
}

void QueueOrder::evict(const QueuedMessage& entry) {
    cold_.add(entry);
    tail_from_ = entry.seq + 1;
    resident_.remove(*entry.message);
    body_bytes_ -= entry.message->body().size();
}

bool QueueOrder::is_evictable(const QueuedMessage& entry, Seq stored_end) const {
    return entry.seq < stored_end && entry.seq >= delivered_end_ && entry.message->persistent();
}

std::uint64_t QueueOrder::page_out(Seq stored_end, std::uint64_t keep_bytes) {
    if (head_.has_priorities()) return 0;
    if (!cold_.active() && (head_.lowest().has_pages() || !tail_.empty())) return 0;
    const std::uint64_t before = resident_.bytes();
    const auto evictable = [&](const QueuedMessage& one) { return is_evictable(one, stored_end); };
    if (!cold_.active()) {
        Ring<QueuedMessage>& head = head_.lowest().flat();
        std::size_t keep = 0;
        for (std::uint64_t kept = 0; keep < head.size() && kept < keep_bytes; ++keep)
            kept += head[keep].message->charge();
        keep = std::max(keep, position_in(head, delivered_end_));
        if (keep == head.size() || head[keep].seq >= stored_end) return 0;
        while (keep < head.size() && !evictable(head[keep])) ++keep;
        std::size_t end = keep;
        while (end < head.size() && evictable(head[end])) ++end;
        if (end == keep) return 0;
        // The messages behind the evicted part become the tail.
        while (head.size() > end) tail_.push_front(head.pop_back());
        for (std::size_t i = keep; i < end; ++i) evict(head[i]);
        while (head.size() > keep) head.pop_back();
    }
    while (tail_.has_front() && evictable(tail_.front())) evict(tail_.pop_front());
    note_what_is_behind();
    return before - resident_.bytes();
}

void QueueOrder::note_lifted(Seq seq) {
    if (!lifted_) lifted_ = std::make_unique<SeqSet>();
    lifted_->insert(seq);
}

Recount QueueOrder::lift(std::vector<QueuedMessage> entries) {
    Recount recount;
    ready_total_ -= ready();
    for (const QueuedMessage& entry : entries) {
        resident_.add(*entry.message);
        body_bytes_ += entry.message->body().size();
        cold_.take(entry, recount);
        note_lifted(entry.seq);
    }
    head_.merge(std::move(entries));
    ready_total_ += ready();
    return recount;
}

Recount QueueOrder::page_in(std::vector<QueuedMessage> entries, Seq covered) {
    Recount recount;
    if (!cold_.active()) return recount;
    ready_total_ -= ready();
    std::erase_if(entries, [&](const QueuedMessage& entry) {
        return entry.seq < cold().from || entry.seq >= cold().to;
    });
    for (const QueuedMessage& entry : entries) {
        resident_.add(*entry.message);
        body_bytes_ += entry.message->body().size();
        cold_.take(entry, recount);
        if (head_.is_high(*entry.message)) head_.add_high_ring();
    }
    head_.merge(std::move(entries));
    cold_.pass(covered, recount);
    ready_total_ += ready();
    if (lifted_) lifted_->raise_floor(cold().from);
    if (cold_.active()) return recount;
    lifted_.reset();
    if (head_.lowest().empty()) std::swap(head_.lowest(), tail_);
    if (!tail_.has_pages()) {
        while (!tail_.empty()) head_.put(tail_.pop_front());
    }
    note_what_is_behind();
    return recount;
}

std::vector<QueuedMessage> QueueOrder::page_out_to(
    const PageCut& cut, bool keeps_requeued, bool takes_front) {
    const Seq kept_below = keeps_requeued ? std::max(delivered_end_, restored_end_) : 0;
    std::vector<QueuedMessage> out =
        tail_.page_out({cut.id, 0, cut.page_bytes, cut.stored_end}, kept_below);
    head_.for_each([&](PagedRing& ring) {
        if (out.empty()) out = ring.page_out(cut, kept_below);
        if (out.empty() && takes_front) out = ring.page_out_front(cut);
    });
    for (const QueuedMessage& entry : out) {
        resident_.remove(*entry.message);
        paged_bytes_ += entry.message->charge();
    }
    return out;
}

void QueueOrder::repack(Repacker& repacker) {
    const auto replace = [&](QueuedMessage& entry) {
        MessagePtr copy = repacker.replacement_of(entry.message);
        if (!copy) return;
        resident_.remove(*entry.message);
        resident_.add(*copy);
        entry.message = std::move(copy);
    };
    head_.for_each([&](PagedRing& ring) { ring.for_each_outside_pages(replace); });
    tail_.for_each_outside_pages(replace);
}

void QueueOrder::page_in(storage::PageId id, std::vector<QueuedMessage> entries) {
    for (const QueuedMessage& entry : entries) {
        resident_.add(*entry.message);
        paged_bytes_ -= std::min<std::uint64_t>(paged_bytes_, entry.message->charge());
    }
    PagedRing* of_page = tail_.begins_with(id) ? &tail_ : nullptr;
    head_.for_each([&](PagedRing& ring) {
        if (ring.begins_with(id)) of_page = &ring;
    });
    if (of_page) of_page->page_in(std::move(entries));
}

std::vector<QueuedMessage> QueueOrder::page_in_only(
    storage::PageId id, std::vector<QueuedMessage> entries, const std::vector<Seq>& positions) {
    std::vector<QueuedMessage> chosen;
    std::vector<QueuedMessage> rest;
    for (QueuedMessage& entry : entries) {
        const bool is_chosen = std::ranges::binary_search(positions, entry.seq);
        (is_chosen ? chosen : rest).push_back(std::move(entry));
    }
    for (const QueuedMessage& entry : chosen) {
        resident_.add(*entry.message);
        paged_bytes_ -= std::min<std::uint64_t>(paged_bytes_, entry.message->charge());
    }
    if (chosen.empty() || tail_.shrink_page(id, chosen, rest)) return rest;
    bool found = false;
    head_.for_each([&](PagedRing& ring) { found = found || ring.shrink_page(id, chosen, rest); });
    return rest;
}

std::optional<AbsentPart> find_absent(const QueueOrder& order, storage::Seq from) {
    std::optional<AbsentPart> first;
    const auto consider = [&](storage::Seq begin, storage::Seq end, const QueuePage* page) {
        begin = std::max(begin, from);
        if (begin < end && (!first || begin < first->from)) first = AbsentPart{begin, page};
    };
    consider(order.cold().from, order.cold().to, nullptr);
    order.for_each_page([&](const QueuePage& page) { consider(page.from, page.to, &page); });
    return first;
}

}  // namespace lvt::broker
