#include "storage/rocksdb/chunk_db.h"

#include "storage/named_thread.h"
#include "storage/rocksdb/compression_choice.h"
#include "storage/rocksdb/disk_files.h"
#include "storage/rocksdb/lane_spans.h"
#include "storage/rocksdb/live_filter.h"
#include "storage/rocksdb/patient_files.h"
#include "storage/rocksdb/process_exit.h"
#include "storage/rocksdb/table_repair.h"
#include "storage/rocksdb/table_sweeper.h"

#include <rocksdb/cache.h>
#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/listener.h>
#include <rocksdb/table.h>
#include <rocksdb/version.h>
#include <rocksdb/write_buffer_manager.h>
#if ROCKSDB_MAJOR >= 8
#include <rocksdb/advanced_cache.h>
#endif

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdarg>
#include <cstdio>
#include <mutex>
#include <unordered_map>
#include <utility>

namespace lvt::storage {

namespace {

constexpr std::size_t kSpaces = 4;
constexpr std::array<const char*, kSpaces> kSpaceNames{"default", "state", "msgs", "bodies"};
/// A scan of a lane takes this many tables that begin behind its start.
constexpr std::size_t kTablesAhead = 6;

using TableFilter = std::function<bool(const rocksdb::TableProperties&)>;

/// RocksDB takes no null for an empty one.
rocksdb::Slice slice(ByteView view) {
    return view.empty() ? rocksdb::Slice("", 0) : rocksdb::Slice(view.data(), view.size());
}
ByteView view(const rocksdb::Slice& slice) { return {slice.data(), slice.size()}; }

bool is_missing_table(const rocksdb::Status& status) {
    if (!status.IsPathNotFound()) return false;
    const std::string text = status.ToString();
    // RocksDB tries LevelDB's extension last, and may report that name.
    for (const char* const part : {".sst", ".ldb", "MANIFEST-"})
        if (text.find(part) != std::string::npos) return true;
    return false;
}

/// From version 10.2 on, an OPTIONS file that finds no space fails the start with another status.
bool lacks_space(const rocksdb::Status& status) {
    const std::string text = status.ToString();
    return status.IsNoSpace() || (text.find("Unable to persist options") != std::string::npos &&
                                  text.find("No space left") != std::string::npos);
}

Error to_error(const rocksdb::Status& status, const Path& dir) {
    ErrorKind kind = ErrorKind::io;
    if (lacks_space(status)) kind = ErrorKind::no_space;
    if (status.IsCorruption() || is_missing_table(status)) kind = ErrorKind::corrupt;
    return Error{kind, "the store in " + dir.string() + " fails: " + status.ToString()};
}

/// RocksDB's own log lines, where they are at least warnings.
class SinkLogger final : public rocksdb::Logger {
public:
    explicit SinkLogger(LogSink* sink) : Logger(rocksdb::InfoLogLevel::WARN_LEVEL), sink_(sink) {}

    using rocksdb::Logger::Logv;
    void Logv(const char* format, va_list arguments) override {
        if (sink_ == nullptr) return;
        char line[512];
        std::vsnprintf(line, sizeof line, format, arguments);
        // That the retirer waits for a flush is how its memory is bounded (family_options).
        if (ByteView(line).find("Stopping writes") != ByteView::npos) return;
        // Versions 8 and later say this of each table that 7.8 wrote, and read it all the same.
        if (ByteView(line).find("Tail prefetch size") != ByteView::npos) return;
        sink_->log(LogLevel::warning, "rocksdb: {}", line);
    }

private:
    LogSink* sink_;
};

/// RocksDB 7.8 must not remember that a disk was full. While it does, a flush beside that may be neither installed nor taken back, and all that
/// follow wait for it. After it has recovered, a flush answers before it is durable.
class Listener final : public rocksdb::EventListener {
public:
    Listener(std::function<void(Error)> on_error, Path dir, std::shared_ptr<PatientFiles> files)
        : on_error_(std::move(on_error)), dir_(std::move(dir)), files_(std::move(files)) {}

