#include "storage/store/retirer.h"

#include "protocol/base/assert.h"

#include <algorithm>

namespace lvt::storage {
namespace {

constexpr Milliseconds kWatchInterval{500};
/// A store is quiet if it gets less than this in each interval.
constexpr std::uint64_t kQuietBytes = std::uint64_t{64} << 10;
/// It gives space back after this time, and one more millisecond for each queue in a snapshot.
constexpr Milliseconds kQuietTime{1500};
constexpr std::uint64_t kRoundDivisor = 32;
/// A quiet store keeps a journal in which at most one byte in this many belongs to no live message.
constexpr std::uint64_t kSparseShare = 8;
/// Smaller tables are not worth a snapshot.
constexpr std::uint64_t kUntidyTableBytes = std::uint64_t{8} << 20;

}  // namespace

void Retirer::start() {
    thread_.tell([this] {
        applied_ = cold_.applied_at_start();
        table_bytes_ = cold_.bytes();
    });
    thread_.start("store retirer", store_, [this] { return run(); });
}

void Retirer::on_durable() {
    const Lock lock(thread_.mutex);
    if (has_work() || (!is_watching_ && is_untidy())) thread_.wake.notify_one();
}

void Retirer::on_read() {
    const Lock lock(thread_.mutex);
    quiet_for_ = {};
}

void Retirer::provide_snapshot(StateSnapshot snapshot) {
    thread_.tell([&] {
        ASSERT(round_ && snapshot.as_of >= round_->wanted);
        provided_ = std::move(snapshot);
    });
}

void Retirer::retire_up_to(Lsn last) {
    thread_.tell([&] { early_ = std::max(early_, last); });
}

void Retirer::relieve(Relief relief) {
    thread_.tell([&] { add_relief(relief); });
}

void Retirer::add_relief(Relief relief) {
    if (!relief_) relief_ = Relief();
    relief_->empties_journal |= relief.empties_journal;
    relief_->empties_sparse_journal |= relief.empties_sparse_journal;
    relief_->is_thorough |= relief.is_thorough;
}

void Retirer::fill_ballast() {
    thread_.tell([this] { ballast_grows_ = true; });
}

std::optional<Lsn> Retirer::needed_target() const {
    if (early_ > applied_ && early_ <= journal_.durable()) return early_;
    return journal_.log().target_of_retirement();
}

bool Retirer::can_retire() const { return provided_ && provided_->as_of <= journal_.durable(); }

bool Retirer::has_work() const { return round_ ? can_retire() : relief_ || needed_target(); }

bool Retirer::is_untidy() const {
    const SegmentLog& log = journal_.log();
    return relieved_ < journal_.durable() &&
           (table_bytes_ > kUntidyTableBytes || log.bytes() + log.spare_bytes() > kSegmentBytesMax);
}

Result<void> Retirer::run() {
    for (;;) {
        ballast_.fill();
        Lock lock(thread_.mutex);
        await_work(lock);
        if (store_.is_stopping()) return {};
        if (std::exchange(ballast_grows_, false) || !has_work()) continue;
        if (round_)
            LVT_TRY(finish_round(lock));
        else
            begin_round(lock);
    }
}

void Retirer::await_work(Lock& lock) {
    const auto awaited = [this] { return store_.is_stopping() || ballast_grows_ || has_work(); };
    thread_.wake.wait(lock, [&] { return awaited() || ballast_.is_used() || is_untidy(); });
    is_watching_ = true;
    if (!thread_.wake.wait_for(lock, kWatchInterval, awaited)) count_quiet_time();
    is_watching_ = false;
}

void Retirer::count_quiet_time() {
    const std::uint64_t total = ledger_.total_bytes();
    const bool is_quiet = total - std::exchange(seen_bytes_, total) < kQuietBytes;
    quiet_for_ = is_quiet && !round_ ? quiet_for_ + kWatchInterval : Milliseconds(0);
    if (quiet_for_ < kQuietTime + Milliseconds(queue_count_) || !is_untidy()) return;
    quiet_for_ = {};
    add_relief({.empties_sparse_journal = journal_.log().bytes() > kSegmentBytesMax});
}

void Retirer::begin_round(Lock& lock) {
    const Lsn durable = journal_.durable();
    const std::optional<Relief> relief = std::exchange(relief_, std::nullopt);
    const Lsn needed = std::max(needed_target().value_or(applied_), applied_);
    // A cluster member writes its logs again for each new goal, so the goal must be within reach.
    const Lsn first =
        std::min(journal_.log().next_segment_end(applied_).value_or(durable), durable);
    const bool fits =
        ledger_.can_write(ledger_.reserved_bytes(first), true, journal_.log().bytes());
    const bool empties = relief && (relief->empties_journal || relief->empties_sparse_journal);
    const Lsn goal = empties ? (fits ? durable : first) : applied_;
    const Lsn wanted = std::max(needed, goal);
    const bool has_news =
        relief && cold_.db() != nullptr && (relief->is_thorough ? swept_ : relieved_) < durable;
    if (wanted > applied_ || has_news) {
        round_ = {needed, wanted, relief};
        lock.unlock();
        return store_.events().on_want_snapshot(wanted);
    }
    if (relief) relieved_ = durable;
    lock.unlock();
    // A segment may have been sealed after all of it was retired.
    give_back(wanted, relief.has_value());
}

Result<bool> Retirer::is_journal_sparse(const StateSnapshot& snapshot) const {
    const std::uint64_t bytes = journal_.log().bytes();
    LVT_TRY_ASSIGN(const std::uint64_t live_bytes, reader_.live_bytes(LiveIndex(snapshot.queues)));
    return live_bytes < bytes - bytes / kSparseShare;
}

Lsn Retirer::choose_target(const Round& round, const StateSnapshot& snapshot) const {
    std::uint64_t live_bytes = 0;
    for (const QueueState& queue : snapshot.queues)
        live_bytes += queue.live_bytes + queue.live_messages * Draft::kPlaceBytes;
    // New commits take the free space meanwhile, and segments come back only at the end. So a round
    // copies one segment, which the working area covers, or a small part of what is free.
    const Result<std::uint64_t> free = store_.free_bytes();
    const std::uint64_t round_bytes_max = free.has_value() ? *free / kRoundDivisor : UINT64_MAX;
    Lsn target = applied_;
    while (target < round.wanted) {
        const std::optional<Lsn> end = journal_.log().next_segment_end(target);
        const Lsn next = std::min(end.value_or(round.wanted), round.wanted);
        const bool is_first = target == applied_;
        const std::uint64_t bytes = std::min(ledger_.reserved_bytes(next), live_bytes);
        const bool fits = is_first
                              ? round.needed > applied_ ||
                                    ledger_.can_write(bytes, next == end, journal_.log().bytes())
                              : bytes <= round_bytes_max;
        if (!fits) break;
        target = next;
    }
    return target;
}

Result<void> Retirer::finish_round(Lock& lock) {
    const StateSnapshot snapshot = *std::exchange(provided_, std::nullopt);
    Round round = *round_;
    // Only this thread changes applied_.
    lock.unlock();
    const Relief relief = round.relief.value_or(Relief());
    if (relief.empties_sparse_journal && !relief.empties_journal) {
        LVT_TRY_ASSIGN(const bool is_sparse, is_journal_sparse(snapshot));
        if (!is_sparse) round.wanted = round.needed;
    }
    const Lsn target = choose_target(round, snapshot);
    const bool advances = target > applied_;
    // Without a retirement the snapshot is not stored, so it must not be ahead of the journal. A
    // crash would bring back a queue without its tables.
    const bool is_used = advances || (cold_.db() != nullptr && !snapshot.is_ahead_of_journal);
    if (is_used) LVT_TRY(cold_.retire(applied_, target, snapshot));
    const std::uint64_t table_bytes = cold_.bytes();
    lock.lock();
    thread_.wake.wait(lock, [this] { return store_.is_stopping() || !is_journal_held_; });
    if (store_.is_stopping()) return {};
    applied_ = target;
    table_bytes_ = table_bytes;
    queue_count_ = snapshot.queues.size();
    round_.reset();
    const bool goes_on = round.relief && advances && target < round.wanted;
    if (round.relief && !advances && snapshot.is_ahead_of_journal) {
        add_relief(relief);
    } else if (round.relief && !goes_on) {
        relieved_ = snapshot.as_of;
        if (relief.is_thorough) swept_ = snapshot.as_of;
    }
    lock.unlock();
    if (is_used) on_retired_(target, relief.is_thorough);
    give_back(target, round.relief.has_value());
    store_.events().on_retired(target);
    if (!goes_on) return {};
    // A relief keeps its goal, so that all its rounds share one checkpoint.
    lock.lock();
    const Lsn needed = std::max(needed_target().value_or(target), target);
    const Lsn wanted = std::max(needed, round.wanted);
    round_ = {needed, wanted, round.relief};
    lock.unlock();
    store_.events().on_want_snapshot(wanted);
    return {};
}

void Retirer::give_back(Lsn target, bool drops_spares) {
    journal_.log().recycle(target);
    if (drops_spares) journal_.log().drop_spares();
    ledger_.on_retired(target);
}

Lsn Retirer::hold_journal() {
    const Lock lock(thread_.mutex);
    is_journal_held_ = true;
    return applied_;
}

void Retirer::release_journal() {
    thread_.tell([this] { is_journal_held_ = false; });
}

}  // namespace lvt::storage
