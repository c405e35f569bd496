// DeduplicationRecord: the committed deduplication IDs of a queue.
//
// They are stored as entries of counts whose seq has its three highest bits set. Version 0.2.0
// takes these for leases of messages that do not exist, and ignores them.
//
//   next two bits   lowest 59 bits of the seq   value
//   0               first word of the key       second word; kind 1 or 3 follows at once
//   1               time of the send in ms      sequence number
//   2               0                           IDs up to this sequence number are forgotten
//   2               1                           cached FilterIds up to this number are evicted
//   3               FilterId::until_ms          FilterId::number
#pragma once

#include "broker/core/message/deduplication_id.h"
#include "broker/core/record/filter_ids.h"
#include "storage/durable_store.h"

#include <array>
#include <optional>
#include <span>
#include <vector>

namespace lvt::broker {

class DeduplicationRecord {
public:
    using Counts = storage::QueueState::Counts;

    static bool is_part(storage::Seq seq) { return seq >= kTag; }
    static std::array<Counts, 2> parts_of(const DeduplicationId& id);
    static Counts forget_through(std::uint64_t sequence_number);
    static std::array<Counts, 2> parts_of(const FilterId& id);
    static Counts evict_through(std::uint64_t number);
    /// Returns the FilterId that the part completes, without its key.
    static std::optional<FilterId> filter_id_of(const Counts& part);
    /// Returns the seq of the message with which the part's ID ends, if it has such an ID.
    static std::optional<storage::Seq> message_of(const Counts& part);

    /// Requires is_part(). Applying earlier parts again changes nothing.
    void apply(const Counts& part);
    /// Removes the IDs that end with these messages.
    void release(storage::SeqRun run) { filter_ids_.release(run); }
    /// Appends the parts from which apply() rebuilds this record.
    void append_to(std::vector<Counts>& out) const;

    /// The sequence numbers ascend. Some IDs may have expired.
    std::span<const DeduplicationId> ids() const { return std::span(ids_).subspan(first_); }
    std::uint64_t last_sequence_number() const {
        return ids().empty() ? forgotten_ : ids_.back().sequence_number;
    }
    const FilterIds& filter_ids() const { return filter_ids_; }
    std::uint64_t last_cached() const {
        return filter_ids_.cached().empty() ? evicted_ : filter_ids_.cached().rbegin()->first;
    }

private:
    static constexpr storage::Seq kTag = storage::Seq{7} << 61;

    void add(const DeduplicationId& id);
    void forget(std::uint64_t through);

    /// The IDs before `first_` are forgotten.
    std::vector<DeduplicationId> ids_;
    std::size_t first_ = 0;
    std::uint64_t forgotten_ = 0;
    FilterIds filter_ids_;
    std::uint64_t evicted_ = 0;
    /// This key waits for the second part of its ID.
    DeduplicationKey key_{};
};

}  // namespace lvt::broker
