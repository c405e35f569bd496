// What the broker's parts may use of this machine's memory and of its volume.
#pragma once

#include "broker/config/config.h"
#include "broker/config/host/machine.h"
#include "storage/store_options.h"

namespace lvt::broker {

struct Budgets {
    /// `dir` is the data directory.
    storage::StoreOptions store;
    /// This is the limit of the BodyCredit.
    std::uint64_t body_bytes_max = 0;
    /// Of all that clients of HTTP cause: bodies, what is parsed of them, answers. Bytes.
    std::uint64_t http_bytes_max = 0;
    /// Publishers leave this much unreserved, so that dead letters, moves and workers can go on.
    std::uint64_t disk_reserve_bytes = 0;
    // Of CoreOptions. Bytes.

    /// This is the size of the data directory's volume, or 0 without one.
    std::uint64_t disk_bytes = 0;
    /// Ready messages in memory before they are paged out.
    std::uint64_t resident_bytes_max = 0;
    /// What clients may have in hand; 0 = no limit.
    std::uint64_t unacked_bytes_max = 0;
    /// Large messages are read from disk while all in memory take less; 0 = no limit.
    std::uint64_t message_bytes_max = 0;
    /// See pinned_bytes_max().
    std::uint64_t pinned_bytes_max = 0;
    /// Handed to the store and not yet durable.
    std::uint64_t unsynced_bytes_max = 0;
    /// Of each shard's log.
    std::uint64_t shard_log_bytes_max = 0;
};

/// From the configuration and the volume's size (0 where there is no volume: in memory).
[[nodiscard]] Budgets budgets_of(const Config& config, std::uint64_t volume_bytes);

/// Returns the budget for what cannot be paged out: definitions, clients and transactions. It
/// leaves room below the watermark for the store's caches, which consuming does not free. Returns
/// nothing for a watermark so low that it can only be meant to block publishers.
[[nodiscard]] std::optional<std::uint64_t> pinned_bytes_max(
    std::uint64_t watermark_bytes, const storage::StoreOptions& store);

/// Returns the volume of the data directory, within the setting store.volume_size.
[[nodiscard]] Result<Volume> data_volume_of(const Config& config);

/// Measures the volume of the data directory.
[[nodiscard]] Result<Budgets> measure_budgets(const Config& config);

}  // namespace lvt::broker
