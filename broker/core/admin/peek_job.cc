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

void PeekJob::examine_read(const Queue& queue) {
    const std::shared_ptr<const PagedPeek> peek = std::move(peek_);
    for (const QueuedMessage& entry : peek->entries) {
        // Requeued messages in memory may lie between those that were read.
        while (const QueuedMessage* const between = queue.order.find_from(at_)) {
            if (between->seq >= entry.seq || is_full()) break;
            examine(*between);
        }
        if (is_full()) return;
        if (entry.seq >= at_) examine(entry);
    }
    at_ = std::max(at_, peek->covered);
}

bool PeekJob::step(Queue& queue) {
    if (peek_) examine_read(queue);
    const std::optional<AbsentPart> absent = find_absent(queue.order, at_);
    while (!is_full()) {
        const QueuedMessage* const next = queue.order.find_from(at_);
        if (absent && (!next || absent->from < next->seq)) {
            peek_ = absent->page ? paging_.peek(queue, *absent->page)
                                 : paging_.peek(queue, absent->from, kPeekReadBytes);
            ++reads_;
            return false;
        }
        if (!next) return true;
        examine(*next);
    }
    if (absent || queue.order.find_from(at_)) seen_.next = at_;
    return true;
}

AdminReply PeekJob::reply() { return peek_reply(std::move(seen_)); }

}  // namespace lvt::broker