    void OnBackgroundError(
        rocksdb::BackgroundErrorReason reason, rocksdb::Status* status) override {
        if (status->IsShutdownInProgress() || status->IsAborted()) return;
        Error error = to_error(*status, dir_);
        // A compaction that finds no space or a damaged table has changed nothing.
        if (reason == rocksdb::BackgroundErrorReason::kCompaction && error.kind != ErrorKind::io)
            *status = rocksdb::Status::OK();
        else
            error.kind = ErrorKind::io;
        if (on_error_) on_error_(std::move(error));
    }
    /// This is the only way into ErrorHandler::RecoverFromNoSpace, which can deadlock.
    void OnErrorRecoveryBegin(
        rocksdb::BackgroundErrorReason, rocksdb::Status, bool* auto_recovery) override {
        *auto_recovery = false;
    }
    void OnTableFileCreationStarted(const rocksdb::TableFileCreationBriefInfo& table) override {
        if (table.reason == rocksdb::TableFileCreationReason::kCompaction)
            files_->add_compacted(table.file_path);
    }

private:
    std::function<void(Error)> on_error_;
    Path dir_;
    std::shared_ptr<PatientFiles> files_;
};

class CursorOfRocks final : public ChunkDb::Cursor {
public:
    CursorOfRocks(
        rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family, Bytes lower, Bytes upper, Path dir,
        TableFilter filter = nullptr)
        : lower_(std::move(lower)), upper_(std::move(upper)), dir_(std::move(dir)) {
        rocksdb::ReadOptions options;
        options.fill_cache = false;
        options.table_filter = std::move(filter);
        // The store deletes no ranges, so no table needs to be asked for them.
        options.ignore_range_deletions = true;
        lower_slice_ = slice(lower_);
        upper_slice_ = slice(upper_);
        options.iterate_lower_bound = &lower_slice_;
        if (!upper_.empty()) options.iterate_upper_bound = &upper_slice_;
        iterator_.reset(db.NewIterator(options, family));
    }

    void seek(ByteView key) override { iterator_->Seek(slice(key)); }
    void seek_back(ByteView key) override { iterator_->SeekForPrev(slice(key)); }
    void next() override { iterator_->Next(); }
    bool valid() const override { return iterator_->Valid(); }
    ByteView key() const override { return view(iterator_->key()); }
    ByteView value() const override { return view(iterator_->value()); }
    Result<void> status() const override {
        if (iterator_->status().ok()) return {};
        return to_error(iterator_->status(), dir_);
    }

private:
    Bytes lower_;
    Bytes upper_;
    Path dir_;
    rocksdb::Slice lower_slice_;
    rocksdb::Slice upper_slice_;
    std::unique_ptr<rocksdb::Iterator> iterator_;
};

rocksdb::WriteOptions without_log() {
    rocksdb::WriteOptions options;
    options.disableWAL = true;
    return options;
}

class ChunkDbOfRocks final : public ChunkDb {
public:
    explicit ChunkDbOfRocks(Options options)
        : options_(std::move(options)), compacts_itself_(options_.compacts_itself) {}

    ~ChunkDbOfRocks() override {
        for (rocksdb::ColumnFamilyHandle* family : families_) delete family;
    }

    Result<void> open() {
        std::vector<rocksdb::ColumnFamilyDescriptor> families;
        for (std::size_t space = 0; space < kSpaces; ++space)
            families.emplace_back(kSpaceNames[space], family_options(static_cast<Space>(space)));
        // RocksDB starts its threads here.
        const BlockedSignals inherited;
        const auto open_into = [&](auto* db) {
            return rocksdb::DB::Open(
                database_options(), options_.dir.string(), families, &families_, db);
        };
#if ROCKSDB_MAJOR < 10
        rocksdb::DB* opened = nullptr;
        const rocksdb::Status status = open_into(&opened);
        db_.reset(opened);
#else
        const rocksdb::Status status = open_into(&db_);
#endif
        files_->set_opened();
        if (status.IsNoSpace()) delete_kept_files();
        if (!db_) return answer(status);
        remove_repair_copies(options_.dir);
        memtables_ = db_->GetDBOptions().write_buffer_manager;
        const auto& free = options_.free_bytes;
        sweepers_.emplace_back(*db_, family(Space::messages), *message_filter_, free);
        sweepers_.emplace_back(*db_, family(Space::bodies), *body_filter_, free);
        return answer(status);
    }

