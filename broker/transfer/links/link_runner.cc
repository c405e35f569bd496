#include "broker/transfer/links/link_runner.h"

#include "protocol/base/log_text.h"
#include "storage/named_thread.h"

#include <sys/socket.h>

#include <cerrno>
#include <cstring>

namespace lvt::broker {

namespace {

constexpr Milliseconds kRunnerTick{100};
constexpr Milliseconds kRunnerStopTick{5};
constexpr Milliseconds kRunnerStopTimeout{500};
constexpr Milliseconds kRetireTimeout{5000};
/// A link starts when earlier connections have closed, because their unacknowledged messages must
/// be requeued first. It does not wait longer than this.
constexpr Milliseconds kStartTimeout{3000};
constexpr Milliseconds kRateInterval{1000};
/// A link logs the same error at most once in this time.
constexpr Milliseconds kErrorLogInterval{60'000};

}  // namespace

struct LinkRunner::Entry {
    /// This starts when `link` has ended.
    std::optional<Wanted> next;
    Milliseconds start_at{0};
    /// Callbacks hold weak references to it.
    std::shared_ptr<LinkContext> context;
    std::unique_ptr<Link> link;
    /// It is set while the link retires.
    std::optional<Milliseconds> end_at;
    Report report;
    Milliseconds rate_since{0};
    std::uint64_t rate_base = 0;
    Milliseconds logged_at{0};
    bool logs_running = true;

    void end() {
        link.reset();
        context.reset();
        end_at.reset();
    }
};

LinkRunner::LinkRunner(Parts parts)
    : parts_(std::move(parts)), endpoints_(loop_, parts_.clock), timer_(loop_, [this] { tick(); }) {
    shared_->loop = &loop_;
    endpoints_.held_bytes_max = parts_.held_bytes_max;
    endpoints_.connect_local = [this](bool trusted) { return connect_local(trusted); };
    thread_ = named_thread("links", [this] { run_guarded(loop_, parts_.on_fatal); });
}

LinkRunner::~LinkRunner() { stop(); }

void LinkRunner::stop() {
    if (!thread_.joinable()) return;
    loop_.post([this] {
        tick();
        entries_.clear();
        stop_at_ = parts_.clock.now().monotonic + kRunnerStopTimeout;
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

void LinkRunner::apply(std::vector<Wanted> wanted, std::set<LinkId> defined) {
    const std::lock_guard lock(shared_->mutex);
    ++shared_->unapplied;
    shared_->idle = false;
    loop_.post([this, wanted = std::move(wanted), defined = std::move(defined)] {
        replace(wanted, defined);
        tick();
        const std::lock_guard applied(shared_->mutex);
        --shared_->unapplied;
    });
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
        const bool runs = entry->link && !entry->end_at;
        if (runs && entry->report.settings == one.plan.settings) {
            entry->link->update(one.plan);
            continue;
        }
        if (runs) {
            observe(*entry, now);
            entry->end();
        }
        if (!entry->next) entry->start_at = now.monotonic + kStartTimeout;
        entry->next = one;
    }
    for (const auto& [id, entry] : entries_) {
        if (kept.contains(id)) continue;
        entry->next.reset();
        if (!entry->link || entry->end_at) continue;
        entry->report = {};
        if (defined.contains(id)) {
            entry->end();
            continue;
        }
        entry->end_at = now.monotonic + kRetireTimeout;
        entry->link->retire([retiring = entry.get(), alive = std::weak_ptr(entry->context)] {
            if (!alive.expired()) retiring->end_at = Milliseconds(0);
        });
    }
}

void LinkRunner::start(Entry& entry, Time now) {
    const Wanted next = *std::exchange(entry.next, std::nullopt);
    // After a restart, the progress in memory is newer than the stored one.
    const bool continues = !entry.report.settings.empty() && !entry.report.finished &&
                           entry.report.source == next.plan.source;
    const TransferProgress progress = continues ? entry.report.progress : next.progress;
    LinkStatus status;
    status.id = next.plan.id;
    status.details = next.plan.details;
    status.changed_at = now.wall;
    entry = {};
    entry.report = {status, next.plan.settings, next.plan.source, progress, false};
    entry.rate_since = now.monotonic;
    entry.context =
        std::make_shared<LinkContext>(LinkContext{endpoints_, status, progress, {}, {}});
    entry.context->finish = [this, &entry] {
        entry.report.finished = true;
        loop_.post([this] {
            tick();
            parts_.core_loop.post(parts_.on_finished);
        });
    };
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
    entry.link = next.plan.start(*entry.context, next.plan);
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
    const auto log = [&](LogLevel level, ByteView text) {
        const LinkId& id = status.id;
        parts_.log.log(
            level,
            "{} '{}' in vhost '{}': {}",
            id.kind,
            log_text(id.name),
            log_text(id.vhost),
            text);
    };
    if (!status.error.empty()) {
        const Milliseconds pause =
            status.error == status.last_error ? kErrorLogInterval : kRateInterval;
        if (status.last_error.empty() || now.monotonic - entry.logged_at >= pause) {
            log(LogLevel::warning, status.error);
            entry.logged_at = now.monotonic;
            entry.logs_running = true;
        }
        status.last_error = status.error;
        status.last_error_at = now.wall;
    } else if (status.state == LinkState::running && std::exchange(entry.logs_running, false)) {
        log(LogLevel::info, "running");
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
    for (const auto& [id, entry] : entries_) {
        if (entry->end_at && now.monotonic >= *entry->end_at) entry->end();
        if (!entry->link && entry->next &&
            (*endpoints_.closing == 0 || now.monotonic >= entry->start_at))
            start(*entry, now);
        if (!entry->link || entry->end_at) continue;
        observe(*entry, now);
        reports.push_back(entry->report);
    }
    std::erase_if(entries_, [](const auto& one) { return !one.second->link && !one.second->next; });
    timer_.arm_at_latest(now.monotonic + kRunnerTick, now.monotonic);
    const std::lock_guard lock(shared_->mutex);
    shared_->reports.swap(reports);
    shared_->idle = entries_.empty() && *endpoints_.closing == 0;
}

}  // namespace lvt::broker
