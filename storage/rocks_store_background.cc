// RocksStore's threads beside the journal's: the retirer, the reader and the reclaimer.

#include "protocol/base/clock.h"
#include "storage/rocks_store.h"

#include <algorithm>
#include <chrono>
#include <limits>

namespace lvt::storage {
namespace {

using Space = ChunkDb::Space;

/// A round is cut into writes of about this size, which bounds its memory.
constexpr std::size_t kStepBytes = 4 << 20;
constexpr Milliseconds kReclaimInterval{1000};
constexpr std::chrono::milliseconds kFullDiskInterval{1000};
/// What a compaction of RocksDB's own takes at most before it gives anything back, however much there is.
constexpr std::uint64_t kCompactionBytesMax = 2ull << 30;
/// Of the time, what compactions for reclaim may take: one part in this many.
constexpr int kReclaimShare = 4;

}  // namespace

// Room on a full disk.

bool RocksStore::is_full() const {
    return ballast_.is_used() || journal_waits_ || chunks_wait_ > 0;
}

/// Acks are written there, without which nothing ever gives room back: it may have all of the ballast, and waits when that is used up.
bool RocksStore::make_room_for_journal() {
    if (release_ballast(options_.segment_bytes, 0)) return true;
    Lock lock(mutex_);
    // Before start() nobody is there to wait for.
    if (!events_.on_fatal || closing_) return false;
    if (!journal_waits_.exchange(true)) {
        log_.log(
            LogLevel::critical,
            "the disk of {} is full: nothing is confirmed until it has room for {} bytes",
            options_.dir.string(),
            options_.segment_bytes);
    }
    closing_wake_.wait_for(lock, kFullDiskInterval, [this] { return closing_; });
    return !closing_;
}

void RocksStore::make_room_for_chunks() {
    (void)release_ballast(options_.memtable_bytes, options_.segment_bytes);
}

/// Answers when `try_again` has found some; false: the store stops.
bool RocksStore::wait_for_room(const std::string& refusal, const std::function<bool()>& try_again) {
    ++chunks_wait_;
    log_.log(LogLevel::error, "{}", refusal);
    bool found = false;
    while (!found) {
        make_room_for_chunks();
        Lock lock(mutex_);
        if (closing_wake_.wait_for(lock, kFullDiskInterval, [this] { return stopping_; })) break;
        lock.unlock();
        found = try_again();
    }
    --chunks_wait_;
    return found;
}

bool RocksStore::release_ballast(std::uint64_t bytes, std::uint64_t rest) {
    if (!ballast_.give(bytes, rest)) return false;
    // The retirer fills it again.
    const Lock lock(mutex_);
    retirer_wake_.notify_all();
    return true;
}

/// What needs some room for a moment, at a start: of pages that nobody can read again, or of the ballast.
Result<void> RocksStore::with_room(const std::function<Result<void>()>& operation) {
    for (;;) {
        Result<void> result = operation();
        const bool full = result.has_error() && result.error().kind == ErrorKind::no_space;
        if (full && fs_.remove(options_.dir / "scratch").has_value()) continue;
        if (full && ballast_.give(options_.segment_bytes)) continue;
        ballast_.regain();
        return result;
    }
}

// The retirer.

std::optional<Lsn> RocksStore::next_target() const {
    if (wanted_) return std::nullopt;
    const Lsn durable = journal_.durable();
    if (early_ > applied_ && early_ <= durable) return early_;
    const std::optional<Lsn> target = journal_.log().target_of_retirement();
    // One commit is enough to get a snapshot, and more would need space.
    const bool needs_snapshot = space_snapshot_ == SpaceSnapshot::needed && applied_ < durable;
    return !target && needs_snapshot ? Lsn{applied_.value() + 1} : target;
}

bool RocksStore::can_retire() const { return provided_ && provided_->as_of <= journal_.durable(); }

Result<void> RocksStore::run_retirer() {
    for (;;) {
        ballast_.fill();
        Lock lock(mutex_);
        const auto awaited = [this] {
            return stopping_ || ballast_grows_ || can_retire() || next_target() || copy_is_due();
        };
        retirer_wake_.wait(lock, [&] { return awaited() || ballast_.is_used(); });
        if (ballast_.is_used() && !retirer_wake_.wait_for(lock, kFullDiskInterval, awaited))
            continue;
        if (stopping_) return {};
        if (std::exchange(ballast_grows_, false)) continue;
        if (copy_is_due()) {
            copy(lock);
            continue;
        }
        if (!can_retire()) {
            const Lsn target = *next_target();
            // A segment that was sealed after all of it had been retired.
            const bool retired_before = target <= applied_;
            if (!retired_before) wanted_ = target;
            if (!retired_before && space_snapshot_ == SpaceSnapshot::needed)
                space_snapshot_ = SpaceSnapshot::requested;
            lock.unlock();
            if (retired_before) {
                journal_.log().recycle(target);
                continue;
            }
            events_.on_want_snapshot(target);
            continue;
        }
        StateSnapshot snapshot = std::move(*provided_);
        provided_.reset();
        const Lsn target = *wanted_;
        lock.unlock();
        Result<void> retired = retire(target, snapshot);
        lock.lock();
        if (stopping_) return {};
        if (retired.has_error()) return retired;
        applied_ = target;
        wanted_.reset();
        sweep_due_ = true;
        if (space_snapshot_ == SpaceSnapshot::requested) {
            space_snapshot_ = SpaceSnapshot::none;
            sweep_is_thorough_ = true;
        }
        reclaimer_wake_.notify_one();
        lock.unlock();
        {
            const std::lock_guard no_reads(recovered_mutex_);
            recovered_.forget(target);
            index_bytes_ = recovered_.index().memory_bytes();
        }
        journal_.log().recycle(target);
        events_.on_retired(target);
    }
}

bool RocksStore::copy_is_due() const { return copy_ && copy_->upto <= journal_.durable(); }

Result<void> RocksStore::retire(Lsn target, const StateSnapshot& snapshot) {
    LVT_TRY(write_chunks(target, snapshot));
    return db_->flush();
}

Result<void> RocksStore::write_chunks(Lsn target, const StateSnapshot& snapshot) {
    const std::lock_guard round(round_);
    if (db_ == nullptr) LVT_TRY(insist([this] { return open_cold(); }));
    LVT_TRY(forget_gone());
    const std::shared_ptr<const LiveIndex> live = publish_live(snapshot);
    Retirement retirement(snapshot, applied_, *live, lanes_, written_);
    const auto write = [&] {
        const ChunkDb::Batch batch = retirement.take_batch();
        db_->let_compact_itself(compaction_fits(cold_bytes()));
        return db_->write(batch);
    };
    const auto take_in = [&](Lsn lsn, ByteView record) -> Result<void> {
        LVT_TRY(retirement.take_in(lsn, record));
        return retirement.pending_bytes() < kStepBytes ? Result<void>() : write();
    };
    for (const auto& [after, last] : large_commits_.take_needed({applied_, target}, *live))
        LVT_TRY(journal_.log().read(after, last, take_in));
    retirement.pass_over(target);
    return write();
}

Seq RocksStore::highest_retired(QueueUid queue) const {
    Seq high = 0;
    for (const StoredLanes::Lane& lane : lanes_.get(queue).lanes) high = std::max(high, lane.high);
    return high;
}

/// The index of a snapshot that is durable, in force from now on. round_ is held, or no thread runs yet.
std::shared_ptr<const LiveIndex> RocksStore::publish_live(const StateSnapshot& snapshot) {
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
    const Lock lock(mutex_);
    for (const QueueUid queue : deleted) reclaims_[queue] = Reclaim{0, {}, true};
    if (!deleted.empty()) reclaimer_wake_.notify_one();
    live_ = live;
    db_->set_live(live);
    return live;
}

/// Deleted queues of which nothing is left.
Result<void> RocksStore::forget_gone() {
    std::vector<QueueUid> gone;
    {
        const Lock lock(mutex_);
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

/// Tries until it is done, or fails for another reason than a full disk. The journal goes on growing meanwhile.
Result<void> RocksStore::insist(const std::function<Result<void>()>& operation) {
    Result<void> result;
    const auto try_it = [&] {
        result = operation();
        return result.has_value() || result.error().kind != ErrorKind::no_space;
    };
    if (is_stopping() || (!try_it() && !wait_for_room(Bytes(result.error().message), try_it)))
        return Error{ErrorKind::io, "the store stops"};
    return result;
}

/// A compaction writes all that it keeps before it removes what it has read. Where the volume could be filled by that, beside the journal at
/// its budget and the memtables, only sweep() rewrites tables, one at a time.
bool RocksStore::compaction_fits(std::uint64_t cold_bytes) {
    if (damaged_) return false;
    const Result<std::uint64_t> free = fs_.free_bytes(options_.dir);
    if (free.has_error()) return true;
    const std::uint64_t journal = journal_.log().bytes();
    const std::uint64_t others = options_.journal_bytes_max -
                                 std::min(options_.journal_bytes_max, journal) +
                                 2 * options_.memtable_bytes;
    return *free >= std::min(cold_bytes, kCompactionBytesMax) + others;
}

// The reader.

std::shared_ptr<const LiveIndex> RocksStore::live() const {
    const Lock lock(mutex_);
    return live_;
}

Result<void> RocksStore::run_reader() {
    for (;;) {
        Lock lock(mutex_);
        reader_wake_.wait(lock, [this] { return stopping_ || to_follow_ || !reads_.empty(); });
        if (stopping_) return {};
        if (std::exchange(to_follow_, false)) {
            lock.unlock();
            const std::lock_guard no_retirement(recovered_mutex_);
            LVT_TRY(follow());
            continue;
        }
        const ColdRead read = reads_.front();
        reads_.pop_front();
        lock.unlock();
        Result<ColdBatch> batch = find(read);
        if (batch.has_error()) return std::move(batch).error();
        batch->is_replay = read.is_replay;
        events_.on_read(std::move(*batch));
    }
}

Result<void> RocksStore::follow() {
    const JournalReader::Sources from = sources();
    // This is loaded first, so that no commit up to it still has its outline in the feed.
    const Lsn wanted{followed_.load()};
    for (const CommitOutline& outline : outlines_.take(journal_.durable()))
        LVT_TRY(recovered_.follow(from, outline));
    LVT_TRY(recovered_.follow(from, wanted));
    index_bytes_ = recovered_.index().memory_bytes();
    if (recovered_.index().is_too_large()) retire_up_to(journal_.durable());
    return {};
}

/// The journal first: what it has no longer is in chunks by then.
Result<ColdBatch> RocksStore::find(const ColdRead& read) {
    ColdRead rest = read;
    for (;;) {
        Result<ColdBatch> recovered = find_recovered(rest);
        if (recovered.has_error()) return recovered;
        ChunkDb* const db = cold_;
        if (db != nullptr) {
            const ColdRead older{rest.queue, rest.from, recovered->covered, rest.bytes_max};
            Result<ColdBatch> stored =
                read_cold(*db, lanes_.get(read.queue), older, [this] { return live(); });
            if (stored.has_error() && stored.error().kind == ErrorKind::corrupt) {
                note_damage(stored.error());
                return ColdBatch{read.queue, read.from, {}, read.from, stored.error().message};
            }
            if (stored.has_error()) return stored;
            merge(*recovered, std::move(*stored));
        }
        if (!recovered->messages.empty() || recovered->covered >= read.to) {
            recovered->from = read.from;
            return recovered;
        }
        rest.from = recovered->covered;
    }
}

Result<ColdBatch> RocksStore::find_recovered(const ColdRead& read) {
    const std::lock_guard lock(recovered_mutex_);
    LVT_TRY(follow());
    const Seq first = recovered_.index().first(read.queue).value_or(read.to);
    if (read.from < first) return ColdBatch{read.queue, read.from, {}, std::min(first, read.to)};
    Result<ColdBatch> batch = recovered_.read(sources(), read, [this] { return live(); });
    // Looking through it again and again costs more than to sort it by queues, once.
    if (recovered_.wasted_more_than(2 * journal_.log().bytes())) retire_up_to(journal_.durable());
    return batch;
}

// The reclaimer.

Result<void> RocksStore::run_reclaimer() {
    const auto now = [] { return SystemClock().now().monotonic; };
    for (;;) {
        std::map<QueueUid, Reclaim> ready;
        bool compacts = true;
        bool is_thorough = false;
        {
            Lock lock(mutex_);
            reclaimer_wake_.wait(lock, [&] {
                ready = ready_reclaims();
                return stopping_ || !ready.empty() || compaction_failed_ || sweep_due_;
            });
            if (stopping_) return {};
            // It would take what room there is, again and again.
            compacts = !std::exchange(compaction_failed_, false);
            sweep_due_ = false;
            is_thorough = std::exchange(sweep_is_thorough_, false);
            for (const auto& [queue, reclaim] : ready) {
                reclaims_.erase(queue);
                if (reclaim.deleted) deleted_.insert(queue);
            }
        }
        const Milliseconds begin = now();
        if (!ready.empty()) publish_floors(ready);
        LVT_TRY(sweep(is_thorough));
        LVT_TRY(find_gone());
        cold_.load()->let_compact_itself(compacts && compaction_fits(cold_bytes()));
        const Milliseconds pause = std::max(kReclaimInterval, (now() - begin) * kReclaimShare);
        Lock lock(mutex_);
        reclaimer_wake_.wait_for(lock, pause, [this] { return stopping_; });
    }
}

std::map<QueueUid, RocksStore::Reclaim> RocksStore::ready_reclaims() {
    std::map<QueueUid, Reclaim> ready;
    const Lsn durable = journal_.durable();
    for (const auto& [queue, reclaim] : reclaims_) {
        if (reclaim.after <= durable) ready[queue] = reclaim;
    }
    return ready;
}

/// Gives the floors to the filter before a sweep uses it.
void RocksStore::publish_floors(const std::map<QueueUid, Reclaim>& ready) {
    const std::lock_guard round(round_);
    auto live = std::make_shared<LiveIndex>(*this->live());
    for (const auto& [queue, reclaim] : ready) {
        if (reclaim.deleted || live->floor_of(queue) == 0) continue;
        Seq& floor = reclaimed_[queue];
        floor = std::max(floor, reclaim.floor);
        live->raise_floor(queue, floor);
    }
    for (const QueueUid queue : lanes_.queues()) live->set_high(queue, highest_retired(queue));
    const Lock lock(mutex_);
    live_ = live;
    cold_.load()->set_live(live);
}

Result<void> RocksStore::sweep(bool is_thorough) {
    const Result<bool> swept = cold_.load()->sweep(is_thorough);
    if (swept.has_value() && *swept) return {};
    if (swept.has_error()) {
        // ChunkDb has reported a full disk to on_error, which releases ballast for the next try.
        const ErrorKind kind = swept.error().kind;
        if (kind != ErrorKind::corrupt && kind != ErrorKind::no_space) return swept.error();
        if (kind == ErrorKind::corrupt) note_damage(swept.error());
    }
    const Lock lock(mutex_);
    sweep_due_ = true;
    sweep_is_thorough_ = sweep_is_thorough_ || is_thorough;
    return {};
}

Result<void> RocksStore::find_gone() {
    ChunkDb& db = *cold_.load();
    for (auto queue = deleted_.begin(); queue != deleted_.end();) {
        const auto cursor =
            db.scan(Space::messages, queue_key(*queue), queue_key(QueueUid{queue->value() + 1}));
        cursor->seek(queue_key(*queue));
        const Result<void> status = cursor->status();
        if (status.has_error() && status.error().kind != ErrorKind::corrupt) return status.error();
        if (status.has_error()) note_damage(status.error());
        const bool gone = status.has_value() && !cursor->valid();
        if (gone) {
            const Lock lock(mutex_);
            gone_.push_back(*queue);
        }
        queue = gone ? deleted_.erase(queue) : std::next(queue);
    }
    return {};
}

}  // namespace lvt::storage
