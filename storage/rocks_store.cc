#include "storage/rocks_store.h"

#include "protocol/base/assert.h"
#include "protocol/base/byte_reader.h"
#include "storage/durable_file.h"
#include "storage/named_thread.h"
#include "storage/store_copy.h"

#include <exception>
#include <limits>

namespace lvt::storage {
namespace {

/// The first segment of a store that starts small has this size.
constexpr std::uint64_t kSmallSegmentBytes = 1 << 20;

using Space = ChunkDb::Space;

constexpr std::string_view kFormat = "leveret data directory, format 1\n";

/// Returns true if some version can have written this as the file FORMAT.
bool names_a_format(std::string_view text) {
    const std::string_view prefix = kFormat.substr(0, kFormat.size() - 2);
    if (!text.starts_with(prefix)) return false;
    text.remove_prefix(prefix.size());
    const std::size_t digits = text.find_first_not_of("0123456789");
    return digits != 0 && digits < text.size() && text[digits] == '\n' && text[0] != '0';
}

}  // namespace

RocksStore::RocksStore(
    Fs& fs, StoreOptions options, LogSink& log, std::shared_ptr<rocksdb::FileSystem> rocks_files)
    : fs_(fs),
      options_(std::move(options)),
      log_(log),
      rocks_files_(std::move(rocks_files)),
      ballast_(
          fs, options_.dir / "ballast", options_.ballast_bytes, log,
          options_.starts_small ? 2 * kSmallSegmentBytes : Ballast::kInitialBytes),
      journal_(
          fs,
          SegmentLogOptions{
              options_.dir / "journal",
              options_.segment_bytes,
              options_.journal_bytes_max,
              [this] { return make_room_for_journal(); },
              options_.starts_small ? kSmallSegmentBytes : options_.segment_bytes,
              std::bind_front(&OutlineFeed::add, &outlines_)}),
      scratch_(fs, options_.dir / "scratch", log) {}

RocksStore::~RocksStore() { (void)close(); }

Result<void> RocksStore::open_directory() {
    LVT_TRY(fs_.make_directory(options_.dir));
    // It may be new although it exists: a process can be killed before it has synced what it made. Others' directories may be closed to us.
    (void)fs_.sync_directory(options_.dir.parent_path());
    Result<std::unique_ptr<FileLock>> lock = fs_.lock(options_.dir / "lock");
    if (lock.has_error()) return std::move(lock).error();
    directory_lock_ = std::move(*lock);
    const Path path = options_.dir / "FORMAT";
    const Result<std::optional<Bytes>> format = load_file(fs_, path, 256);
    if (format.has_error()) return format.error();
    if (!*format || **format == kFormat) ballast_.balance_inodes();
    if (!*format) return store_file(fs_, path, kFormat);
    if (**format == kFormat) {
        StoreCopy::clean(options_.dir);
        return ballast_.adopt();
    }
    if (!names_a_format(**format)) {
        return Error{
            ErrorKind::corrupt,
            path.string() +
                " is damaged; delete it if this version or an earlier one wrote the "
                "data directory"};
    }
    return Error{
        ErrorKind::unsupported,
        "the data directory " + options_.dir.string() +
            " was written by another version of leveret: " + path.string() + " says \"" +
            (*format)->substr(0, (*format)->find('\n')) + "\", this build knows format 1"};
}

Result<void> RocksStore::open_cold(bool tolerates_damage) {
    ChunkDb::Options options;
    options.tolerates_damage = tolerates_damage;
    options.dir = options_.dir / "store";
    options.memtable_bytes = options_.memtable_bytes;
    options.cache_bytes = options_.cache_bytes;
    options.open_tables_max = options_.open_tables_max;
    options.compacts_itself =
        !tolerates_damage && compaction_fits(std::numeric_limits<std::uint64_t>::max());
    options.file_system = rocks_files_;
    options.log = &log_;
    options.on_error = [this](Error error) {
        if (error.kind == ErrorKind::corrupt) {
            note_damage(error);
        } else if (error.kind == ErrorKind::no_space) {
            log_.log(LogLevel::error, "{}", error.message);
            make_room_for_chunks();
        } else {
            return fatal(std::move(error));
        }
        const Lock lock(mutex_);
        compaction_failed_ = cold_ != nullptr;
        reclaimer_wake_.notify_one();
    };
    options.wait_for_room = [this](const auto&... wait) { return wait_for_room(wait...); };
    LVT_TRY(fs_.make_directory(options.dir));
    Result<std::unique_ptr<ChunkDb>> db = ChunkDb::open(std::move(options));
    if (db.has_error()) return std::move(db).error();
    db_ = std::move(*db);
    cold_ = db_.get();
    return {};
}

Result<std::optional<StateSnapshot>> RocksStore::load_cold() {
    const Result<std::optional<Bytes>> applied = db_->get(Space::meta, kMetaApplied);
    if (applied.has_error()) return applied.error();
    if (!*applied) return std::optional<StateSnapshot>();
    StateSnapshot snapshot;
    ByteReader in(**applied);
    applied_ = Lsn{in.u64()};
    snapshot.as_of = Lsn{in.u64()};
    Result<std::optional<Bytes>> metadata = db_->get(Space::meta, kMetaMetadata);
    if (metadata.has_error()) return metadata.error();
    if (*metadata) snapshot.metadata = std::move(**metadata);
    written_.metadata = std::hash<ByteView>{}(snapshot.metadata);
    LVT_TRY(load_queues(snapshot));
    (void)publish_live(snapshot);
    return std::optional<StateSnapshot>(std::move(snapshot));
}

Result<void> RocksStore::load_queues(StateSnapshot& snapshot) {
    const auto cursor = db_->scan(Space::state, {}, {});
    for (cursor->seek({}); cursor->valid(); cursor->next()) {
        const QueueUid uid{ByteReader(cursor->key()).u64()};
        Result<StoredQueue> queue = decode_stored_queue(uid, cursor->value());
        if (queue.has_error()) return std::move(queue).error();
        if (!queue->lanes.empty()) lanes_.set(uid, std::move(queue->lanes));
        if (queue->deleted) {
            reclaims_[uid] = Reclaim{.deleted = true};
            continue;
        }
        written_.queues[uid] = std::hash<ByteView>{}(cursor->value());
        snapshot.queues.push_back(std::move(queue->state));
    }
    return cursor->status();
}

Result<Lsn> RocksStore::recover(RecoveryVisitor& visitor) {
    LVT_TRY(open_directory());
    LVT_TRY(repair_current());
    const Result<bool> cold = ChunkDb::exists(fs_, options_.dir / "store");
    if (cold.has_error()) return cold.error();
    if (*cold) {
        LVT_TRY(open_or_repair_cold());
        (void)ballast_.count_data(cold_bytes());
        Result<std::optional<StateSnapshot>> snapshot = load_cold();
        if (snapshot.has_error()) {
            Error error = std::move(snapshot).error();
            if (error.kind == ErrorKind::corrupt)
                error.message += "; restore the data directory from a copy";
            return error;
        }
        if (*snapshot) LVT_TRY(visitor.on_snapshot(std::move(**snapshot)));
    }
    return replay(visitor);
}

/// Twice: only when all is known that was settled is it known what is there.
Result<Lsn> RocksStore::replay(RecoveryVisitor& visitor) {
    Result<Lsn> last = journal_.open(applied_, [&](Lsn lsn, ByteView record) {
        (void)ballast_.count_data(record.size());
        return visitor.on_commit(lsn, record);
    });
    if (last.has_error()) return last;
    if (options_.marks_end) LVT_TRY(end_mark_.check(*last));
    appended_ = last->value();
    LVT_TRY(recovered_.recover(sources(), applied_, *last, visitor));
    index_bytes_ = recovered_.index().memory_bytes();
    return last;
}

JournalReader::Sources RocksStore::sources() {
    const auto retired_piece =
        [this](std::uint64_t body_id, std::uint32_t part) -> Result<std::optional<Bytes>> {
        ChunkDb* const db = cold_;
        if (db == nullptr) return std::optional<Bytes>();
        Result<std::optional<Bytes>> value =
            db->get(Space::bodies, body_key({BodyRef::Source::pieces, body_id, part}));
        if (value.has_error() || !*value) return value;
        const Result<BodyPart> body = decode_body_part(**value);
        if (body.has_error()) return body.error();
        return std::optional<Bytes>(Bytes(body->bytes));
    };
    return {
        [this](Lsn after, Lsn last, const CommitVisitor& visit) -> Result<void> {
            for (const LargeCommits::Range& range : large_commits_.with_messages({after, last}))
                LVT_TRY(journal_.log().read(range.after, range.last, visit));
            return {};
        },
        [this](std::span<const JournalSlice> slices, const SliceVisitor& visit) {
            return journal_.log().read(slices, visit);
        },
        retired_piece};
}

Result<void> RocksStore::start(StoreEvents events) {
    {
        const Lock lock(mutex_);
        events_ = std::move(events);
        sweep_due_ = db_ != nullptr;
    }
    journal_.start(
        {[this](Lsn lsn) { on_durable(lsn); }, [this](Error error) { fatal(std::move(error)); }});
    scratch_.start({events_.on_page, events_.on_pages_settled, [this](Error error) {
                        fatal(std::move(error));
                    }});
    if (db_ != nullptr) db_->let_compact_itself(compaction_fits(cold_bytes()));
    retirer_ = guarded("store retirer", &RocksStore::run_retirer);
    reader_ = guarded("store reader", &RocksStore::run_reader);
    reclaimer_ = guarded("store reclaimer", &RocksStore::run_reclaimer);
    start_checker();
    return {};
}

std::thread RocksStore::guarded(const char* name, Result<void> (RocksStore::*body)()) {
    return named_thread(name, [this, body] {
        try {
            Result<void> result = (this->*body)();
            // What was given up because the store stops is no failure.
            if (result.has_error() && !is_stopping()) fatal(std::move(result).error());
        } catch (const std::exception& exception) {
            fatal(error_of(exception, "the store stops"));
        }
    });
}

bool RocksStore::is_stopping() const {
    const Lock lock(mutex_);
    return stopping_;
}

void RocksStore::fatal(Error error) {
    std::function<void(Error)> on_fatal;
    {
        const Lock lock(mutex_);
        // Told once; before start() there is nobody to tell, and what fails then fails again.
        if (failed_ || !events_.on_fatal) return;
        failed_ = true;
        on_fatal = events_.on_fatal;
    }
    on_fatal(std::move(error));
}

void RocksStore::copy_to(CopyRequest request) {
    const char* refusal = nullptr;
    {
        const Lock lock(mutex_);
        if (stopping_ || closing_) {
            refusal = "the broker stops";
        } else if (copy_) {
            refusal = "another copy is being made";
        } else {
            const Lsn upto{appended_.load(std::memory_order_relaxed)};
            copy_ = Copy{std::move(request), upto, {}};
            return retirer_wake_.notify_one();
        }
    }
    request.done(Error{ErrorKind::invalid, refusal});
}

void RocksStore::end_copy(std::optional<Lsn> whole_up_to) {
    const Lock lock(mutex_);
    if (!copy_) return;
    const Error cancelled{ErrorKind::invalid, "the copy was cancelled"};
    copy_->whole_up_to = whole_up_to ? Result<Lsn>(*whole_up_to) : Result<Lsn>(cancelled);
    retirer_wake_.notify_one();
}

/// On the retirer's thread: nothing is retired meanwhile, and the journal grows.
void RocksStore::copy(Lock& lock) {
    const Path target = copy_->request.target;
    lock.unlock();
    Result<void> made;
    try {
        StoreCopy copy(fs_, {options_.dir, target}, [this] { return is_stopping(); });
        made = [&]() -> Result<void> {
            LVT_TRY(copy.begin());
            if (db_ != nullptr) LVT_TRY(copy.add_chunks(*db_));
            const Result<Lsn> whole_up_to = await_end_of_copy();
            if (whole_up_to.has_error()) return whole_up_to.error();
            LVT_TRY(copy.add_commits(journal_.log(), {applied_, *whole_up_to, journal_.durable()}));
            return copy.finish();
        }();
    } catch (const std::exception& exception) {
        made = Error{ErrorKind::io, exception.what()};
    }
    lock.lock();
    const Copy over = std::move(*copy_);
    copy_.reset();
    lock.unlock();
    over.request.done(std::move(made));
}

Result<Lsn> RocksStore::await_end_of_copy() {
    copy_->request.on_tables_copied();
    Lock lock(mutex_);
    retirer_wake_.wait(lock, [this] { return stopping_ || copy_->whole_up_to; });
    return copy_->whole_up_to.value_or(Error{ErrorKind::io, "the broker stops"});
}

void RocksStore::append(Lsn lsn, Draft record) {
    appended_.store(lsn.value(), std::memory_order_relaxed);
    large_commits_.note(lsn, record);
    if (ballast_.count_data(record.size())) {
        const Lock lock(mutex_);
        ballast_grows_ = true;
        retirer_wake_.notify_one();
    }
    journal_.append(lsn, std::move(record));
}

void RocksStore::on_durable(Lsn lsn) {
    journal_waits_.store(false, std::memory_order_relaxed);
    {
        const Lock lock(mutex_);
        if (can_retire() || next_target() || copy_) retirer_wake_.notify_one();
        if (!reclaims_.empty()) reclaimer_wake_.notify_one();
    }
    events_.on_durable(lsn);
    checker_.on_durable(lsn);
}

void RocksStore::read(const ColdRead& read) {
    const Lock lock(mutex_);
    reads_.push_back(read);
    reader_wake_.notify_one();
}

void RocksStore::follow_journal() {
    followed_ = journal_.durable().value();
    if (outlines_.start()) wake_reader_to_follow();
}

void RocksStore::wake_reader_to_follow() {
    const Lock lock(mutex_);
    to_follow_ = true;
    reader_wake_.notify_one();
}

void RocksStore::provide_snapshot(StateSnapshot snapshot) {
    const Lock lock(mutex_);
    ASSERT(wanted_ && snapshot.as_of >= *wanted_);
    provided_ = std::move(snapshot);
    retirer_wake_.notify_one();
}

void RocksStore::retire_early() { retire_up_to(Lsn{appended_.load(std::memory_order_relaxed)}); }

void RocksStore::retire_up_to(Lsn last) {
    const Lock lock(mutex_);
    early_ = std::max(early_, last);
    retirer_wake_.notify_one();
}

void RocksStore::reclaim(QueueUid queue, Seq floor) {
    if (cold_ == nullptr || lanes_.get(queue).lanes.empty()) return;
    const Lock lock(mutex_);
    Reclaim& reclaim = reclaims_[queue];
    reclaim.floor = floor;
    reclaim.after = Lsn{appended_.load(std::memory_order_relaxed)};
    reclaimer_wake_.notify_one();
}

void RocksStore::free_space() {
    if (cold_ == nullptr) return;
    const Lock lock(mutex_);
    space_snapshot_ = SpaceSnapshot::needed;
    sweep_due_ = sweep_is_thorough_ = true;
    retirer_wake_.notify_one();
    reclaimer_wake_.notify_one();
}

void RocksStore::begin_close() {
    const Lock lock(mutex_);
    closing_ = true;
    closing_wake_.notify_all();
}

Result<void> RocksStore::close() {
    begin_close();
    Result<void> result = journal_.close();
    {
        const Lock lock(mutex_);
        stopping_ = true;
        closing_wake_.notify_all();
        retirer_wake_.notify_all();
        reader_wake_.notify_all();
        reclaimer_wake_.notify_all();
    }
    if (db_ != nullptr) db_->stop_background();
    scratch_.stop();
    checker_.stop();
    for (std::thread* thread : {&retirer_, &reader_, &reclaimer_}) {
        if (thread->joinable()) thread->join();
    }
    if (copy_) copy_->request.done(Error{ErrorKind::io, "the broker stops"});
    copy_.reset();
    cold_ = nullptr;
    db_.reset();
    directory_lock_.reset();
    return result;
}

std::uint64_t RocksStore::memory_bytes() const {
    const ChunkDb* const db = cold_;
    return index_bytes_ + (db == nullptr ? 0 : db->memory_bytes());
}

std::uint64_t RocksStore::cold_bytes() {
    ChunkDb* db = cold_;
    if (db == nullptr) return 0;
    return db->bytes(Space::messages, {}, {}) + db->bytes(Space::bodies, {}, {});
}

}  // namespace lvt::storage
