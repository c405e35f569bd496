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
#include "storage/durable_store.h"
#include "storage/types.h"

#include <array>
#include <map>
#include <optional>
#include <span>
#include <unordered_map>
#include <vector>

namespace lvt::broker {

/// FilterIds: a set of the IDs of a queue with x-message-deduplication, by number and by key.
class FilterIds {
public:
    /// The key is FilterId::number.
    using ByNumber = std::map<std::uint64_t, FilterId>;

    /// Returns the ID that was added last with this key, unless that one has been removed.
    std::optional<FilterId> find(const DeduplicationKey& key) const;
    /// Replaces an ID of the same kind and number. One with the same key stays until its turn.
    void add(const FilterId& id);
    /// Returns false if the set does not have exactly this ID.
    bool erase(const FilterId& id);
    /// Removes the IDs that end with these messages.
    void release(storage::SeqRun run);
    /// Removes the cached IDs up to this number.
    void evict_through(std::uint64_t number);

    const ByNumber& of_messages() const { return of_messages_; }
    const ByNumber& cached() const { return cached_; }
    std::size_t size() const { return of_messages_.size() + cached_.size(); }

private:
    struct Hash {
        std::size_t operator()(const DeduplicationKey& key) const noexcept { return key[1]; }
    };
    struct Indexed {
        std::uint64_t number = 0;
        std::uint64_t until_ms = 0;
    };

    ByNumber::iterator erase(ByNumber& ids, ByNumber::iterator at);

    ByNumber of_messages_;
    ByNumber cached_;
    std::unordered_map<DeduplicationKey, Indexed, Hash> index_;
};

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
