// IdAccounts: the memory of the deduplication IDs of all queues on this node, led or replicated,
// and the order of their caches by size.
#pragma once

#include "storage/types.h"

#include <cstdint>
#include <optional>
#include <set>
#include <utility>

namespace lvt::broker {

struct IdCounts {
    std::uint64_t all = 0;
    std::uint64_t cached = 0;
    /// This node leads the queue, so it can evict its IDs.
    bool is_led = false;

    bool operator==(const IdCounts&) const = default;
};

class IdAccounts {
public:
    /// One ID takes this much memory in the queue's record and in a snapshot of that.
    static constexpr std::uint64_t kBytesPerId = 256;

    /// `gauge` counts the memory of all IDs, and must outlive this object.
    explicit IdAccounts(std::uint64_t& gauge) : gauge_(gauge) {}

    /// Returns the memory of the IDs that this node can evict.
    std::uint64_t led_cache_bytes() const { return cached_ * kBytesPerId; }
    /// Returns the memory of the IDs whose queues other nodes lead.
    std::uint64_t replica_bytes() const { return of_replicas_ * kBytesPerId; }
    /// Returns the queue with the largest cache of those that this node leads.
    std::optional<storage::QueueUid> largest_led_cache() const;
    /// Returns true if this node leads the largest cache, or one within an eighth of it. Without
    /// that margin, the leaders of equal caches would take turns, and evict one ID per commit.
    bool leads_largest_cache() const;

private:
    friend class IdAccount;
    using Caches = std::set<std::pair<std::uint64_t, storage::QueueUid>>;

    void change(storage::QueueUid queue, const IdCounts& before, const IdCounts& after);

    std::uint64_t& gauge_;
    std::uint64_t cached_ = 0;
    std::uint64_t of_replicas_ = 0;
    Caches led_;
    Caches replicated_;
};

/// Counts the IDs of one queue, and subtracts them on destruction.
class IdAccount {
public:
    IdAccount() = default;
    ~IdAccount() { set({}); }
    IdAccount(const IdAccount&) = delete;
    IdAccount& operator=(const IdAccount&) = delete;

    /// Every call must pass the same arguments. `accounts` must outlive this object.
    void open(IdAccounts& accounts, storage::QueueUid queue) {
        accounts_ = &accounts;
        queue_ = queue;
    }
    /// Does nothing before open().
    void set(const IdCounts& counts) {
        if (accounts_ && counts != counts_)
            accounts_->change(queue_, std::exchange(counts_, counts), counts);
    }

private:
    IdAccounts* accounts_ = nullptr;
    storage::QueueUid queue_;
    IdCounts counts_;
};

}  // namespace lvt::broker
