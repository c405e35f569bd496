#include "broker/node/store_salvage.h"

#include "broker/config/host/data_dir.h"
#include "broker/node/durable_storage.h"
#include "cluster/raft/log_record.h"
#include "storage/journal/segment_log.h"
#include "storage/posix_fs.h"
#include "storage/store/store_copy.h"

#include <algorithm>
#include <atomic>
#include <exception>

namespace lvt::broker {
namespace {

constexpr std::uint64_t kSideStoreMemoryBytes = 8U << 20U;
constexpr int kSideStoreTablesMax = 32;

/// Returns the commit with which a node notes that its metadata log is empty, and not lost.
Bytes empty_metadata_log() {
    cluster::LogRecordWriter log;
    log.reset();
    storage::RecordWriter record;
    record.group(cluster::kMetadataGroup.value(), log.take().join());
    return record.take();
}

/// DurableStore::close() waits for the appended commits, so only a failure needs an event.
storage::StoreEvents salvage_events(std::atomic<bool>& failed, LogSink& log) {
    storage::StoreEvents events;
    events.on_durable = [](storage::Lsn) {};
    events.on_want_snapshot = [](storage::Lsn) {};
    events.on_retired = [](storage::Lsn) {};
    events.on_fatal = [&failed, &log](const Error& error) {
        log.log(LogLevel::critical, "salvage: {}", error.message);
        failed = true;
    };
    return events;
}

/// A store that has recovered, and the commits that its logs yield.
struct ReadLogs {
    std::shared_ptr<storage::DurableStore> store;
    Salvaged salvaged;
    std::vector<Bytes> commits;

    /// Returns the last commit after `commits` are appended.
    storage::Lsn last() const { return storage::Lsn{salvaged.found.value() + commits.size()}; }
    Result<void> append(LogSink& log) {
        return append_and_close(*store, salvaged.found, std::move(commits), log);
    }
};

Result<ReadLogs> read_logs(const storage::StoreOptions& options, const LogCut& cut, LogSink& log) {
    LogSalvage salvage(cut);
    auto store = make_durable_store(options, log);
    LVT_TRY_ASSIGN(const storage::Lsn found, store->recover(salvage));
    LVT_TRY_ASSIGN(std::vector<Bytes> commits, salvage.take_commits());
    std::set<cluster::NodeId> short_logs = salvage.short_logs();
    for (const cluster::NodeId shard : short_logs)
        log.log(
            LogLevel::warning,
            "the log of shard {:016x} in {} is incomplete, so its latest messages are left out",
            shard.value(),
            options.dir.string());
    if (!salvage.outdated_logs().empty())
        log.log(
            LogLevel::warning,
            "an earlier version has opened the backup in {} without its logs, so it may lack "
            "messages that moved while it was made",
            options.dir.string());
    return ReadLogs{std::move(store), {found, std::move(short_logs)}, std::move(commits)};
}

}  // namespace

Result<void> append_and_close(
    storage::DurableStore& store, storage::Lsn last, std::vector<Bytes> commits, LogSink& log) {
    std::atomic<bool> failed{false};
    LVT_TRY(store.start(salvage_events(failed, log)));
    std::uint64_t lsn = last.value();
    for (Bytes& commit : commits) store.append(storage::Lsn{++lsn}, std::move(commit));
    LVT_TRY(store.close());
    if (failed) return Error{ErrorKind::io, "the journal cannot be written"};
    return {};
}

storage::StoreOptions side_store_options(std::filesystem::path directory) {
    storage::StoreOptions options;
    options.dir = std::move(directory);
    options.ballast_bytes = 0;
    options.segment_bytes = options.memtable_bytes = options.cache_bytes = kSideStoreMemoryBytes;
    options.open_tables_max = kSideStoreTablesMax;
    return options;
}

LogCut default_cut(const std::filesystem::path& directory) {
    return {.settles_up_to = belongs_to_cluster(directory) ? kAllCommits : storage::Lsn{}};
}

Result<Salvaged> salvage_store(
    const storage::StoreOptions& options, const LogCut& cut, LogSink& log) {
    try {
        LVT_TRY_ASSIGN(ReadLogs logs, read_logs(options, cut, log));
        const storage::Lsn last = logs.last();
        logs.commits.push_back(empty_metadata_log());
        LVT_TRY(logs.append(log));
        storage::PosixFs files;
        LVT_TRY(storage::StoreCopy::mark_salvaged(files, options.dir, last));
        return std::move(logs.salvaged);
    } catch (const std::exception& failure) {
        return Error{ErrorKind::io, failure.what()};
    }
}

Result<void> pad_short_copy(const storage::StoreOptions& options, LogSink& log) {
    if (options.dir.empty()) return {};
    storage::PosixFs files;
    const auto mark = storage::StoreCopy::copied_up_to(files, options.dir);
    const auto names = files.list(options.dir / "journal");
    if (mark.has_error() || names.has_error() || mark->value_or(kAllCommits) == kAllCommits)
        return {};
    const storage::Lsn copied = mark->value_or(storage::Lsn{});
    for (const std::string& name : *names) {
        if (!storage::permits_loss(name, copied, copied)) continue;
        LVT_TRY_ASSIGN(ReadLogs logs, read_logs(options, default_cut(options.dir), log));
        const storage::Lsn first{logs.salvaged.found.value() + 1};
        if (first > copied || !storage::permits_loss(name, first, copied)) continue;
        logs.commits.assign(copied.value() - first.value() + 1, empty_metadata_log());
        LVT_TRY(logs.append(log));
        (void)files.remove(options.dir / "journal" / name);
    }
    return {};
}

Result<void> salvage_copy_if_due(const storage::StoreOptions& options, LogSink& log) {
    if (options.dir.empty()) return {};
    storage::PosixFs files;
    LVT_TRY_ASSIGN(const auto mark, storage::StoreCopy::copied_up_to(files, options.dir));
    const storage::Lsn copied = mark.value_or(storage::Lsn{});
    // A member needs its logs, unless its data has been set aside.
    if (belongs_to_cluster(options.dir) && copied != kAllCommits) return {};
    LVT_TRY_ASSIGN(const bool is_due, storage::StoreCopy::awaits_salvage(files, options.dir));
    if (!is_due) return {};
    LVT_TRY_ASSIGN(ReadLogs logs, read_logs(options, default_cut(options.dir), log));
    if (logs.commits.empty()) {
        // The mark only saves the next start this work, and a start needs no free space.
        (void)storage::StoreCopy::mark_salvaged(files, options.dir, copied);
        return {};
    }
    const storage::Lsn last = std::max(copied, logs.last());
    LVT_TRY(logs.append(log));
    return storage::StoreCopy::mark_salvaged(files, options.dir, last);
}

}  // namespace lvt::broker