    void delete_kept_files() override { files_->delete_kept_files(); }
    std::uint64_t memory_bytes() const override {
        return (memtables_ ? memtables_->memory_usage() : 0) + cache_->GetUsage();
    }

    Result<void> write(const Batch& batch) override;
    Result<void> flush() override {
        {
            const std::lock_guard lock(write_mutex_);
            write_batch_.reset();
        }
        rocksdb::FlushOptions options;
        options.wait = true;
        return answer(db_->Flush(options, families_));
    }

    Result<std::optional<Bytes>> get(Space space, ByteView key) override {
        Bytes value;
        const rocksdb::Status status = db_->Get({}, family(space), slice(key), &value);
        if (status.IsNotFound()) return std::optional<Bytes>();
        if (!status.ok()) return to_error(status, options_.dir);
        return std::optional<Bytes>(std::move(value));
    }

    std::unique_ptr<Cursor> scan(Space space, Bytes lower, Bytes upper) override {
        return std::make_unique<CursorOfRocks>(
            *db_, family(space), std::move(lower), std::move(upper), options_.dir);
    }

    LaneScan scan_lane(QueueUid queue, LaneKey lane, Seq from) override;

    std::uint64_t version() override {
        std::uint64_t versions = 0;
        db_->GetAggregatedIntProperty(
            rocksdb::DB::Properties::kCurrentSuperVersionNumber, &versions);
        return versions + db_->GetLatestSequenceNumber();
    }

    void set_live(std::shared_ptr<const LiveIndex> live) override {
        message_filter_->set_live(live);
        body_filter_->set_live(std::move(live));
    }

    std::uint64_t bytes(Space space, ByteView lower, ByteView upper) override {
        // Nothing sorts behind eighteen of these: the longest keys are as long.
        const Bytes last(18, '\xff');
        const rocksdb::Range range(slice(lower), slice(upper.empty() ? ByteView(last) : upper));
        std::uint64_t size = 0;
        rocksdb::SizeApproximationOptions options;
        options.include_memtables = true;
        (void)db_->GetApproximateSizes(options, family(space), &range, 1, &size);
        return size;
    }

    Result<void> compact(Space space, ByteView lower, ByteView upper) override {
        const std::lock_guard no_repair(compaction_mutex_);
        rocksdb::CompactRangeOptions options;
        options.exclusive_manual_compaction = false;
        options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
        const rocksdb::Slice from = slice(lower);
        const rocksdb::Slice to = slice(upper);
        return answer(
            db_->CompactRange(options, family(space), &from, upper.empty() ? nullptr : &to));
    }

    void let_compact_itself(bool allowed) override {
        const std::lock_guard lock(mutex_);
        if (!repairing_) set_auto_compactions(allowed);
    }

    Result<bool> sweep(bool is_thorough) override;
    std::vector<Path> tables() override;
    Result<void> repair() override;
    Result<void> with_files(const std::function<Result<void>(const Files&)>& use) override;
    void stop_background() override {
        stopping_ = true;
        rocksdb::CancelAllBackgroundWork(db_.get(), false);
    }

private:
    /// Requires mutex_.
    void set_auto_compactions(bool allowed) {
        if (allowed == std::exchange(compacts_itself_, allowed)) return;
        for (const Space space : {Space::messages, Space::bodies}) {
            const std::unordered_map<std::string, std::string> change{
                {"disable_auto_compactions", allowed ? "false" : "true"}};
            // It has effect although its record of options may find no room.
            (void)db_->SetOptions(family(space), change);
        }
    }
    bool compacts_itself() {
        const std::lock_guard lock(mutex_);
        return compacts_itself_;
    }
    Result<void> repair_all();
    rocksdb::ColumnFamilyHandle* family(Space space) const {
        return families_[static_cast<std::size_t>(space)];
    }
    Result<void> answer(const rocksdb::Status& status) const {
        if (status.ok()) return {};
        return to_error(status, options_.dir);
    }

