// Deduplicator: the deduplication IDs that FIFO queues accepted within the last five minutes.
#pragma once

#include "broker/sqs/queues/timetable.h"
#include "protocol/base/bytes.h"
#include "storage/types.h"

#include <array>
#include <cstdint>
#include <deque>
#include <optional>
#include <unordered_map>

namespace lvt::sqs {

/// The reply to the first message with a deduplication ID.
struct SentBefore {
    /// The random bits of its MessageId.
    std::array<std::uint64_t, 2> message_id{};
    /// It is 0 in standard queues.
    std::uint64_t sequence_number = 0;
    /// The Publisher's number for the message, which may not be durable yet.
    std::uint64_t publish = 0;
};

class Deduplicator {
public:
    static constexpr Milliseconds kWindow{300'000};
    /// The memory that one ID takes, whatever its length.
    static constexpr std::uint64_t kBytesPerId = 128;

    /// 128 bits of the SHA-256 of a queue's uid and a deduplication ID.
    using Key = std::array<std::uint64_t, 2>;
    static Key key_of(storage::QueueUid queue, ByteView id);

    /// The timetable and the clock must outlive it. A `bytes_max` of 0 means no limit.
    Deduplicator(Timetable& timetable, const Clock& clock, std::uint64_t bytes_max)
        : timetable_(timetable), clock_(clock), bytes_max_(bytes_max) {}
    Deduplicator(const Deduplicator&) = delete;
    Deduplicator& operator=(const Deduplicator&) = delete;

    std::optional<SentBefore> find(const Key& key);
    bool is_full() const { return bytes_max_ > 0 && entries_.size() * kBytesPerId >= bytes_max_; }
    /// Requires that find() has found nothing.
    void add(const Key& key, storage::QueueUid queue, const SentBefore& sent);
    /// Forgets the ID of a message that was not accepted, so that it can be sent again.
    void remove(const Key& key) { index_.erase(key); }
    void remove_all_of(storage::QueueUid queue);

private:
    struct Entry {
        Key key;
        storage::QueueUid queue;
        Milliseconds until;
        SentBefore sent;
    };
    struct Hash {
        std::size_t operator()(const Key& key) const noexcept { return key[0]; }
    };
    using Index = std::unordered_map<Key, const Entry*, Hash>;

    void expire();
    void arm();

    Timetable& timetable_;
    const Clock& clock_;
    const std::uint64_t bytes_max_;
    /// The oldest entry is first. A removed entry stays here until it expires.
    std::deque<Entry> entries_;
    Index index_;
    bool armed_ = false;
};

}  // namespace lvt::sqs
