#include "storage/store/store_reader.h"

#include <algorithm>

namespace lvt::storage {
namespace {

constexpr std::size_t kVerifiedAtOnceBytes = 4 << 20;
/// Cursors stay open this long for the next read.
constexpr Milliseconds kCursorLinger{50};

}  // namespace

Result<void> StoreReader::recover(Lsn retired, Lsn last, RecoveryVisitor& visitor) {
    retired_ = retired;
    LVT_TRY(recovered_.recover(sources(), retired, last, visitor));
    index_bytes_ = recovered_.index().memory_bytes();
    return {};
}

void StoreReader::start() {
    thread_.start("store reader", store_, [this] { return run(); });
}

void StoreReader::read(const ColdRead& read) {
    follow_journal();
    thread_.tell([&] { reads_.push_back(read); });
}

void StoreReader::wake_to_follow() {
    thread_.tell([this] { to_follow_ = true; });
}

void StoreReader::forget(Lsn retired) {
    const std::lock_guard no_reads(recovered_mutex_);
    retired_ = retired;
    recovered_.forget(retired);
    index_bytes_ = recovered_.index().memory_bytes();
}

Result<std::uint64_t> StoreReader::live_bytes(const LiveIndex& live) {
    const std::lock_guard lock(recovered_mutex_);
    LVT_TRY(follow());
    return recovered_.index().live_bytes(live);
}

JournalReader::Sources StoreReader::sources() {
    const auto retired_piece =
        [this](std::uint64_t body_id, std::uint32_t part) -> Result<std::optional<Bytes>> {
        ChunkDb* const db = cold_.db();
        if (db == nullptr) return std::optional<Bytes>();
        Result<std::optional<Bytes>> value =
            db->get(ChunkDb::Space::bodies, body_key({BodyRef::Source::pieces, body_id, part}));
        if (value.has_error() || !*value) return value;
        LVT_TRY_ASSIGN(const BodyPart body, decode_body_part(**value));
        return std::optional<Bytes>(Bytes(body.bytes));
    };
    return {
        [this](Lsn after, Lsn last, const CommitVisitor& visit) -> Result<void> {
            for (const LargeCommits::Range& range :
                 cold_.large_commits().with_messages({after, last}))
                LVT_TRY(journal_.log().read(range.after, range.last, visit));
            return {};
        },
        [this](std::span<const JournalSlice> slices, const SliceVisitor& visit) {
            return journal_.log().read(slices, visit);
        },
        retired_piece};
}

void StoreReader::follow_journal() {
    followed_ = journal_.durable().value();
    if (outlines_.start()) wake_to_follow();
}

Result<void> StoreReader::run() {
    const auto has_work = [this] { return store_.is_stopping() || to_follow_ || !reads_.empty(); };
    for (;;) {
        if (cold_reader_.has_cursors()) cold_reader_.close_outdated_cursors(*cold_.db());
        StoreThread::Lock lock(thread_.mutex);
        if (cold_reader_.has_cursors() && !thread_.wake.wait_for(lock, kCursorLinger, has_work)) {
            lock.unlock();
            cold_reader_.close_cursors();
            continue;
        }
        thread_.wake.wait(lock, has_work);
        if (store_.is_stopping()) return {};
        if (std::exchange(to_follow_, false)) {
            lock.unlock();
            const std::lock_guard no_retirement(recovered_mutex_);
            LVT_TRY(follow());
            continue;
        }
        const ColdRead read = std::move(reads_.front());
        reads_.pop_front();
        lock.unlock();
        LVT_TRY_ASSIGN(ColdBatch batch, find(read));
        batch.is_replay = read.is_replay;
        batch.purpose = read.purpose;
        store_.events().on_read(std::move(batch));
    }
}

Result<void> StoreReader::follow() {
    const JournalReader::Sources from = sources();
    // This is loaded first, so that no commit up to it still has its outline in the feed.
    const Lsn wanted{followed_.load()};
    for (const CommitOutline& outline : outlines_.take(journal_.durable()))
        LVT_TRY(recovered_.follow(from, outline));
    LVT_TRY(recovered_.follow(from, wanted));
    index_bytes_ = recovered_.index().memory_bytes();
    if (recovered_.index().is_too_large()) on_too_slow_();
    return {};
}

Result<ColdBatch> StoreReader::find(const ColdRead& read) {
    ColdRead rest = read;
    for (;;) {
        Result<ColdBatch> recovered = find_recovered(rest);
        if (recovered.has_error()) return recovered;
        ChunkDb* const db = cold_.db();
        if (db != nullptr) {
            ColdRead older = rest;
            older.to = recovered->covered;
            Result<ColdBatch> stored = cold_reader_.read(
                *db, cold_.lanes().get(read.queue), older, [this] { return cold_.live(); });
            if (stored.has_error() && stored.error().kind == ErrorKind::corrupt) {
                store_.note_damage(stored.error());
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

Result<ColdBatch> StoreReader::find_recovered(const ColdRead& read) {
    const std::lock_guard lock(recovered_mutex_);
    LVT_TRY(follow());
    const Seq first = recovered_.index().first(read.queue).value_or(read.to);
    if (read.from < first) return ColdBatch{read.queue, read.from, {}, std::min(first, read.to)};
    Result<ColdBatch> batch = recovered_.read(sources(), read, [this] { return cold_.live(); });
    // Reading the journal again and again costs more than sorting it by queues once.
    if (recovered_.wasted_more_than(2 * journal_.log().bytes())) on_too_slow_();
    return batch;
}

Result<std::optional<Lsn>> StoreReader::read_some(Lsn after) {
    const std::lock_guard no_retirement(recovered_mutex_);
    after = std::max(after, retired_);
    const Lsn last = journal_.durable();
    if (after >= last) return std::optional<Lsn>();
    std::size_t bytes = 0;
    std::optional<Lsn> paused_at;
    const Result<void> read =
        journal_.log().read(after, last, [&](Lsn lsn, ByteView record) -> Result<void> {
            bytes += record.size();
            if (bytes < kVerifiedAtOnceBytes) return {};
            // Only an error ends the read early.
            paused_at = lsn;
            return Error{};
        });
    if (read.has_error() && !paused_at) return read.error();
    return paused_at;
}

}  // namespace lvt::storage
