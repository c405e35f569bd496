#include "broker/sqs/queues/deduplicator.h"

#include "broker/sqs/wire/digest.h"

#include <algorithm>
#include <charconv>
#include <utility>

namespace lvt::sqs {

Deduplicator::Key Deduplicator::key_of(ByteView id) {
    constexpr std::size_t digits = 16;
    const Bytes digest = sha256_of(id);
    Key key{};
    const char* from = digest.data();
    for (std::uint64_t& part : key) from = std::from_chars(from, from + digits, part, 16).ptr;
    key[0] &= broker::DeduplicationId::kFirstWordMask;
    return key;
}

Deduplicator::QueueIds& Deduplicator::ids_of(const broker::QueueEntry& queue) {
    QueueIds& ids = queues_[queue.uid];
    const Leadership leadership = Leadership::of(&queue);
    if (std::exchange(ids.leadership, leadership) == leadership) return ids;
    arm(clock_.now().monotonic + kWindow);
    if (!queue.here) return ids;
    clear(ids);
    const Time now = clock_.now();
    for (const broker::DeduplicationId& id : queue.here->record.deduplication().ids()) {
        if (id.has_expired(static_cast<std::uint64_t>(now.wall.count()))) continue;
        const Milliseconds age = now.wall - Milliseconds(static_cast<std::int64_t>(id.sent_ms));
        const Milliseconds until = now.monotonic + kWindow - std::max(age, Milliseconds(0));
        add(ids, {id.key, until, {id.sequence_number, 0}});
    }
    return ids;
}

std::optional<SentBefore> Deduplicator::find(const broker::QueueEntry& queue, const Key& key) {
    QueueIds& ids = ids_of(queue);
    expire(ids);
    const auto found = ids.index.find(key);
    return found == ids.index.end() ? std::nullopt : std::optional(found->second->sent);
}

std::uint64_t Deduplicator::next_sequence_number(const broker::QueueEntry& queue) {
    constexpr int counter_bits = 20;
    const auto wall = static_cast<std::uint64_t>(clock_.now().wall.count());
    const std::uint64_t recorded = contents_of(queue).record.deduplication().last_sequence_number();
    last_sequence_number_ =
        std::max({last_sequence_number_ + 1, recorded + 1, wall << counter_bits});
    return last_sequence_number_;
}

void Deduplicator::add(const broker::QueueEntry& queue, const Key& key, const SentBefore& sent) {
    add(ids_of(queue), {key, clock_.now().monotonic + kWindow, sent});
}

void Deduplicator::add(QueueIds& ids, const Entry& entry) {
    ids.entries.push_back(entry);
    ids.index[entry.key] = &ids.entries.back();
    ++count_;
    arm(entry.until);
}

void Deduplicator::remove(const Leadership& leadership, const Key& key) {
    const auto found = queues_.find(leadership.queue);
    if (found == queues_.end()) return;
    // Under a later leadership of this node the entry may come from the record.
    QueueIds& ids = found->second;
    if (ids.leadership == leadership || !ids.leadership.is_here) ids.index.erase(key);
}

void Deduplicator::remove_all_of(const broker::QueueEntry& queue) {
    QueueIds& ids = ids_of(queue);
    clear(ids);
    ids.keep_until = clock_.now().monotonic + kWindow;
}

void Deduplicator::clear(QueueIds& ids) {
    count_ -= ids.entries.size();
    ids.index.clear();
    ids.entries.clear();
}

void Deduplicator::expire(QueueIds& ids) {
    const Milliseconds now = clock_.now().monotonic;
    while (!ids.entries.empty() && ids.entries.front().until <= now) {
        // The ID may have been removed and sent again.
        const auto found = ids.index.find(ids.entries.front().key);
        if (found != ids.index.end() && found->second == &ids.entries.front())
            ids.index.erase(found);
        ids.entries.pop_front();
        --count_;
    }
}

/// The timer frees the memory when nothing is sent, for example during a memory alarm.
void Deduplicator::arm(Milliseconds until) {
    constexpr Milliseconds slack{1000};
    if (timer_ && timer_->first <= until + slack) return;
    if (timer_) timetable_.remove(*timer_);
    timer_ = timetable_.add(until + slack, [this] {
        timer_.reset();
        for (auto& [uid, ids] : queues_) expire(ids);
        std::erase_if(queues_, [now = clock_.now().monotonic](const auto& queue) {
            return queue.second.entries.empty() && queue.second.keep_until <= now;
        });
        for (const auto& [uid, ids] : queues_)
            arm(ids.entries.empty() ? ids.keep_until : ids.entries.front().until);
    });
}

}  // namespace lvt::sqs
