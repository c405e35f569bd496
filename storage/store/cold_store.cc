#include "storage/store/cold_store.h"

#include "protocol/base/byte_reader.h"
#include "storage/bad_blocks.h"
#include "storage/descriptors.h"
#include "storage/durable_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <system_error>

namespace lvt::storage {
namespace {

/// A retirement is cut into writes of about this size, which bounds its memory.
constexpr std::size_t kStepBytes = 4 << 20;
/// One of RocksDB's compactions writes at most this much before it frees anything.
constexpr std::uint64_t kCompactionBytesMax = std::uint64_t{4} << 30;

using Space = ChunkDb::Space;

}  // namespace

Result<void> ColdStore::open(bool tolerates_damage) {
    ChunkDb::Options options;
    options.tolerates_damage = tolerates_damage;
    options.keeps_files = !tolerates_damage && store_.phase() < StoreContext::Phase::running;
    options.dir = store_.options.dir / "store";
    options.memtable_bytes = store_.options.memtable_bytes;
    options.cache_bytes = store_.options.cache_bytes;
    options.open_tables_max = store_.options.open_tables_max;
    options.compacts_itself = false;
    options.file_system = rocks_files_;
    options.free_bytes = [this](bool is_thorough) { return free_bytes(is_thorough); };
    options.log = &store_.log;
    options.on_error = [this](Error error) {
        if (error.kind == ErrorKind::corrupt) {
            store_.note_damage(error);
        } else if (error.kind == ErrorKind::no_space) {
            store_.log.log(LogLevel::error, "{}", error.message);
            ledger_.make_room_for_chunks();
        } else {
            return store_.fatal(std::move(error));
        }
        if (db() != nullptr) events_.on_compaction_failed();
    };
    options.wait_for_room = [this](const auto&... wait) { return ledger_.wait_for_room(wait...); };
    LVT_TRY(store_.fs.make_directory(options.dir));
    LVT_TRY_ASSIGN(db_, ChunkDb::open(std::move(options)));
    cold_ = db_.get();
    return {};
}

Result<void> ColdStore::repair_current() {
    const Path directory = store_.options.dir / "store";
    const Result<std::vector<std::string>> names = store_.fs.list(directory);
    if (names.has_error()) return {};
    const auto is_manifest = [](const std::string& name) { return name.starts_with("MANIFEST-"); };
    const auto is_table = [](const std::string& name) { return name.ends_with(".sst"); };
    // Without a table, a crash may have interrupted the creation of the database.
    if (std::ranges::count_if(*names, is_manifest) != 1 || std::ranges::none_of(*names, is_table))
        return {};
    const std::string expected = *std::ranges::find_if(*names, is_manifest) + "\n";
    const Path path = directory / "CURRENT";
    if (std::ranges::find(*names, "CURRENT") != names->end()) {
        LVT_TRY_ASSIGN(const std::unique_ptr<File> file, store_.fs.open(path, OpenMode::read));
        std::string found(expected.size() + 1, '\0');
        LVT_TRY_ASSIGN(const std::size_t size, read_past_damage(*file, 0, found));
        if (found.substr(0, size) == expected) return {};
    }
    store_.log.log(LogLevel::warning, "{} was damaged and is written again", path.string());
    return ledger_.with_room([&] { return store_file(store_.fs, path, expected); });
}

Result<void> ColdStore::open_or_repair() {
    Result<void> opened = ledger_.with_room([this] { return open(); });
    const Path permission = store_.options.dir / kTableLossPermission;
    LVT_TRY_ASSIGN(const bool permitted, store_.fs.exists(permission));
    if (opened.has_error()) {
        if (opened.error().kind != ErrorKind::corrupt) return opened;
        if (!permitted) {
            return Error{
                ErrorKind::corrupt,
                fmt::format(
                    "{}; restore the data directory from a copy, or create the empty file {} to "
                    "start without the messages in damaged tables",
                    opened.error().message,
                    permission.string())};
        }
        opened = [this]() -> Result<void> {
            LVT_TRY(ledger_.with_room([this] { return open(true); }));
            LVT_TRY(db_->repair());
            close();
            return ledger_.with_room([this] { return open(); });
        }();
        // No repair can replace the manifest, the definitions or the state of the queues.
        if (opened.has_error()) {
            const char* const advice = opened.error().kind == ErrorKind::no_space
                                           ? "; free some space and start again"
                                           : "; restore the data directory from a copy";
            return Error{opened.error().kind, opened.error().message + advice};
        }
    }
    return permitted ? store_.fs.remove(permission) : Result<void>();
}

Result<std::optional<StateSnapshot>> ColdStore::load() {
    LVT_TRY_ASSIGN(const std::optional<Bytes> applied, db_->get(Space::meta, kMetaApplied));
    if (!applied) return std::optional<StateSnapshot>();
    StateSnapshot snapshot;
    ByteReader in(*applied);
    applied_at_start_ = Lsn{in.u64()};
    snapshot.as_of = Lsn{in.u64()};
    LVT_TRY_ASSIGN(std::optional<Bytes> metadata, db_->get(Space::meta, kMetaMetadata));
    if (metadata) snapshot.metadata = std::move(*metadata);
    written_.metadata = std::hash<ByteView>{}(snapshot.metadata);
    LVT_TRY(load_queues(snapshot));
    (void)publish_live(snapshot);
    return std::optional<StateSnapshot>(std::move(snapshot));
}

Result<void> ColdStore::load_queues(StateSnapshot& snapshot) {
    const auto cursor = db_->scan(Space::state, {}, {});
    for (cursor->seek({}); cursor->valid(); cursor->next()) {
        const QueueUid uid{ByteReader(cursor->key()).u64()};
        LVT_TRY_ASSIGN(StoredQueue queue, decode_stored_queue(uid, cursor->value()));
        if (!queue.lanes.empty()) lanes_.set(uid, std::move(queue.lanes));
        if (queue.deleted) {
            events_.on_deleted(uid);
            continue;
        }
        written_.queues[uid] = std::hash<ByteView>{}(cursor->value());
        snapshot.queues.push_back(std::move(queue.state));
    }
    return cursor->status();
}

Result<void> ColdStore::retire(Lsn applied, Lsn target, const StateSnapshot& snapshot) {
    // Nothing is written then, because RocksDB deletes no table while a flush waits for space.
    if (target == applied) {
        const std::lock_guard round(round_);
        (void)publish_live(snapshot);
        return {};
    }
    LVT_TRY(write_chunks(applied, target, snapshot));
    return db_->flush();
}

Result<void> ColdStore::write_chunks(Lsn applied, Lsn target, const StateSnapshot& snapshot) {
    const std::lock_guard round(round_);
    if (db_ == nullptr) {
        Result<void> opened;
        open_with_retries([&] {
            opened = ledger_.insist([this] { return open(); });
            // RocksDB keeps only the text of an error.
            const std::string text = std::generic_category().message(EMFILE);
            return opened.has_error() && opened.error().message.find(text) != std::string::npos;
        });
        LVT_TRY(opened);
    }
    LVT_TRY(forget_gone());
    const std::shared_ptr<const LiveIndex> live = publish_live(snapshot);
    Retirement retirement(snapshot, applied, *live, lanes_, written_);
    const auto write = [&] {
        const ChunkDb::Batch batch = retirement.take_batch();
        allow_compactions();
        return db_->write(batch);
    };
    const auto take_in = [&](Lsn lsn, ByteView record) -> Result<void> {
        LVT_TRY(retirement.take_in(lsn, record));
        return retirement.pending_bytes() < kStepBytes ? Result<void>() : write();
    };
    for (const auto& [after, last] : large_commits_.take_needed({applied, target}, *live))
        LVT_TRY(journal_.log().read(after, last, take_in));
    retirement.pass_over(target);
    return write();
}

Seq ColdStore::highest_retired(QueueUid queue) const {
    Seq high = 0;
    for (const StoredLanes::Lane& lane : lanes_.get(queue).lanes) high = std::max(high, lane.high);
    return high;
}

std::shared_ptr<const LiveIndex> ColdStore::publish_live(const StateSnapshot& snapshot) {
    auto live = std::make_shared<LiveIndex>(snapshot.queues);
    std::erase_if(reclaimed_, [&](const auto& entry) { return live->floor_of(entry.first) == 0; });
    for (const auto& [queue, floor] : reclaimed_) live->raise_floor(queue, floor);
    std::vector<QueueUid> deleted;
    for (const QueueUid queue : lanes_.queues()) {
        if (live->floor_of(queue) == 0) {
            live->set_deleted(queue);
            deleted.push_back(queue);
            continue;
        }
        live->set_high(queue, highest_retired(queue));
    }
    set_live(live);
    for (const QueueUid queue : deleted) events_.on_deleted(queue);
    return live;
}

Result<void> ColdStore::forget_gone() {
    std::vector<QueueUid> gone;
    {
        const std::scoped_lock lock(mutex_);
        gone.swap(gone_);
    }
    if (gone.empty()) return {};
    ChunkDb::Batch batch;
    for (const QueueUid queue : gone) {
        lanes_.erase(queue);
        batch.erase(Space::state, queue_key(queue));
    }
    return db_->write(batch);
}

std::uint64_t ColdStore::free_bytes(bool is_thorough) const {
    const StoreOptions& options = store_.options;
    // Writers wait for a thorough sweep, so the ballast's share of a stated size is open to it.
    const std::uint64_t reserve =
        is_thorough && options.volume_bytes > 0 ? options.ballast_bytes : 0;
    const Result<std::uint64_t> free =
        store_.fs.free_bytes_within(options.dir, options.volume_bytes + reserve);
    return free.has_value() ? *free : UINT64_MAX;
}

bool ColdStore::compaction_fits(std::uint64_t cold_bytes) const {
    // A compaction writes live messages again, which pays only if reads would open too many tables.
    const std::uint64_t uncompacted_max =
        level0_tables_max(store_.options.open_tables_max) * kFlushedTableBytes;
    if (store_.is_damaged() || cold_bytes <= uncompacted_max) return false;
    const std::uint64_t journal = journal_.log().bytes();
    const std::uint64_t others = store_.options.journal_bytes_max -
                                 std::min(store_.options.journal_bytes_max, journal) +
                                 2 * store_.options.memtable_bytes;
    return free_bytes(false) >= std::min(cold_bytes, kCompactionBytesMax) + others;
}

void ColdStore::publish_floors(const std::map<QueueUid, Seq>& floors) {
    const std::lock_guard round(round_);
    auto live = std::make_shared<LiveIndex>(*this->live());
    for (const auto& [queue, reported] : floors) {
        if (live->floor_of(queue) == 0) continue;
        Seq& floor = reclaimed_[queue];
        floor = std::max(floor, reported);
        live->raise_floor(queue, floor);
    }
    for (const QueueUid queue : lanes_.queues()) live->set_high(queue, highest_retired(queue));
    set_live(live);
}

std::shared_ptr<const LiveIndex> ColdStore::live() const {
    const std::scoped_lock lock(mutex_);
    return live_;
}

std::uint64_t ColdStore::bytes() const {
    ChunkDb* db = cold_;
    if (db == nullptr) return 0;
    return db->bytes(Space::messages, {}, {}) + db->bytes(Space::bodies, {}, {});
}

void ColdStore::set_live(const std::shared_ptr<const LiveIndex>& live) {
    const std::scoped_lock lock(mutex_);
    live_ = live;
    db()->set_live(live);
}

void ColdStore::note_gone(QueueUid queue) {
    const std::scoped_lock lock(mutex_);
    gone_.push_back(queue);
}

void ColdStore::close() {
    cold_ = nullptr;
    db_.reset();
}

}  // namespace lvt::storage
