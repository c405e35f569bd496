#include "broker/core/admin/peek_job.h"

namespace lvt::broker {

using storage::Seq;

namespace {

// A request ends at the first of these limits, which keeps turns short. The next request resumes
// where it ended.
constexpr std::uint64_t kScannedMax = 10'000;
constexpr std::uint64_t kBytesMax = 16 * 1024 * 1024;
constexpr std::size_t kReadsMax = 32;
constexpr std::size_t kPeekReadBytes = 1024 * 1024;

bool holds(ByteView text, ByteView wanted) { return text.find(wanted) != ByteView::npos; }

}  // namespace

bool is_peek_full(const PeekMessages& request, const MessagePreviews& seen, std::uint64_t bytes) {
    return seen.messages.size() >= request.count || seen.scanned >= kScannedMax ||
           bytes >= kBytesMax;
}

AdminReply peek_reply(MessagePreviews seen) {
    AdminReply out;
    out.count = seen.messages.size();
    out.seen = std::make_shared<const MessagePreviews>(std::move(seen));
    return out;
}

bool matches_search(const PeekMessages& request, const Message& message) {
    const ByteView wanted = request.search;
    return wanted.empty() || holds(message.body(), wanted) ||
           holds(message.routing_key(), wanted) || holds(message.properties(), wanted);
}

bool PeekJob::is_full() const {
    return is_peek_full(request_, seen_, bytes_) || reads_ > kReadsMax;
}

void PeekJob::examine(const QueuedMessage& entry) {
    at_ = entry.seq + 1;
    ++seen_.scanned;
    bytes_ += entry.message->charge();
    if (!matches_search(request_, *entry.message)) return;
    seen_.messages.push_back(
        {entry.seq,
         entry.message,
         entry.message->body().size(),
         entry.delivery_count,
         entry.delivered});
}

void PeekJob::take_read() {
    const std::shared_ptr<const PagedPeek> peek = std::move(peek_);
    for (const QueuedMessage& entry : peek->entries) read_.emplace(entry.seq, entry);
    if (is_reading_cold_) cold_from_ = std::max(cold_from_, peek->covered);
}

/// Each priority has its own pages, so several can have messages between the same two seqs.
std::optional<AbsentPart> PeekJob::first_unread(const QueueOrder& order) const {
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

void PeekJob::begin_read(Queue& queue, const AbsentPart& part) {
    is_reading_cold_ = !part.page;
    // The next request could not get any further if this one ended among the pages of one seq.
    if (is_reading_cold_ || seen_.scanned > 0) ++reads_;
    at_ = part.from;
    if (part.page) read_pages_.insert(part.page->id);
    peek_ = part.page ? paging_.peek(queue, *part.page)
                      : paging_.peek(queue, part.from, kPeekReadBytes);
}

bool PeekJob::step(Queue& queue) {
    if (peek_) take_read();
    const std::optional<AbsentPart> unread = first_unread(queue.order);
    for (;;) {
        read_.erase(read_.begin(), read_.lower_bound(at_));
        const QueuedMessage* next = queue.order.find_from(at_);
        if (!read_.empty() && (!next || read_.begin()->first < next->seq))
            next = &read_.begin()->second;
        if (!next && !unread) return true;
        if (is_full()) break;
        if (unread && (!next || unread->from < next->seq)) {
            begin_read(queue, {std::max(unread->from, at_), unread->page});
            return false;
        }
        examine(*next);
    }
    seen_.next = at_;
    return true;
}

AdminReply PeekJob::reply() { return peek_reply(std::move(seen_)); }

}  // namespace lvt::broker
