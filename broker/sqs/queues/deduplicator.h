// Deduplicator indexes the deduplication IDs that FIFO queues have accepted within the last five
// minutes. A queue's leader fills it from the queue's record, and adds its own sends.
#pragma once

#include "broker/core/message/deduplication_id.h"
#include "broker/sqs/queues/leadership.h"
#include "broker/sqs/queues/timetable.h"
#include "protocol/base/bytes.h"

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <unordered_map>

namespace lvt::sqs {

/// The first send with a deduplication ID.
struct SentBefore {
    std::uint64_t sequence_number = 0;
    /// The Publisher's number for the message, which may not be durable yet. It is 0 for an ID from
    /// the queue's record.
    std::uint64_t publish = 0;
};

class Deduplicator {
public:
    static constexpr Milliseconds kWindow{broker::DeduplicationId::kWindowMs};
    /// The memory that one ID takes here, in the queue's record and in a snapshot of that.
    static constexpr std::uint64_t kBytesPerId = 192;

    /// 123 bits of the SHA-256 of a deduplication ID.
    using Key = std::array<std::uint64_t, 2>;
    static Key key_of(ByteView id);

    /// The timetable and the clock must outlive it. A `bytes_max` of 0 means no limit.
    Deduplicator(Timetable& timetable, const Clock& clock, std::uint64_t bytes_max)
        : timetable_(timetable), clock_(clock), bytes_max_(bytes_max) {}
    Deduplicator(const Deduplicator&) = delete;
    Deduplicator& operator=(const Deduplicator&) = delete;

    std::optional<SentBefore> find(const broker::QueueEntry& queue, const Key& key);
    bool is_full() const { return bytes_max_ > 0 && count_ * kBytesPerId >= bytes_max_; }
    /// Returns a number above all that this node has issued or that the queue's record has.
    std::uint64_t next_sequence_number(const broker::QueueEntry& queue);
    /// Requires that find() has found nothing.
    void add(const broker::QueueEntry& queue, const Key& key, const SentBefore& sent);
    /// Forgets the ID of a message that was not accepted, so that it can be sent again.
    void remove(const Leadership& leadership, const Key& key);
    void remove_all_of(const broker::QueueEntry& queue);

private:
    struct Entry {
        Key key;
        Milliseconds until;
        SentBefore sent;
    };
    struct Hash {
        std::size_t operator()(const Key& key) const noexcept { return key[1]; }
    };
    struct QueueIds {
        Leadership leadership;
        /// The oldest entry is first. A removed entry stays here until it expires.
        std::deque<Entry> entries;
        std::unordered_map<Key, const Entry*, Hash> index;
        /// The record may lag behind a purge, so it is not read again before this time.
        Milliseconds keep_until{0};
    };

    /// Loads the IDs from the queue's record if its leadership has changed.
    QueueIds& ids_of(const broker::QueueEntry& queue);
    void add(QueueIds& ids, const Entry& entry);
    void clear(QueueIds& ids);
    void expire(QueueIds& ids);
    void arm(Milliseconds until);

    Timetable& timetable_;
    const Clock& clock_;
    const std::uint64_t bytes_max_;
    std::map<storage::QueueUid, QueueIds> queues_;
    std::uint64_t count_ = 0;
    std::uint64_t last_sequence_number_ = 0;
    std::optional<Timetable::Entry> timer_;
};

}  // namespace lvt::sqs
