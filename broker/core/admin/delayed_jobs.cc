#include "broker/core/admin/delayed_jobs.h"

#include <algorithm>

namespace lvt::broker {

using storage::Seq;

namespace {

constexpr std::uint64_t kWindowMessagesMax = 10'000;
constexpr std::uint64_t kWindowBytesMax = std::uint64_t{16} * 1024 * 1024;

/// Sorts in the messages before `end` that the queue has not examined yet, as after a start, or
/// while a target is unavailable. Returns true if none is left.
bool sort_in(CoreContext& core, Paging& paging, Queue& queue, Seq end) {
    QueueOrder& order = queue.order;
    for (std::uint64_t count = 0; order.has_first(); ++count) {
        if (order.first().seq >= end || !queue.is_first_committed()) return true;
        if (count == kWindowMessagesMax) return false;
        queue.delayed->add(order.take_next());
        core.list_to_run(queue);
    }
    paging.read_ahead(queue);
    return !queue.reading && !queue.loading;
}

}  // namespace

void DelayedWindow::add(const QueuedMessage& entry) {
    if (entry.seq < from_ || entry.seq >= end_ || !messages_.emplace(entry.seq, entry).second)
        return;
    bytes_ += entry.message->charge();
    while (messages_.size() > count_ || (bytes_ > kWindowBytesMax && messages_.size() > 1)) {
        const auto last = messages_.extract(std::prev(messages_.end()));
        bytes_ -= last.mapped().message->charge();
        end_ = last.key();
    }
}

/// Messages move between memory and pages from turn to turn, so each call examines both anew.
bool DelayedWindow::fill(Queue& queue) {
    if (const std::shared_ptr<const PagedPeek> peek = std::exchange(peek_, {}))
        for (const QueuedMessage& entry : peek->entries) add(entry);
    queue.delayed->for_each_resident([this](const QueuedMessage& entry) { add(entry); });
    const DelayedMessages::Page* first = nullptr;
    queue.delayed->for_each_page([&](const DelayedMessages::Page& page) {
        if (page.to > from_ && page.from < (first ? first->from : end_) &&
            !read_pages_.contains(page.id))
            first = &page;
    });
    if (!first) return true;
    read_pages_.insert(first->id);
    QueuePage page;
    page.id = first->id;
    peek_ = paging_.peek(queue, page);
    return false;
}

DelayedPeekJob::DelayedPeekJob(
    AdminId id, const Queue& queue, CoreContext& core, Paging& paging, PeekMessages request)
    : QueueJob(id, queue.uid),
      core_(core),
      paging_(paging),
      request_(std::move(request)),
      end_(queue.order.next_seq()),
      window_(
          paging, request_.from, end_,
          request_.search.empty() ? request_.count : kWindowMessagesMax) {}

bool DelayedPeekJob::step(Queue& queue) {
    return sort_in(core_, paging_, queue, end_) && window_.fill(queue);
}

AdminReply DelayedPeekJob::reply() {
    MessagePreviews seen;
    if (window_.end() < end_) seen.next = window_.end();
    for (const auto& [seq, entry] : window_.messages()) {
        if (seen.messages.size() == request_.count) {
            seen.next = seq;
            break;
        }
        ++seen.scanned;
        if (matches_search(request_, *entry.message))
            seen.messages.push_back({seq, entry.message, entry.message->body().size()});
    }
    return peek_reply(std::move(seen));
}

DelayedDropJob::DelayedDropJob(
    AdminId id, const Queue& queue, CoreContext& core, Paging& paging, MoveMessages request)
    : QueueJob(id, queue.uid),
      core_(core),
      paging_(paging),
      request_(std::move(request)),
      end_(std::min(request_.before, queue.order.next_seq())) {
    std::vector<Seq>& positions = request_.positions;
    std::ranges::sort(positions);
    positions.erase(std::ranges::unique(positions).begin(), positions.end());
    if (!positions.empty() && positions.back() < end_) end_ = positions.back() + 1;
}

bool DelayedDropJob::step(Queue& queue) {
    if (!sort_in(core_, paging_, queue, end_) || !drop_chosen(queue)) return false;
    const std::vector<Seq>& positions = request_.positions;
    if (!window_) {
        const auto next = std::ranges::lower_bound(positions, at_);
        if (!positions.empty()) at_ = next == positions.end() ? end_ : *next;
        if (at_ >= end_ || dropped_ == request_.count) return true;
        window_.emplace(
            paging_, at_, end_, std::min(request_.count - dropped_, kWindowMessagesMax));
    }
    if (!window_->fill(queue)) return false;
    choose(queue);
    return false;
}

void DelayedDropJob::choose(const Queue& queue) {
    const std::vector<Seq>& positions = request_.positions;
    for (const auto& [seq, entry] : window_->messages())
        if (positions.empty() || std::ranges::binary_search(positions, seq)) chosen_.insert(seq);
    at_ = window_->end();
    window_.reset();
    queue.delayed->for_each_page([this](const DelayedMessages::Page& page) {
        const auto next = chosen_.lower_bound(page.from);
        if (next != chosen_.end() && *next < page.to) pages_.insert(page.id);
    });
}

bool DelayedDropJob::drop_chosen(Queue& queue) {
    if (chosen_.empty()) return true;
    for (const QueuedMessage& entry : queue.delayed->take(chosen_)) {
        core_.settle(queue, entry.seq, *entry.message);
        chosen_.erase(entry.seq);
        ++dropped_;
    }
    queue.delayed->for_each_page([&](const DelayedMessages::Page& page) {
        if (!queue.loading && pages_.erase(page.id) > 0) paging_.load_page(queue, page.id);
    });
    if (queue.loading) return false;
    // The others have become due, or have moved to a new page, where the next window finds them.
    if (!chosen_.empty()) at_ = *chosen_.begin();
    chosen_.clear();
    return true;
}

AdminReply DelayedDropJob::reply() {
    AdminReply out;
    out.count = dropped_;
    out.left = request_.positions.empty() ? 0 : request_.positions.size() - dropped_;
    if (out.left > 0) out.text = "some do not wait any more";
    return out;
}

}  // namespace lvt::broker
