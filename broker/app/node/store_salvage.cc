#include "broker/app/node/store_salvage.h"

#include "broker/app/node/durable_storage.h"
#include "broker/core/replication/log_salvage.h"
#include "cluster/raft/log_record.h"
#include "storage/durable_file.h"
#include "storage/posix_fs.h"

#include <fmt/format.h>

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

/// Appends the ends of the shard logs and an empty metadata log to the journal. Returns the last
/// commit before that empty log.
Result<storage::Lsn> salvage_logs(
    const storage::StoreOptions& options, const StoreOrigin& origin, LogSink& log) {
    LogSalvage salvage(origin.node, origin.copied, log);
    const auto store = make_durable_store(options, log);
    const Result<storage::Lsn> found = store->recover(salvage.visitor());
    if (found.has_error()) return found.error();
    if (*found < origin.copied && origin.copied != kAllCommits)
        return Error{
            ErrorKind::corrupt,
            fmt::format(
                "the journal ends with commit {}, but had {}",
                found->value(),
                origin.copied.value())};
    Result<std::vector<Bytes>> commits = salvage.take_commits();
    if (commits.has_error()) return commits.error();
    const std::uint64_t last = found->value() + commits->size();
    commits->push_back(empty_metadata_log());
    LVT_TRY(append_and_close(*store, *found, std::move(*commits), log));
    return storage::Lsn{last};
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

Result<void> salvage_store(
    const storage::StoreOptions& options, const StoreOrigin& origin, LogSink& log) {
    try {
        const Result<storage::Lsn> last = salvage_logs(options, origin, log);
        if (last.has_error()) return last.error();
        storage::PosixFs files;
        return storage::store_file(
            files, options.dir / "copied", fmt::format("{}\n", last->value()));
    } catch (const std::exception& failure) {
        return Error{ErrorKind::io, failure.what()};
    }
}

}  // namespace lvt::broker
