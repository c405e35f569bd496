// DuplicateFilter: the IDs by which a queue with x-message-deduplication recognises duplicates. It
// indexes the IDs of the queue's record, and has those that are not committed or never will be.
#pragma once

#include "broker/core/message/deduplication_id.h"
#include "broker/core/queue/memory_share.h"
#include "storage/types.h"

#include <map>
#include <optional>
#include <unordered_map>

namespace lvt::broker {

class DuplicateFilter {
public:
    using Key = DeduplicationKey;

    /// One ID takes this much memory here, in the queue's record and in a snapshot of that.
    static constexpr std::uint64_t kBytesPerId = 256;

    /// `gauge` counts the memory of the IDs, and must outlive the filter. Cached IDs are numbered
    /// above `last_number`.
    DuplicateFilter(std::uint64_t& gauge, std::uint64_t last_number)
        : gauge_(gauge), last_number_(last_number) {}

    bool contains(const Key& key, std::uint64_t now_ms) const;
    /// Replaces an earlier ID with the same key.
    void add(const FilterId& id);

    /// Returns the ID of the message, if it has one that lasts while it is in the queue.
    std::optional<FilterId> id_of(storage::Seq seq) const;
    /// Forgets the IDs of messages that have left the queue.
    void release(storage::SeqRun run);

    std::uint64_t next_number() const { return last_number_ + 1; }
    std::size_t cached() const { return cached_.size(); }
    /// Returns null if no ID is cached.
    const FilterId* oldest() const { return cached_.empty() ? nullptr : &cached_.begin()->second; }
    /// Forgets the oldest cached ID, and returns its number. Requires that there is one.
    std::uint64_t evict();

private:
    using Ids = std::map<std::uint64_t, FilterId>;
    struct Hash {
        std::size_t operator()(const Key& key) const noexcept { return key[1]; }
    };

    Ids::iterator erase(Ids& ids, Ids::iterator at);

    std::uint64_t& gauge_;
    MemoryShare memory_;
    std::uint64_t last_number_;
    /// Both are ordered by FilterId::number. A replaced ID stays until its turn comes.
    Ids of_messages_;
    Ids cached_;
    std::unordered_map<Key, const FilterId*, Hash> index_;
};

}  // namespace lvt::broker
