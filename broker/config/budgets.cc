#include "broker/config/budgets.h"

#include "broker/config/host/descriptor_shares.h"
#include "storage/posix_fs.h"

#include <algorithm>

namespace lvt::broker {

Budgets budgets_of(const Config& config, std::uint64_t volume_bytes) {
    constexpr std::uint64_t kMegabyte = 1024 * 1024;
    Budgets budgets;
    budgets.store = storage::budgets_for(volume_bytes, config.memory_total_bytes);
    budgets.store.dir = config.data_dir.string();
    budgets.store.volume_bytes = config.storage.volume_bytes;
    budgets.store.marks_end = true;
    budgets.store.verify_interval = config.storage.verify_interval;
    if (config.storage.journal_bytes != 0) {
        budgets.store.journal_bytes_max = config.storage.journal_bytes;
        budgets.store.segment_bytes =
            std::clamp(config.storage.journal_bytes / 8, kMegabyte, storage::kSegmentBytesMax);
    }
    if (config.storage.memtable_bytes != 0)
        budgets.store.memtable_bytes = config.storage.memtable_bytes;
    if (config.storage.cache_bytes != 0) budgets.store.cache_bytes = config.storage.cache_bytes;
    if (config.storage.ballast_bytes != 0)
        budgets.store.ballast_bytes = config.storage.ballast_bytes;
    // Without an alarm nobody has said how much there is.
    const std::uint64_t memory =
        config.memory_limit_bytes > 0 ? config.memory_limit_bytes : 1024 * kMegabyte;
    budgets.resident_bytes_max = std::clamp(memory / 8, 4 * kMegabyte, 32 * kMegabyte);
    budgets.unsynced_bytes_max = std::clamp(memory / 16, kMegabyte, 16 * kMegabyte);
    // A replica reserves disk space for its logs too.
    budgets.shard_log_bytes_max = std::min(
        std::clamp(memory / 32, kMegabyte, 16 * kMegabyte),
        volume_bytes > 0 ? volume_bytes / 128 : UINT64_MAX);
    budgets.unacked_bytes_max = static_cast<std::uint64_t>(
        static_cast<double>(config.memory_limit_bytes) * config.unacked_memory_ratio);
    if (config.memory_limit_bytes > 0) {
        budgets.pinned_bytes_max = pinned_bytes_max(config.memory_limit_bytes, budgets.store)
                                       .value_or(config.memory_total_bytes / 4);
    }
    budgets.body_bytes_max = std::max(memory / 4, 4 * kMegabyte);
    // A low watermark is meant to block publishers, and must not stop consumers.
    budgets.message_bytes_max = std::max(memory / 4 * 3, config.memory_total_bytes / 10 * 3);
    // Publishers are blocked at the limit; HTTP must fit in what is left then.
    const std::uint64_t total = std::max(
        config.memory_limit_bytes,
        config.memory_total_bytes > 0 ? config.memory_total_bytes : 2 * memory);
    const std::uint64_t limit =
        config.memory_limit_bytes > 0 ? config.memory_limit_bytes : total / 2;
    budgets.http_bytes_max =
        std::max({std::min(limit, total - limit) / 2, total / 16, 16 * kMegabyte});
    budgets.disk_bytes = volume_bytes;
    budgets.disk_reserve_bytes = std::min(volume_bytes / 32, 256 * kMegabyte);
    return budgets;
}

std::optional<std::uint64_t> pinned_bytes_max(
    std::uint64_t watermark_bytes, const storage::StoreOptions& store) {
    constexpr std::uint64_t kWatermarkMin = std::uint64_t{16} << 20;
    constexpr std::uint64_t kIdleProcessBytes = std::uint64_t{8} << 20;
    if (watermark_bytes < kWatermarkMin) return std::nullopt;
    const std::uint64_t others =
        kIdleProcessBytes + (store.dir.empty() ? 0 : store.memtable_bytes + store.cache_bytes);
    return watermark_bytes - std::clamp(others, watermark_bytes / 4, watermark_bytes / 2);
}

Result<Volume> data_volume_of(const Config& config) {
    Result<Volume> volume = volume_of(config.data_dir);
    const std::uint64_t limit = config.storage.volume_bytes;
    if (volume.has_error() || limit == 0) return volume;
    const Result<std::uint64_t> free = storage::PosixFs().free_bytes_within(config.data_dir, limit);
    return Volume{volume->total_bytes == 0 ? limit : std::min(limit, volume->total_bytes), *free};
}

Result<Budgets> measure_budgets(const Config& config) {
    if (config.data_dir.empty()) return budgets_of(config, 0);
    LVT_TRY_ASSIGN(Volume volume, data_volume_of(config));
    Budgets budgets = budgets_of(config, volume.total_bytes);
    budgets.store.open_tables_max = descriptor_shares(open_files_max()).tables_max;
    return budgets;
}

}  // namespace lvt::broker
