// DuplicateFilter: the IDs by which a queue with x-message-deduplication recognises duplicates.
// It reads the queue's record, which every replica indexes as it writes, and holds only the changes
// that the record lacks. So a new leader builds nothing, however many IDs there are.
#pragma once

#include "broker/core/record/queue_record.h"

#include <optional>
#include <set>

namespace lvt::broker {

class DuplicateFilter {
public:
    /// `record` must outlive the filter, and on_recorded() must follow each of its changes.
    explicit DuplicateFilter(const DeduplicationRecord& record)
        : recorded_(record.filter_ids()),
          last_number_(record.last_cached()),
          cached_in_record_(recorded_.cached().size()) {}

    /// Returns nothing if the ID is unknown or has expired.
    std::optional<FilterId> find(const DeduplicationKey& key, std::uint64_t now_ms) const;
    void add(const FilterId& id);
    /// Drops the changes that the record has now.
    void on_recorded(const QueueLogEntry& entry);

    /// Returns the ID of the message, if it has one that lasts while it is in the queue.
    std::optional<FilterId> id_of(storage::Seq seq) const;
    /// Forgets the IDs of messages that have left the queue.
    void release(storage::SeqRun run);

    std::size_t size() const {
        return unrecorded_.size() + recorded_.size() - evicted_in_record_ - released_.size();
    }
    std::size_t cached() const {
        return unrecorded_.cached().size() + recorded_.cached().size() - evicted_in_record_;
    }
    std::uint64_t next_number() const { return last_number_ + 1; }
    /// Returns null if no ID is cached.
    const FilterId* oldest() const;
    /// Forgets the oldest cached ID, and returns its number. Requires that there is one.
    std::uint64_t evict();

private:
    void on_recorded(const storage::CountsEntry& entry);

    const FilterIds& recorded_;
    /// These IDs are not committed yet, or never will be.
    FilterIds unrecorded_;
    /// The record still has the IDs of these messages, which have left the queue.
    std::set<storage::Seq> released_;
    std::uint64_t last_number_;
    /// The cached IDs up to this number are forgotten.
    std::uint64_t evicted_ = 0;
    /// The record has this many cached IDs, and that many of them are forgotten.
    std::size_t cached_in_record_;
    std::size_t evicted_in_record_ = 0;
};

}  // namespace lvt::broker
