#include "broker/sqs/queues/deduplicator.h"

#include "broker/sqs/wire/digest.h"

#include <fmt/format.h>

#include <charconv>
#include <utility>

namespace lvt::sqs {

Deduplicator::Key Deduplicator::key_of(storage::QueueUid queue, ByteView id) {
    constexpr std::size_t digits = 16;
    const Bytes digest = sha256_of(fmt::format("{} {}", queue.value(), id));
    Key key{};
    const char* from = digest.data();
    for (std::uint64_t& part : key) from = std::from_chars(from, from + digits, part, 16).ptr;
    return key;
}

std::optional<SentBefore> Deduplicator::find(const Key& key) {
    expire();
    const auto found = index_.find(key);
    return found == index_.end() ? std::nullopt : std::optional(found->second->sent);
}

void Deduplicator::add(const Key& key, storage::QueueUid queue, const SentBefore& sent) {
    entries_.push_back({key, queue, clock_.now().monotonic + kWindow, sent});
    index_[key] = &entries_.back();
    arm();
}

void Deduplicator::remove_all_of(storage::QueueUid queue) {
    for (const Entry& entry : entries_)
        if (entry.queue == queue) index_.erase(entry.key);
}

void Deduplicator::expire() {
    const Milliseconds now = clock_.now().monotonic;
    while (!entries_.empty() && entries_.front().until <= now) {
        // The ID may have been removed and sent again.
        const auto found = index_.find(entries_.front().key);
        if (found != index_.end() && found->second == &entries_.front()) index_.erase(found);
        entries_.pop_front();
    }
}

/// The timer frees the memory when nothing is sent, for example during a memory alarm.
void Deduplicator::arm() {
    constexpr Milliseconds slack{1000};
    if (std::exchange(armed_, true)) return;
    timetable_.add(entries_.front().until + slack, [this] {
        armed_ = false;
        expire();
        if (entries_.empty())
            index_ = Index();
        else
            arm();
    });
}

}  // namespace lvt::sqs
