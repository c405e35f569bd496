#include "storage/journal.h"

#include "protocol/base/assert.h"
#include "protocol/base/clock.h"
#include "storage/named_thread.h"

#include <algorithm>
#include <cerrno>
#include <ctime>
#include <exception>

namespace lvt::storage {
namespace {

/// One sync covers at most this much, so that a commit's latency stays bounded while much is written.
constexpr std::size_t kCommitBytesMax = 1024 * 1024;
/// What little follows goes along: the message whose large body has just been written, which somebody waits for.
constexpr std::size_t kTailBytesMax = 64 * 1024;
/// A commit up to this size may be a lone one.
constexpr std::size_t kLoneBytesMax = 8 * 1024;
/// Between two looks for a lone commit. The disk holds one up that both find.
constexpr Milliseconds kLookInterval{1};
/// Commits follow each other closely when it has slept so briefly so often. Others are worth no looks.
constexpr int kShortSleepsMin = 3;
/// In vain, one after the other: then it sleeps.
constexpr int kLooksMax = 4;
/// From one delay to the next there are at least so many commits: the journal's thread writes those that are missing itself.
constexpr std::uint64_t kCommitsBetweenDelays = 300;
/// ... and these in any case. A fast disk has a slow moment now and then.
constexpr std::uint64_t kRefusedMin = 10;

}  // namespace

Journal::Journal(Fs& fs, SegmentLogOptions options) : log_(fs, std::move(options)) {
    ASSERT(::sem_init(&bell_, 0, 0) == 0);
}

Journal::~Journal() {
    (void)close();
    ::sem_destroy(&bell_);
}

Result<Lsn> Journal::open(Lsn applied, const SegmentLog::Visit& visit) {
    Result<Lsn> last = log_.open(applied, visit);
    if (last.has_error()) return last;
    last_ = *last;
    durable_ = last->value();
    return last;
}

void Journal::start(Events events) {
    events_ = std::move(events);
    thread_ = named_thread("journal", [this] { guard([this] { return commit_all(); }); });
}

void Journal::append(Lsn lsn, Draft record) {
    bool wake = false;
    {
        const std::lock_guard lock(mutex_);
        ASSERT(lsn.value() == last_.value() + 1);
        last_ = lsn;
        // After a failure nothing is written, and nothing must pile up.
        if (failed_) return;
        lone_.likely = record.size() <= kLoneBytesMax;
        has_lone_commit_ =
            lone_.likely && state_ == State::watches && lone_.refused == 0 && pending_.empty();
        pending_.push_back({lsn, std::move(record)});
        if (!has_lone_commit_) wake = std::exchange(state_, State::writes) != State::writes;
        if (wake) look_at_once();
    }
    if (wake) ::sem_post(&bell_);
}

void Journal::write_lone_commit() {
    has_lone_commit_ = false;
    Commits taken;
    {
        const std::lock_guard lock(mutex_);
        // The thread may have found it.
        if (state_ != State::watches || pending_.empty()) return;
        taken.swap(pending_);
        lone_.under_way = true;
        ++lone_.begun;
        if (look_at_) put_look_off();
    }
    guard([&] { return commit(taken); });
    const std::lock_guard lock(mutex_);
    lone_.under_way = false;
}

void Journal::pass_lone_commit_on() {
    has_lone_commit_ = false;
    {
        const std::lock_guard lock(mutex_);
        if (state_ == State::writes || pending_.empty()) return;
        state_ = State::writes;
        look_at_once();
    }
    ::sem_post(&bell_);
}

void Journal::guard(const std::function<Result<void>()>& work) {
    Result<void> result;
    try {
        result = work();
    } catch (const std::exception& exception) {
        result = Error{ErrorKind::io, std::string("the journal stops: ") + exception.what()};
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
    {
        const std::lock_guard lock(mutex_);
        if (failed_) return {};
    }
    return durable() == Lsn{} ? Result<void>() : log_.write_mark(durable());
}

bool Journal::take(Commits& to) {
    bool looked = false;
    for (;;) {
        State state = State::writes;
        bool waits_for_watchdog = false;
        {
            const std::lock_guard lock(mutex_);
            look_at_.reset();
            if (failed_) return false;
            if (!lone_.under_way) {
                to.swap(pending_);
                if (!to.empty() && lone_.refused > 0) --lone_.refused;
                if (!to.empty() || stopping_) {
                    state_ = State::writes;
                    return !to.empty();
                }
            }
            const bool commits_go_on = looked && lone_.seen != lone_.begun;
            state = state_ = next_state(looked);
            waits_for_watchdog = state == State::watches && commits_go_on && watchdog_.works();
            if (waits_for_watchdog) put_look_off();
        }
        if (state == State::sleeps) wait_for_bell();
        if (state == State::writes) events_.on_held_up();
        if (waits_for_watchdog) watchdog_.wait();
        looked = waits_for_watchdog || (state == State::watches && watch());
    }
}

Journal::State Journal::next_state(bool looked) {
    if (state_ == State::watches && !looked) return State::watches;
    const bool same = std::exchange(lone_.seen, lone_.begun) == lone_.begun;
    if (state_ == State::watches && same && lone_.under_way) {
        const std::uint64_t since = lone_.begun - std::exchange(lone_.delayed, lone_.begun);
        const std::uint64_t missing =
            kCommitsBetweenDelays - std::min(since - 1, kCommitsBetweenDelays);
        lone_.refused = static_cast<int>(std::max(missing, kRefusedMin));
        return State::writes;
    }
    if (lone_.under_way) return State::watches;
    looks_ = same && state_ == State::watches ? looks_ + 1 : 0;
    const bool more = state_ == State::watches ? looks_ < kLooksMax
                                               : lone_.likely && short_sleeps_ >= kShortSleepsMin;
    return more && lone_.refused == 0 && events_.on_held_up ? State::watches : State::sleeps;
}

void Journal::wait_for_bell() {
    const SystemClock clock;
    const Milliseconds before = clock.now().monotonic;
    ::sem_wait(&bell_);  // an interrupted wait is a look in vain
    const bool was_short = clock.now().monotonic - before <= 2 * kLookInterval;
    short_sleeps_ = was_short ? short_sleeps_ + 1 : 0;
}

void Journal::put_look_off() {
    lone_.seen = lone_.begun;
    const Milliseconds at = SystemClock().now().monotonic + 3 * kLookInterval;
    if (std::exchange(look_at_, at) != at) watchdog_.set(at);
}

void Journal::look_at_once() {
    if (std::exchange(look_at_, std::nullopt)) watchdog_.set(Milliseconds(0));
}

bool Journal::watch() {
    // A semaphore cannot wait on the clock that SystemClock reads.
    timespec now{};
    ::clock_gettime(CLOCK_MONOTONIC, &now);
    const auto until = std::chrono::seconds(now.tv_sec) + 2 * kLookInterval +
                       std::chrono::floor<Milliseconds>(std::chrono::nanoseconds(now.tv_nsec));
    const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(until);
    const timespec at{seconds.count(), std::chrono::nanoseconds(until - seconds).count()};
    return ::sem_clockwait(&bell_, CLOCK_MONOTONIC, &at) != 0 && errno == ETIMEDOUT;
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
            look_at_once();
        }
        ::sem_post(&bell_);
        thread_.join();
    }
    if (failed_) return *failed_;
    return {};
}

}  // namespace lvt::storage
