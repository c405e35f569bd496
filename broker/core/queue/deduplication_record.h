// DeduplicationRecord: the committed deduplication IDs of a FIFO queue of SQS.
//
// They are stored as entries of counts whose seq has its three highest bits set. Version 0.2.0
// takes these for leases of messages that do not exist, and ignores them.
//
//   next two bits   lowest 59 bits of the seq   value
//   0               first word of the key       second word; an entry of kind 1 follows at once
//   1               time of the send in ms      sequence number
//   2               0                           IDs up to this sequence number are forgotten
#pragma once

#include "broker/core/message/deduplication_id.h"
#include "storage/durable_store.h"

#include <array>
#include <span>
#include <vector>

namespace lvt::broker {

class DeduplicationRecord {
public:
    using Counts = storage::QueueState::Counts;

    static bool is_part(storage::Seq seq) { return seq >= kTag; }
    static std::array<Counts, 2> parts_of(const DeduplicationId& id);
    static Counts forget_through(std::uint64_t sequence_number);

    /// Requires is_part(). Applying earlier parts again changes nothing.
    void apply(const Counts& part);
    /// Appends the parts from which apply() rebuilds this record.
    void append_to(std::vector<Counts>& out) const;

    /// The sequence numbers ascend. Some IDs may have expired.
    std::span<const DeduplicationId> ids() const { return std::span(ids_).subspan(first_); }
    std::uint64_t last_sequence_number() const {
        return ids().empty() ? forgotten_ : ids_.back().sequence_number;
    }

private:
    static constexpr storage::Seq kTag = storage::Seq{7} << 61;

    void add(const DeduplicationId& id);
    void forget(std::uint64_t through);

    /// The IDs before `first_` are forgotten.
    std::vector<DeduplicationId> ids_;
    std::size_t first_ = 0;
    std::uint64_t forgotten_ = 0;
    /// This key waits for the second part of its ID.
    std::array<std::uint64_t, 2> key_{};
};

}  // namespace lvt::broker
