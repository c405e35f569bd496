#include "broker/core/admin/queue_scan.h"

namespace lvt::broker {

using storage::Seq;

void QueueScan::resume(const QueueOrder& order) {
    if (const std::shared_ptr<const PagedPeek> peek = std::exchange(peek_, {})) {
        for (const QueuedMessage& entry : peek->entries)
            if (entry.seq >= at_) copies_.emplace(entry.seq, entry);
        if (is_reading_cold_) cold_from_ = std::max(cold_from_, peek->covered);
    }
    unread_ = first_unread(order);
}

/// Each priority has its own pages, so several can have messages between the same two seqs.
std::optional<AbsentPart> QueueScan::first_unread(const QueueOrder& order) const {
    std::optional<AbsentPart> first;
    const Seq cold_from = std::max({order.cold().from, cold_from_, at_});
    if (cold_from < order.cold().to) first = AbsentPart{cold_from, nullptr};
    order.for_each_page([&](const QueuePage& page) {
        const Seq from = std::max(page.from, at_);
        if (from < page.to && (!first || from < first->from) && !read_pages_.contains(page.id))
            first = AbsentPart{from, &page};
    });
    return first;
}

const QueuedMessage* QueueScan::next(const QueueOrder& order) const {
    const QueuedMessage* const resident = order.find_from(at_);
    if (copies_.empty() || (resident && resident->seq <= copies_.begin()->first)) return resident;
    return &copies_.begin()->second;
}

void QueueScan::begin_read(Queue& queue, const AbsentPart& part) {
    constexpr std::size_t kScanReadBytes = 1024 * 1024;
    is_reading_cold_ = !part.page;
    at_ = std::max(at_, part.from);
    if (part.page) read_pages_.insert(part.page->id);
    peek_ = part.page ? paging_.peek(queue, *part.page) : paging_.peek(queue, at_, kScanReadBytes);
}

void QueueScan::pass(Seq seq) {
    at_ = seq + 1;
    copies_.erase(copies_.begin(), copies_.lower_bound(at_));
}

}  // namespace lvt::broker
