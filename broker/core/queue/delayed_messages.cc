#include "broker/core/queue/delayed_messages.h"

#include "broker/core/message/delay.h"
#include "broker/core/message/repacker.h"
#include "broker/core/queue/paged_ring.h"

#include <algorithm>

namespace lvt::broker {

namespace {

/// A page is loaded this many milliseconds before its first message is due.
constexpr std::uint64_t kSoon = 1024;
/// A message in memory has a node of this size in a tree.
constexpr std::uint64_t kDelayedNodeBytes = 80;

}  // namespace

DelayedMessages::~DelayedMessages() {
    for (const auto& [key, entry] : resident_) discharge(entry);
}

void DelayedMessages::charge(const QueuedMessage& entry) {
    resident_bytes_ += entry.message->charge();
    gauge_ += kDelayedNodeBytes;
    if (entry.message->enter_queue()) gauge_ += entry.message->charge();
}

void DelayedMessages::discharge(const QueuedMessage& entry) {
    resident_bytes_ -= entry.message->charge();
    gauge_ -= kDelayedNodeBytes;
    if (entry.message->leave_queue()) gauge_ -= entry.message->charge();
}

void DelayedMessages::repack(Repacker& repacker) {
    for (auto& [key, entry] : resident_) {
        MessagePtr copy = repacker.replacement_of(entry.message);
        if (!copy) continue;
        discharge(entry);
        entry.message = std::move(copy);
        charge(entry);
    }
}

void DelayedMessages::add(QueuedMessage entry) {
    if (keeps_order_ && entry.seq > last_seq_) keep_order(entry);
    ++count_;
    put(std::move(entry));
}

void DelayedMessages::keep_order(const QueuedMessage& entry) {
    if (count_ == 0) {
        not_before_.clear();
        last_due_ = 0;
    }
    const std::uint64_t due = due_at_ms(*entry.message);
    if (due < last_due_ && (not_before_.empty() || not_before_.rbegin()->second < last_due_))
        not_before_[entry.seq] = last_due_;
    last_seq_ = entry.seq;
    last_due_ = std::max(last_due_, due);
}

void DelayedMessages::put(QueuedMessage entry) {
    Key key{due_at_ms(*entry.message), entry.seq};
    if (const auto next = not_before_.upper_bound(entry.seq); next != not_before_.begin())
        key.first = std::max(key.first, std::prev(next)->second);
    charge(entry);
    resident_.emplace_hint(resident_.end(), key, std::move(entry));
}

bool DelayedMessages::begins_with_page() const {
    return !pages_.empty() &&
           (resident_.empty() || pages_.begin()->first < resident_.begin()->first);
}

std::optional<QueuedMessage> DelayedMessages::take_due(std::uint64_t now) {
    now_ = now;
    if (resident_.empty() || resident_.begin()->first.first > now || begins_with_page())
        return std::nullopt;
    QueuedMessage entry = std::move(resident_.extract(resident_.begin()).mapped());
    discharge(entry);
    --count_;
    return entry;
}

std::vector<QueuedMessage> DelayedMessages::take(const std::set<storage::Seq>& seqs) {
    std::vector<QueuedMessage> out;
    std::erase_if(resident_, [&](const auto& each) {
        if (!seqs.contains(each.second.seq)) return false;
        discharge(out.emplace_back(each.second));
        return true;
    });
    count_ -= out.size();
    return out;
}

std::optional<std::uint64_t> DelayedMessages::next_check(std::uint64_t now) const {
    if (count_ == 0 || wanted_page(now)) return std::nullopt;
    return begins_with_page() ? pages_.begin()->first.first - kSoon
                              : resident_.begin()->first.first;
}

std::vector<QueuedMessage> DelayedMessages::page_out(
    storage::PageId id, std::uint64_t least_bytes, std::uint64_t page_bytes,
    storage::Seq stored_end) {
    std::vector<decltype(resident_)::iterator> chosen;
    std::uint64_t bytes = 0;
    std::uint64_t bytes_in_front = resident_bytes_;
    for (auto at = resident_.end(); at != resident_.begin() && bytes < page_bytes;) {
        const auto& [key, entry] = *--at;
        bytes_in_front -= entry.message->charge();
        // The first messages would be loaded again at once if they are due soon.
        if (bytes_in_front < page_bytes && key.first <= now_ + kSoon) break;
        if (awaits_commit(entry, stored_end)) continue;
        bytes += entry.message->charge();
        chosen.push_back(at);
    }
    std::vector<QueuedMessage> out;
    if (bytes < least_bytes) return out;
    const Key first = chosen.back()->first;
    for (const auto at : chosen) {
        discharge(at->second);
        out.push_back(std::move(resident_.extract(at).mapped()));
    }
    std::ranges::sort(out, {}, &QueuedMessage::seq);
    pages_.emplace(first, Page{id, out.front().seq, out.back().seq + 1});
    return out;
}

std::optional<storage::PageId> DelayedMessages::wanted_page(std::uint64_t now) const {
    if (!begins_with_page() || pages_.begin()->first.first > now + kSoon) return std::nullopt;
    return pages_.begin()->second.id;
}

void DelayedMessages::page_in(storage::PageId id, std::vector<QueuedMessage> entries) {
    pages_.erase(std::ranges::find(pages_, id, [](const auto& page) { return page.second.id; }));
    for (QueuedMessage& entry : entries) put(std::move(entry));
}

}  // namespace lvt::broker
