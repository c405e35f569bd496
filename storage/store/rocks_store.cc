#include "storage/store/rocks_store.h"

#include "storage/durable_file.h"
#include "storage/store/store_copy.h"

namespace lvt::storage {
namespace {

/// The first segment of a store that starts small has this size.
constexpr std::uint64_t kSmallSegmentBytes = 1 << 20;
/// A small file needs far less, but some file systems allocate in large units.
constexpr std::uint64_t kReserveReleasedBytes = 1 << 20;
/// Even without space, a retirement is not worth a table for less than this.
constexpr std::uint64_t kShortJournalBytes = 512 << 10;

constexpr std::string_view kFormat = "leveret data directory, format 1\n";

/// Returns true if some version can have written this as the file FORMAT.
bool names_a_format(std::string_view text) {
    const std::string_view prefix = kFormat.substr(0, kFormat.size() - 2);
    if (!text.starts_with(prefix)) return false;
    text.remove_prefix(prefix.size());
    const std::size_t digits = text.find_first_not_of("0123456789");
    return digits != 0 && digits < text.size() && text[digits] == '\n' && text[0] != '0';
}

Error damaged_format(const Path& path) {
    return Error{
        ErrorKind::corrupt,
        path.string() +
            " is damaged; delete it if this version or an earlier one wrote the data directory"};
}

}  // namespace

RocksStore::RocksStore(
    Fs& fs, StoreOptions options, LogSink& log, std::shared_ptr<rocksdb::FileSystem> rocks_files)
    : store_(fs, std::move(options), log),
      ballast_(
          fs, store_.options.dir / "ballast", store_.options.ballast_bytes, log,
          store_.options.starts_small ? 2 * kSmallSegmentBytes : Ballast::kInitialBytes),
      journal_(
          fs, SegmentLogOptions{
                  store_.options.dir / "journal",
                  store_.options.segment_bytes,
                  store_.options.journal_bytes_max,
                  [this] { return ledger_.make_room_for_journal(); },
                  store_.options.starts_small ? kSmallSegmentBytes : store_.options.segment_bytes,
                  [this](std::uint32_t crc, const PlacedCommit& commit) {
                      return reader_.outlines().add(crc, commit);
                  }}),
      cold_(
          store_, ledger_, journal_,
          {[this](QueueUid queue) { reclaimer_.on_deleted(queue); },
           [this] { reclaimer_.on_compaction_failed(); }},
          std::move(rocks_files)),
      scratch_(fs, store_.options.dir / "scratch", log) {}

RocksStore::~RocksStore() { (void)close(); }

Result<void> RocksStore::open_directory() {
    LVT_TRY(store_.fs.make_directory(store_.options.dir));
    // It may be new although it exists: a process can be killed before it has synced what it made. Others' directories may be closed to us.
    (void)store_.fs.sync_directory(store_.options.dir.parent_path());
    LVT_TRY_ASSIGN(directory_lock_, store_.fs.lock(store_.options.dir / "lock"));
    const Path path = store_.options.dir / "FORMAT";
    Result<std::optional<Bytes>> loaded = load_file(store_.fs, path, 256);
    if (loaded.has_error() && loaded.error().kind == ErrorKind::corrupt)
        return damaged_format(path);
    LVT_TRY_ASSIGN(const std::optional<Bytes> format, std::move(loaded));
    if (!format || *format == kFormat) ballast_.balance_inodes();
    if (!format) return store_file(store_.fs, path, kFormat);
    if (*format == kFormat) {
        StoreCopy::clean(store_.options.dir);
        return ballast_.adopt();
    }
    if (!names_a_format(*format)) return damaged_format(path);
    return Error{
        ErrorKind::unsupported,
        "the data directory " + store_.options.dir.string() +
            " was written by another version of leveret: " + path.string() + " says \"" +
            format->substr(0, format->find('\n')) + "\", this build knows format 1"};
}

Result<Lsn> RocksStore::recover(RecoveryVisitor& visitor) {
    LVT_TRY(open_directory());
    LVT_TRY(cold_.repair_current());
    LVT_TRY_ASSIGN(const bool cold, ChunkDb::exists(store_.fs, store_.options.dir / "store"));
    if (cold) {
        LVT_TRY(cold_.open_or_repair());
        (void)ballast_.count_data(cold_bytes());
        Result<std::optional<StateSnapshot>> snapshot = cold_.load();
        if (snapshot.has_error()) {
            Error error = std::move(snapshot).error();
            if (error.kind == ErrorKind::corrupt)
                error.message += "; restore the data directory from a copy";
            return error;
        }
        if (*snapshot) LVT_TRY(visitor.on_snapshot(std::move(**snapshot)));
    }
    Result<Lsn> last = replay(visitor);
    // Only a journal that continues the tables shows that their manifest was whole.
    if (cold && (last.has_value() || last.error().kind != ErrorKind::corrupt))
        cold_.db()->delete_kept_files();
    return last;
}

/// Twice: only when all is known that was settled is it known what is there.
Result<Lsn> RocksStore::replay(RecoveryVisitor& visitor) {
    const auto visit = [&](Lsn lsn, ByteView record) {
        (void)ballast_.count_data(record.size());
        ledger_.reserve(lsn, record_room(record.size()));
        return visitor.on_commit(lsn, record);
    };
    const auto accept_end = [this](Lsn end, bool is_at_bad_block) {
        return store_.options.marks_end ? end_mark_.check(end, is_at_bad_block) : Result<void>();
    };
    Result<Lsn> last = journal_.open(cold_.applied_at_start(), visit, accept_end);
    if (last.has_error()) return last;
    if (store_.options.marks_end) LVT_TRY(end_mark_.restart_at(*last));
    appended_ = last->value();
    LVT_TRY(reader_.recover(cold_.applied_at_start(), *last, visitor));
    return last;
}

void RocksStore::start_checker() {
    StoreChecker::Parts parts;
    parts.mark = store_.options.marks_end ? &end_mark_ : nullptr;
    parts.interval = store_.options.verify_interval;
    parts.verifies_at_start = store_.options.is_replica;
    parts.tables = [this] { return cold_.db(); };
    if (store_.options.is_replica)
        parts.read_journal = [this](Lsn after) { return reader_.read_some(after); };
    parts.repair = [this]() -> Result<void> {
        ChunkDb* const db = cold_.db();
        if (db == nullptr) return {};
        LVT_TRY(db->repair());
        store_.clear_damage();
        return {};
    };
    parts.on_damage = [this](const Error& error) { store_.note_damage(error); };
    checker_.start(std::move(parts));
}

Result<void> RocksStore::start(StoreEvents events) {
    store_.start(std::move(events));
    const auto fatal = [this](Error error) { store_.fatal(std::move(error)); };
    if (cold_.db() != nullptr) cold_.allow_compactions();
    retirer_.start();
    journal_.start({[this](Lsn lsn) { on_durable(lsn); }, fatal});
    const auto on_pages_settled = [this](std::uint64_t bytes) {
        ledger_.on_pages_settled(bytes);
        store_.events().on_pages_settled(bytes);
    };
    scratch_.start({store_.events().on_page, on_pages_settled, fatal});
    reader_.start();
    reclaimer_.start();
    start_checker();
    return {};
}

void RocksStore::append(Lsn lsn, Draft record) {
    appended_.store(lsn.value(), std::memory_order_relaxed);
    cold_.note_commit(lsn, record);
    ledger_.reserve(lsn, record.disk_bytes());
    if (ballast_.count_data(record.size())) retirer_.fill_ballast();
    journal_.append(lsn, std::move(record));
}

void RocksStore::read(const ColdRead& read) {
    retirer_.on_read();
    reader_.read(read);
}

void RocksStore::on_durable(Lsn lsn) {
    ledger_.on_journal_written();
    retirer_.on_durable();
    reclaimer_.on_durable();
    store_.events().on_durable(lsn);
    checker_.on_durable(lsn);
}

void RocksStore::on_retired(Lsn target, bool is_thorough) {
    reclaimer_.request_sweep(is_thorough);
    reader_.forget(target);
}

void RocksStore::reclaim(QueueUid queue, Seq floor) {
    if (cold_.db() == nullptr || cold_.lanes().get(queue).lanes.empty()) return;
    reclaimer_.raise_floor(queue, floor, appended());
}

void RocksStore::write_page(PageId id, Draft bytes) {
    ledger_.reserve_page(bytes.size());
    scratch_.write(id, std::move(bytes));
}

std::optional<std::uint64_t> RocksStore::check_space(std::uint64_t wanted_bytes) {
    const std::optional<std::uint64_t> unreserved = ledger_.unreserved_bytes(journal_bytes());
    if (!unreserved) return unreserved;
    const std::uint64_t reserved = ledger_.reserved_bytes();
    const bool is_short = *unreserved <= wanted_bytes;
    // The journal gets a third of what is left, because its messages may all be consumed already.
    const bool is_crowded =
        is_short || *unreserved - wanted_bytes < 2 * (reserved + journal_.log().spare_bytes());
    const std::uint64_t worthwhile = is_short ? kShortJournalBytes : store_.options.segment_bytes;
    if (is_crowded)
        retirer_.relieve({.empties_journal = reserved > worthwhile, .is_thorough = is_short});
    return unreserved;
}

bool RocksStore::release_reserve() { return ledger_.release(kReserveReleasedBytes, 0); }

Result<void> RocksStore::close() {
    begin_close();
    Result<void> result = journal_.close();
    store_.enter(StoreContext::Phase::stopping);
    if (ChunkDb* const db = cold_.db()) db->stop_background();
    scratch_.stop();
    checker_.stop();
    copier_.join();
    retirer_.join();
    reader_.join();
    reclaimer_.join();
    cold_.close();
    directory_lock_.reset();
    return result;
}

std::uint64_t RocksStore::memory_bytes() const {
    const ChunkDb* const db = cold_.db();
    return reader_.memory_bytes() + (db == nullptr ? 0 : db->memory_bytes());
}

}  // namespace lvt::storage
