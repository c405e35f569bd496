#include "broker/links/runtime/link_runner.h"

#include "protocol/base/log_text.h"
#include "storage/named_thread.h"

#include <sys/socket.h>

#include <cerrno>
#include <cstring>

namespace lvt::broker {

namespace {

constexpr Milliseconds kRunnerTick{100};
constexpr Milliseconds kRunnerStopTick{10};
constexpr Milliseconds kRunnerStopTimeout{500};
/// A link that ends waits this long for its open confirms, or that long if the broker stops.
constexpr Milliseconds kWindDownTimeout{10'000};
constexpr Milliseconds kLastWindDownTimeout{5000};
constexpr Milliseconds kRetireTimeout{5000};
/// A link starts when earlier connections have closed, because their unacknowledged messages must
/// be requeued first. It does not wait longer than this.
constexpr Milliseconds kStartTimeout{3000};
constexpr int kRoundsBeforeSkip = 8;
constexpr Milliseconds kRateInterval{1000};
/// A link logs the same error at most once in this time.
constexpr Milliseconds kErrorLogInterval{60'000};
// These divide the memory watermark into the limits of EndpointContext. A body may be in memory
// four times: at the source with its successor, in the link, and at the destination.
constexpr std::uint64_t kHeldDivisor = 16;
constexpr std::uint64_t kBodyDivisor = 4;
constexpr std::uint64_t kBodyLimitMin = 16 * 1024 * 1024;
constexpr std::uint64_t kAssumedWatermark = 1024 * 1024 * 1024;

}  // namespace

struct LinkRunner::Entry {
    /// This starts when `link` has ended.
    std::optional<Wanted> next;
    Milliseconds start_at{0};
    /// Callbacks hold weak references to it.
    std::shared_ptr<LinkContext> context;
    std::unique_ptr<Link> link;
    /// A link that ends first winds down, and then retires if its definition was removed.
    enum class Phase : std::uint8_t { running, winding_down, retiring } phase = Phase::running;
    bool is_removed = false;
    /// The present phase ends at this time at the latest.
    Milliseconds end_at = Milliseconds::max();
    Report report;
    Milliseconds rate_since{0};
    std::uint64_t rate_base = 0;
    Milliseconds logged_at{0};
    bool logs_running = true;
    std::optional<Milliseconds> warned_at;

    bool runs() const { return link && phase == Phase::running; }
    void begin_end(Milliseconds deadline) {
        if (phase == Phase::running) phase = Phase::winding_down;
        end_at = std::min(end_at, deadline);
    }
};

LinkRunner::LinkRunner(Parts parts)
    : parts_(std::move(parts)), endpoints_(loop_, parts_.clock), timer_(loop_, [this] { tick(); }) {
    shared_->loop = &loop_;
    endpoints_.spill_place.directory = parts_.spill_directory;
    endpoints_.spill_place.allowance_bytes = parts_.spill_allowance_bytes;
    endpoints_.spill_place.measure_stated = parts_.stated_volume;
    endpoints_.connect_local = [this](bool trusted) { return connect_local(trusted); };
    thread_ = named_thread("links", [this] { run_guarded(loop_, parts_.on_fatal); });
}

LinkRunner::~LinkRunner() { stop(); }

void LinkRunner::stop() {
    if (!thread_.joinable()) return;
    loop_.post([this] {
        tick();
        is_stopping_ = true;
        for (const auto& [id, entry] : entries_) {
            entry->next.reset();
            entry->begin_end(parts_.clock.now().monotonic + kLastWindDownTimeout);
        }
        tick();
    });
    thread_.join();
    const std::lock_guard lock(shared_->mutex);
    shared_->loop = nullptr;
}

Result<OwnedFd> LinkRunner::connect_local(bool trusted) const {
    int ends[2];
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) != 0)
        return Error{ErrorKind::io, std::string("cannot connect: ") + std::strerror(errno)};
    parts_.core_loop.post([serve = parts_.serve,
                           end = std::make_shared<OwnedFd>(ends[0]),
                           trusted] { serve(std::move(*end), trusted); });
    return OwnedFd(ends[1]);
}

void LinkRunner::set_limits(std::uint64_t watermark) {
    endpoints_.held_bytes_max = (watermark > 0 ? watermark : kAssumedWatermark) / kHeldDivisor;
    endpoints_.body_bytes_max =
        watermark > 0 ? std::max(watermark / kBodyDivisor, kBodyLimitMin) : UINT64_MAX;
}

void LinkRunner::apply(
    std::vector<Wanted> wanted, std::set<LinkId> defined, std::uint64_t watermark,
    std::uint64_t disk_alarm_bytes) {
    const std::lock_guard lock(shared_->mutex);
    ++shared_->unapplied;
    shared_->idle = false;
    loop_.post([this,
                wanted = std::move(wanted),
                defined = std::move(defined),
                watermark,
                disk_alarm_bytes] {
        set_limits(watermark);
        endpoints_.spill_place.alarm_bytes = disk_alarm_bytes;
        replace(wanted, defined);
        tick();
        const std::lock_guard applied(shared_->mutex);
        --shared_->unapplied;
    });
}

void LinkRunner::skip_delays(Milliseconds duration) {
    std::function<void()> skip = [this, duration] {
        for (const auto& [link, shorten] : endpoints_.delay_skippers) shorten(duration);
    };
    // The loop polls its sockets between two posts. So a link first notices a connection that has
    // just been lost, and the delay that this begins is shortened too.
    for (int round = 0; round < kRoundsBeforeSkip; ++round)
        skip = [this, then = std::move(skip)] { loop_.post(then); };
    loop_.post(std::move(skip));
}

std::vector<LinkRunner::Report> LinkRunner::reports() const {
    const std::lock_guard lock(shared_->mutex);
    return shared_->reports;
}

bool LinkRunner::is_idle() const {
    const std::lock_guard lock(shared_->mutex);
    return shared_->idle && shared_->unapplied == 0;
}

void LinkRunner::replace(const std::vector<Wanted>& wanted, const std::set<LinkId>& defined) {
    const Time now = parts_.clock.now();
    std::set<LinkId> kept;
    for (const Wanted& one : wanted) {
        kept.insert(one.plan.id);
        std::unique_ptr<Entry>& entry = entries_[one.plan.id];
        if (!entry) entry = std::make_unique<Entry>();
        const bool runs = entry->runs();
        if (runs && entry->report.settings == one.plan.settings) {
            if (one.is_durable) entry->context->stored_queues = one.progress.queues;
            entry->link->update(one.plan);
            continue;
        }
        if (runs) {
            observe(*entry, now);
            entry->begin_end(now.monotonic + kWindDownTimeout);
        }
        if (!entry->next) entry->start_at = now.monotonic + kStartTimeout;
        entry->next = one;
    }
    for (const auto& [id, entry] : entries_) {
        if (kept.contains(id)) continue;
        entry->next.reset();
        if (!entry->link) continue;
        entry->report = {};
        entry->is_removed = entry->is_removed || !defined.contains(id);
        entry->begin_end(now.monotonic + kWindDownTimeout);
    }
}

void LinkRunner::continue_end(Entry& entry, Time now) {
    if (entry.phase == Entry::Phase::winding_down) {
        if (!entry.link->wind_down() && now.monotonic < entry.end_at) return;
        entry.report.progress = entry.context->progress;
        entry.end_at = now.monotonic;
        if (entry.is_removed && !is_stopping_) {
            entry.phase = Entry::Phase::retiring;
            entry.end_at = now.monotonic + kRetireTimeout;
            entry.link->retire([&entry, alive = std::weak_ptr(entry.context)] {
                if (!alive.expired()) entry.end_at = Milliseconds(0);
            });
        }
    }
    if (now.monotonic < entry.end_at) return;
    entry.link.reset();
    entry.context.reset();
    entry.start_at = now.monotonic + kStartTimeout;
}

void LinkRunner::start(Entry& entry, Time now) {
    const Wanted next = *std::exchange(entry.next, std::nullopt);
    // After a restart, the progress in memory is newer than the stored one.
    LinkProgress progress = entry.report.settings.empty() ? next.progress : entry.report.progress;
    if (entry.report.finished) progress.transfer = {};
    progress = carry_over(std::move(progress), next.plan.source, next.plan.stream);
    LinkStatus status;
    status.id = next.plan.id;
    status.details = next.plan.details;
    status.changed_at = now.wall;
    entry = {};
    entry.report = {status, next.plan.settings, progress, false};
    entry.rate_since = now.monotonic;
    entry.context =
        std::make_shared<LinkContext>(LinkContext{endpoints_, source_turns_, status, progress});
    if (next.is_durable) entry.context->stored_queues = next.progress.queues;
    entry.context->store_progress = [this] {
        loop_.post([this] {
            tick();
            parts_.core_loop.post(parts_.on_change);
        });
    };
    entry.context->finish = [&entry] {
        entry.report.finished = true;
        entry.context->store_progress();
    };
    entry.context->warn = [this, &entry](const std::string& text) { warn(entry, text); };
    entry.context->ask_core = [this, alive = std::weak_ptr(entry.context)](auto read) {
        parts_.core_loop.post(
            [shared = shared_, &core = parts_.core, alive, read = std::move(read)] {
                const std::function<void()> then = read(core);
                const std::lock_guard lock(shared->mutex);
                if (!shared->loop || !then) return;
                shared->loop->post([alive, then] {
                    if (!alive.expired()) then();
                });
            });
    };
    if (!next.plan.warning.empty()) log(status.id, LogLevel::warning, next.plan.warning);
    entry.link = next.plan.start(*entry.context, next.plan);
}

void LinkRunner::log(const LinkId& id, LogLevel level, ByteView text) const {
    parts_.log.log(
        level, "{} '{}' in vhost '{}': {}", id.kind, log_text(id.name), log_text(id.vhost), text);
}

void LinkRunner::warn(Entry& entry, const std::string& text) const {
    const Time now = parts_.clock.now();
    LinkStatus& status = entry.context->status;
    status.last_error = log_text(text, kLogLineMax);
    status.last_error_at = now.wall;
    if (entry.warned_at && now.monotonic - *entry.warned_at < kRateInterval) return;
    entry.warned_at = now.monotonic;
    log(status.id, LogLevel::warning, status.last_error);
}

void LinkRunner::observe(Entry& entry, Time now) const {
    entry.link->refresh();
    LinkStatus& status = entry.context->status;
    const LinkStatus& before = entry.report.status;
    if (status.state != before.state) status.changed_at = now.wall;
    if (status.forwarded != before.forwarded) status.last_message_at = now.wall;
    if (const Milliseconds span = now.monotonic - entry.rate_since; span >= kRateInterval) {
        const auto ms = static_cast<std::uint64_t>(span.count());
        status.rate = ((status.forwarded - entry.rate_base) * 1000 + ms / 2) / ms;
        entry.rate_base = status.forwarded;
        entry.rate_since = now.monotonic;
    }
    if (!status.error.empty()) {
        const Milliseconds pause =
            status.error == status.last_error ? kErrorLogInterval : kRateInterval;
        if (status.last_error.empty() || now.monotonic - entry.logged_at >= pause) {
            log(status.id, LogLevel::warning, status.error);
            entry.logged_at = now.monotonic;
            entry.logs_running = true;
        }
        status.last_error = status.error;
        status.last_error_at = now.wall;
    } else if (status.state == LinkState::running && std::exchange(entry.logs_running, false)) {
        log(status.id, LogLevel::info, "running");
    }
    entry.report.status = status;
    entry.report.progress = entry.context->progress;
}

void LinkRunner::tick() {
    const Time now = parts_.clock.now();
    const bool closed = *endpoints_.closing == 0;
    if (stop_at_) {
        if (closed || now.monotonic >= *stop_at_) return loop_.stop();
        return timer_.arm_at_latest(now.monotonic + kRunnerStopTick, now.monotonic);
    }
    std::vector<Report> reports;
    bool is_any_ending = false;
    for (const auto& [id, entry] : entries_) {
        if (entry->link && !entry->runs()) continue_end(*entry, now);
        if (!entry->link && entry->next &&
            (*endpoints_.closing == 0 || now.monotonic >= entry->start_at))
            start(*entry, now);
        if (entry->runs()) observe(*entry, now);
        is_any_ending = is_any_ending || (entry->link && !entry->runs());
        if (entry->runs() || (is_stopping_ && !entry->report.settings.empty()))
            reports.push_back(entry->report);
    }
    if (is_stopping_ && !is_any_ending) stop_at_ = now.monotonic + kRunnerStopTimeout;
    // A destination at this broker has a copy of each message that it has not confirmed.
    memory_bytes_ =
        2 * endpoints_.held_bytes + source_turns_.loaded_bytes + source_turns_.waiting_bytes;
    endpoints_.spill_place.measure();
    spilled_bytes_ = endpoints_.spill_place.used_bytes;
    std::erase_if(entries_, [this](const auto& one) {
        return !one.second->link && !one.second->next && !is_stopping_;
    });
    const Milliseconds pause = is_stopping_ || is_any_ending ? kRunnerStopTick : kRunnerTick;
    timer_.arm_at_latest(now.monotonic + pause, now.monotonic);
    const std::lock_guard lock(shared_->mutex);
    shared_->reports.swap(reports);
    shared_->idle = entries_.empty() && *endpoints_.closing == 0;
}

}  // namespace lvt::broker
