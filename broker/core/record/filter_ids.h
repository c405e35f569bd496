// FilterIds: a set of the IDs of a queue with x-message-deduplication, by number and by key.
#pragma once

#include "broker/core/message/deduplication_id.h"
#include "storage/types.h"

#include <map>
#include <optional>
#include <unordered_map>

namespace lvt::broker {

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

}  // namespace lvt::broker