    rocksdb::DBOptions database_options();
    rocksdb::ColumnFamilyOptions family_options(Space space);

    Options options_;
    std::mutex mutex_;
    bool compacts_itself_;    // guarded by mutex_
    bool repairing_ = false;  // guarded by mutex_
    /// Keeps compact(), sweep() and repair() apart.
    std::mutex compaction_mutex_;
    /// Keeps write() apart from a repair that replaces tables.
    std::mutex write_mutex_;
    /// The writes up to a flush share its memory, because new pages cost more than the copy.
    std::optional<rocksdb::WriteBatch> write_batch_;  // guarded by write_mutex_
    std::atomic<bool> stopping_{false};
    std::shared_ptr<LiveFilterFactory> message_filter_ =
        std::make_shared<LiveFilterFactory>(LiveFilterFactory::Of::messages);
    std::shared_ptr<LiveFilterFactory> body_filter_ =
        std::make_shared<LiveFilterFactory>(LiveFilterFactory::Of::bodies);
    std::shared_ptr<CompressionChoice> compression_ = std::make_shared<CompressionChoice>();
    std::shared_ptr<rocksdb::Cache> cache_;
    std::shared_ptr<PatientFiles> files_;
    std::unique_ptr<rocksdb::Env> env_;
    std::shared_ptr<rocksdb::WriteBufferManager> memtables_;
    std::unique_ptr<rocksdb::DB> db_;
    std::vector<rocksdb::ColumnFamilyHandle*> families_;
    std::vector<TableSweeper> sweepers_;  // guarded by compaction_mutex_
};

// Chosen by measurement: large tables that are written once and read in order, and nothing that wakes up while idle.
rocksdb::DBOptions ChunkDbOfRocks::database_options() {
    rocksdb::DBOptions options;
    options.create_if_missing = true;
    options.paranoid_checks = !options_.tolerates_damage;
    options.create_missing_column_families = true;
    options.atomic_flush = true;
    options.max_background_jobs = 2;
    // RocksDB aborts the process if it cannot start one of these threads.
    options.max_file_opening_threads = 1;
    options.max_open_files = options_.open_tables_max == 0 ? -1 : options_.open_tables_max;
    // Each shard of the cache would round its part of that limit up.
    if (options_.open_tables_max > 0) options.table_cache_numshardbits = 0;
    options.bytes_per_sync = 1 << 20;
    // btrfs never frees the unused part of a preallocated table or manifest.
    options.allow_fallocate = false;
    options.max_manifest_file_size = options_.manifest_bytes_max;
    options.db_write_buffer_size = options_.memtable_bytes;
    options.allow_concurrent_memtable_write = false;
    options.avoid_flush_during_recovery = true;
    options.avoid_flush_during_shutdown = true;
    options.skip_stats_update_on_db_open = true;
#if ROCKSDB_MAJOR < 10
    options.skip_checking_sst_file_sizes_on_db_open = true;
    // Nothing reads that file, so a start on a full disk needs no space for it.
    options.fail_if_options_file_error = false;
#endif
    // No timers while idle, no log file.
    options.stats_dump_period_sec = 0;
    options.stats_persist_period_sec = 0;
    options.info_log = std::make_shared<SinkLogger>(options_.log);
    const auto log_damage = [log = options_.log](const Error& error) {
        if (log != nullptr) log->log(LogLevel::error, "{}", error.message);
    };
    files_ = std::make_shared<PatientFiles>(
        options_.file_system ? options_.file_system : disk_files({log_damage}),
        options_.dir,
        options_.wait_for_room);
    if (options_.keeps_files) files_->keep_files();
    options.listeners.push_back(
        std::make_shared<Listener>(options_.on_error, options_.dir, files_));
    // Whatever else fails ends the store.
    options.max_bgerror_resume_count = 0;
    env_ = rocksdb::NewCompositeEnv(files_);
    options.env = env_.get();
    return options;
}

rocksdb::ColumnFamilyOptions ChunkDbOfRocks::family_options(Space space) {
    if (cache_ == nullptr) cache_ = rocksdb::NewLRUCache(options_.cache_bytes);
    rocksdb::BlockBasedTableOptions table;
    // Every supported version of RocksDB reads this format. The default changes with the version.
    table.format_version = 5;
    table.checksum = rocksdb::kXXH3;
    table.block_size = 16 * 1024;
    // A large chunk begins a block. Behind another queue's small chunk, every seek would read it.
    table.block_size_deviation = 99;
    // With this index, a seek reads no block of a table that has only later keys to offer.
    table.index_type = rocksdb::BlockBasedTableOptions::kBinarySearchWithFirstKey;
    // A shortened key would lead a seek behind a queue's last chunk in a table into that chunk.
    table.index_shortening = rocksdb::BlockBasedTableOptions::IndexShorteningMode::kNoShortening;
    table.cache_index_and_filter_blocks = true;
    table.block_cache = cache_;
    rocksdb::ColumnFamilyOptions options;
    options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
    options.compression = rocksdb::kNoCompression;
    options.level_compaction_dynamic_level_bytes = true;
    options.write_buffer_size = 4 << 20;
    // Three together: a writer that is ahead of the flushes waits, so memory does not grow. With more than three it would be slowed down
    // to a rate instead.
    options.max_write_buffer_number = 3;
    // Smaller arena blocks where a memtable holds next to nothing.
    options.arena_block_size = 64 * 1024;
    if (space == Space::messages || space == Space::bodies) {
        options.disable_auto_compactions = !options_.compacts_itself;
        options.write_buffer_size = std::max<std::uint64_t>(options_.memtable_bytes / 3, 8 << 20);
        // Level 0 may hold a whole backlog, and the first compaction of it must not stop the journal.
        options.level0_slowdown_writes_trigger = options.level0_stop_writes_trigger = 1 << 20;
        options.max_bytes_for_level_base = 512 << 20;
        options.target_file_size_base = 64 << 20;
        options.arena_block_size = 1 << 20;
        // Age is no reason to rewrite a table. With a compaction filter, both default to 30 days.
        options.periodic_compaction_seconds = 0;
        options.ttl = 0;
        options.table_properties_collector_factories.push_back(make_table_sampler(
            space == Space::messages ? LiveFilterFactory::Of::messages
                                     : LiveFilterFactory::Of::bodies));
    }
    if (space == Space::messages) {
        CompressionChoice::configure(options, compression_);
        options.compaction_filter_factory = message_filter_;
        options.table_properties_collector_factories.push_back(make_span_collector());
    }
    if (space == Space::bodies) options.compaction_filter_factory = body_filter_;
    return options;
}

ChunkDb::LaneScan ChunkDbOfRocks::scan_lane(QueueUid queue, LaneKey lane, Seq from) {
    const Bytes lower = chunk_key(queue, lane, 0);
    const auto open = [&](std::optional<Seq> end, TableFilter filter) {
        Bytes upper = end ? chunk_key(queue, lane, *end) : lane_end_key(queue, lane);
        return std::make_unique<CursorOfRocks>(
            *db_,
            family(Space::messages),
            lower,
            std::move(upper),
            options_.dir,
            std::move(filter));
    };
    // A new cursor shows its filter each table of level 0. Any end is correct, so others may lack.
    std::vector<Seq> starts;
    (void)open(std::nullopt, [&](const rocksdb::TableProperties& table) {
        const std::optional<LaneSpan> span = find_span(table, lower);
        if (span && span->first > from) starts.push_back(span->first);
        return false;
    });
    std::ranges::sort(starts);
    const auto end =
        starts.size() > kTablesAhead ? std::optional(starts[kTablesAhead]) : std::nullopt;
    const auto is_needed = [lower, from, end](const rocksdb::TableProperties& table) {
        const std::optional<LaneSpan> span = find_span(table, lower);
        return span && span->last >= from && (!end || span->first < *end);
    };
    return {open(end, is_needed), end};
}

Result<bool> ChunkDbOfRocks::sweep(bool is_thorough) {
    const std::lock_guard no_repair(compaction_mutex_);
    // A failure does not keep the other key space from freeing space.
    Result<bool> outcome = true;
    for (TableSweeper& sweeper : sweepers_) {
        rocksdb::Status status = sweeper.sweep(is_thorough);
        if (status.ok() && !compacts_itself())
            status = sweeper.merge_small_tables(level0_tables_max(options_.open_tables_max));
        if (status.ok() || outcome.has_error()) continue;
        outcome = status.IsAborted() ? Result<bool>(false) : to_error(status, options_.dir);
    }
    return outcome;
}

std::vector<Path> ChunkDbOfRocks::tables() {
    std::vector<rocksdb::LiveFileMetaData> live;
    db_->GetLiveFilesMetaData(&live);
    std::vector<Path> paths;
    paths.reserve(live.size());
    for (const auto& table : live) paths.push_back(Path(table.directory) / table.relative_filename);
    return paths;
}

Result<void> ChunkDbOfRocks::repair() {
    const std::lock_guard no_compaction(compaction_mutex_);
    {
        const std::lock_guard lock(mutex_);
        set_auto_compactions(false);
        repairing_ = true;
    }
    Result<void> repaired = repair_all();
    const std::lock_guard lock(mutex_);
    repairing_ = false;
    return repaired;
}

Result<void> ChunkDbOfRocks::repair_all() {
    const auto flush_all = [this] { return db_->Flush({}, families_); };
    for (const Space space : {Space::messages, Space::bodies})
        LVT_TRY(
            repair_tables({*db_, family(space), flush_all, write_mutex_, stopping_, options_.log}));
    for (const Space space : {Space::meta, Space::state}) {
        const std::unique_ptr<Cursor> cursor = scan(space, {}, {});
        for (cursor->seek({}); cursor->valid();) cursor->next();
        LVT_TRY(cursor->status());
    }
    return {};
}

Result<void> ChunkDbOfRocks::with_files(const std::function<Result<void>(const Files&)>& use) {
    LVT_TRY(answer(db_->DisableFileDeletions()));
    // RocksDB 9 lacks the parameter `force`.
    const auto enable_deletions = [](auto* db) {
        if constexpr (requires { db->EnableFileDeletions(false); })
            (void)db->EnableFileDeletions(false);
        else
            (void)db->EnableFileDeletions();
    };
    const std::shared_ptr<rocksdb::DB> keeps_files(db_.get(), enable_deletions);
    Files files;
    std::vector<std::string> paths;
    LVT_TRY(answer(db_->GetLiveFiles(paths, &files.manifest_bytes, /*flush_memtable=*/false)));
    for (const std::string& path : paths) {
        const std::string name = Path(path).filename();
        if (name.ends_with(".sst")) files.tables.push_back(name);
        if (name.starts_with("MANIFEST-")) files.manifest = name;
    }
    return use(files);
}

Result<void> ChunkDbOfRocks::write(const Batch& batch) {
    const std::lock_guard lock(write_mutex_);
    if (!write_batch_) write_batch_.emplace(batch.size() + batch.size() / 2);
    rocksdb::WriteBatch& out = *write_batch_;
    out.Clear();
    for (const auto& [space, key, value] : batch.operations()) {
        const rocksdb::Status added = value ? out.Put(family(space), slice(key), slice(*value))
                                            : out.Delete(family(space), slice(key));
        LVT_TRY(answer(added));
    }
    compression_->apply(*db_, family(Space::messages));
    return answer(db_->Write(without_log(), &out));
}

}  // namespace

Result<bool> ChunkDb::exists(Fs& fs, const Path& dir) { return fs.exists(dir / "CURRENT"); }

Result<std::unique_ptr<ChunkDb>> ChunkDb::open(Options options) {
    const DatabaseOpening opening;
    if (!opening.is_allowed()) return Error{ErrorKind::io, "the process is exiting"};
    auto db = std::make_unique<ChunkDbOfRocks>(std::move(options));
    LVT_TRY(db->open());
    return std::unique_ptr<ChunkDb>(std::move(db));
}

}  // namespace lvt::storage
