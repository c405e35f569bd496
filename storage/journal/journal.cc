#include "storage/journal/journal.h"

#include "protocol/base/assert.h"
#include "storage/named_thread.h"

#include <exception>
#include <utility>

namespace lvt::storage {
namespace {

/// One sync covers at most this much, so that a commit's latency stays bounded while much is written.
constexpr std::size_t kCommitBytesMax = 1024 * 1024;
/// What little follows goes along: the message whose large body has just been written, which somebody waits for.
constexpr std::size_t kTailBytesMax = 64 * 1024;

}  // namespace

Journal::Journal(Fs& fs, SegmentLogOptions options) : log_(fs, std::move(options)) {
    ASSERT(::sem_init(&bell_, 0, 0) == 0);
}

Journal::~Journal() {
    (void)close();
    ::sem_destroy(&bell_);
}

Result<Lsn> Journal::open(
    Lsn applied, const SegmentLog::Visit& visit, const SegmentLog::AcceptEnd& accept_end) {
    Result<Lsn> last = log_.open(applied, visit, accept_end);
    if (last.has_error()) return last;
    last_ = *last;
    durable_ = last->value();
    return last;
}

void Journal::start(Events events) {
    events_ = std::move(events);
    thread_ = named_thread("journal", [this] { run(); });
}

void Journal::append(Lsn lsn, Draft record) {
    bool wake = false;
    {
        const std::lock_guard lock(mutex_);
        ASSERT(lsn.value() == last_.value() + 1);
        last_ = lsn;
        // After a failure nothing is written, and nothing must pile up.
        if (failed_) return;
        pending_.push_back({lsn, std::move(record)});
        wake = std::exchange(waiting_, false);
    }
    if (wake) ::sem_post(&bell_);
}

void Journal::run() {
    Result<void> result;
    try {
        result = commit_all();
    } catch (const std::exception& exception) {
        result = error_of(exception, "the journal stops");
    }
    if (result.has_value()) return;
    {
        const std::lock_guard lock(mutex_);
        failed_ = result.error();
        pending_.clear();
    }
    events_.on_fatal(std::move(result).error());
}

Result<void> Journal::commit_all() {
    Commits taken;
    while (take(taken)) {
        LVT_TRY(commit(taken));
        taken.clear();
    }
    return durable() == Lsn{} ? Result<void>() : log_.write_mark(durable());
}

bool Journal::take(Commits& to) {
    for (;;) {
        {
            const std::lock_guard lock(mutex_);
            to.swap(pending_);
            waiting_ = to.empty() && !stopping_;
            if (!waiting_) return !to.empty();
        }
        ::sem_wait(&bell_);  // An interrupted wait only repeats the check.
    }
}

Result<void> Journal::commit(Commits& taken) {
    std::vector<SegmentLog::Commit> together;
    std::size_t bytes = 0;
    for (std::size_t i = 0; i < taken.size(); ++i) {
        bytes += taken[i].record.size();
        const bool seldom_read = taken[i].record.only_for && taken[i].record.is_short_lived;
        together.push_back({taken[i].lsn, std::move(taken[i].record).take(), seldom_read});
        const bool is_last = i + 1 == taken.size();
        if (!is_last && (bytes < kCommitBytesMax ||
                         bytes + taken[i + 1].record.size() <= kCommitBytesMax + kTailBytesMax))
            continue;
        LVT_TRY(sync(together));
        together.clear();
        bytes = 0;
    }
    return {};
}

Result<void> Journal::sync(std::span<const SegmentLog::Commit> commits) {
    LVT_TRY(log_.write(commits, durable()));
    LVT_TRY(log_.sync());
    const Lsn last = commits.back().lsn;
    durable_.store(last.value(), std::memory_order_release);
    events_.on_durable(last);
    return {};
}

Result<void> Journal::close() {
    if (thread_.joinable()) {
        {
            const std::lock_guard lock(mutex_);
            stopping_ = true;
        }
        ::sem_post(&bell_);
        thread_.join();
    }
    if (failed_) return *failed_;
    return {};
}

}  // namespace lvt::storage
