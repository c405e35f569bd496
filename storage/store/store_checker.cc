#include "storage/store/store_checker.h"

#include "storage/named_thread.h"
#include "storage/rocksdb/table_check.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace lvt::storage {
namespace {

/// The mark is at most this much older than the journal.
constexpr Milliseconds kEndMarkInterval{200};
/// After each step, a verification pauses this many times as long as the step took.
constexpr int kVerifyPauseFactor = 9;
constexpr Milliseconds kLongestCheckerWait = std::chrono::hours(24);

Milliseconds checker_now() { return SystemClock().now().monotonic; }

}  // namespace

void StoreChecker::start(Parts parts) {
    parts_ = std::move(parts);
    thread_ = named_thread("store checker", [this] { run(); });
}

void StoreChecker::stop() {
    {
        const std::lock_guard lock(mutex_);
        stopping_ = true;
        wake_.notify_one();
    }
    if (!thread_.joinable()) return;
    thread_.join();
    if (is_mark_behind()) parts_.mark->advance(Lsn{durable_});
    for (const Done& done : std::exchange(repairs_, {}))
        done(Error{ErrorKind::io, "the broker stops"});
}

void StoreChecker::on_durable(Lsn lsn) {
    durable_ = lsn.value();
    if (!awaits_commit_ || !awaits_commit_.exchange(false)) return;
    const std::lock_guard lock(mutex_);
    wake_.notify_one();
}

void StoreChecker::repair(Done done) {
    std::unique_lock lock(mutex_);
    if (stopping_) {
        lock.unlock();
        return done(Error{ErrorKind::io, "the broker stops"});
    }
    repairs_.push_back(std::move(done));
    wake_.notify_one();
}

bool StoreChecker::is_mark_behind() const {
    return parts_.mark != nullptr && parts_.mark->value() < Lsn{durable_};
}

void StoreChecker::run() {
    Milliseconds next_step = Milliseconds::max();
    if (parts_.interval > Milliseconds{0})
        next_step = checker_now() + (parts_.verifies_at_start ? Milliseconds{0} : parts_.interval);
    for (;;) {
        const bool marks = is_mark_behind();
        if (marks) parts_.mark->advance(Lsn{durable_});
        if (checker_now() >= next_step) {
            const Milliseconds pause = verify_next();
            next_step = checker_now() + pause;
        }
        std::unique_lock lock(mutex_);
        const Milliseconds wait =
            std::min(next_step - checker_now(), marks ? kEndMarkInterval : kLongestCheckerWait);
        awaits_commit_ = !marks && parts_.mark != nullptr;
        wake_.wait_for(lock, wait, [&] {
            return stopping_ || !repairs_.empty() || (!marks && is_mark_behind());
        });
        if (stopping_) return;
        if (repairs_.empty()) continue;
        const Done done = std::move(repairs_.front());
        repairs_.pop_front();
        lock.unlock();
        done(parts_.repair());
    }
}

Milliseconds StoreChecker::verify_next() {
    const Milliseconds begin = checker_now();
    if (!pass_) {
        pass_.emplace();
        if (ChunkDb* const db = parts_.tables()) pass_->tables = db->tables();
        if (parts_.read_journal) pass_->journal_after = Lsn{};
    }
    Result<void> verified;
    if (!pass_->tables.empty()) {
        verified = verify_table(pass_->tables.back());
        pass_->tables.pop_back();
    } else if (const std::optional<Lsn> after = pass_->journal_after) {
        const Result<std::optional<Lsn>> read = parts_.read_journal(*after);
        if (read.has_error()) verified = read.error();
        pass_->journal_after = read.has_value() ? *read : std::nullopt;
    } else {
        pass_.reset();
        return parts_.interval;
    }
    // Other errors, such as a lack of file descriptors, say nothing about the data.
    if (verified.has_error() && verified.error().kind == ErrorKind::corrupt)
        parts_.on_damage(verified.error());
    return (checker_now() - begin) * kVerifyPauseFactor;
}

Result<void> StoreChecker::verify_table(const Path& table) const {
    Result<void> checked = check_table(table);
    if (checked.has_value()) return checked;
    // A compaction may have deleted the table.
    const std::vector<Path> live = parts_.tables()->tables();
    return std::ranges::find(live, table) == live.end() ? Result<void>() : checked;
}

}  // namespace lvt::storage
