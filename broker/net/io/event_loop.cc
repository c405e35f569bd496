#include "broker/net/io/event_loop.h"

#include "protocol/base/owned_fd.h"

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <span>
#include <system_error>
#include <utility>
#include <vector>

namespace lvt::broker {

namespace {

constexpr std::size_t kEventsAtOnce = 128;
constexpr std::uint32_t kEnded = EPOLLERR | EPOLLHUP;
/// After a slow work that kept more than one waiting: so many are not done alone.
constexpr int kShyFor = 200;
/// A slow work waits for the handlers of so many events, and is still done alone: a publish and an acknowledgement come together.
constexpr std::size_t kEventsBeforeSlowWork = 2;
/// What a slow work posts itself, and one other.
constexpr std::size_t kPostedMax = 2;

/// In an event's data: the descriptor below, its life above.
std::uint64_t event_key(int fd, std::uint32_t life) {
    return std::uint64_t{life} << 32 | static_cast<std::uint32_t>(fd);
}

int descriptor_of(const epoll_event& event) {
    return static_cast<int>(event.data.u64 & 0xffff'ffff);
}

[[noreturn]] void throw_errno(const char* what) {
    throw std::system_error(errno, std::generic_category(), what);
}

OwnedFd checked(int fd, const char* what) {
    if (fd < 0) throw_errno(what);
    return OwnedFd(fd);
}

struct Timer {
    std::function<void()> handler;
    /// By the caller's clock, and by the loop's.
    std::optional<Milliseconds> armed;
    Milliseconds due{0};
};

}  // namespace

/// Descriptors are watched level-triggered, and stay so while the same wait is made again: a connection that is served turn after turn costs
/// no system call but epoll_wait. What nobody waits for any more is taken back when it is reported.
struct EventLoop::Impl {
    struct Watch {
        std::shared_ptr<SocketEvents> reader;
        std::shared_ptr<SocketEvents> writer;
        /// What the kernel was asked for.
        std::uint32_t interest = 0;
        /// Grows when the descriptor is closed: events that tell of an earlier one are not for the next of that number.
        std::uint32_t life = 0;
        bool patient = false;
    };

    Impl();
    ~Impl();

    void run();
    void post(std::function<void()> handler);
    void stop();
    void stand_in();

    bool is_over() const { return stopped || stand_in_recalled; }
    void run_handlers();
    /// Waits for events, and answers how many there are.
    std::size_t wait(std::array<epoll_event, kEventsAtOnce>& events);
    /// True where it was done here and now.
    bool do_slow_work(bool alone);
    /// Those that a slow work would keep waiting, or has: not of patient sockets, nor of `but`.
    std::size_t count_impatient(std::span<const epoll_event> events, int but) const;

    Watch& watch(int fd);
    void ask(int fd, std::uint32_t interest);
    /// Nothing more is told of it.
    void forget(int fd);
    void dispatch(const epoll_event& event);
    void run_posted();
    void let_go();

    Milliseconds now() const { return clock.now().monotonic; }
    void arm(Timer& timer);
    void disarm(const Timer& timer) { std::erase(timers, &timer); }
    void run_timers();
    void set_alarm(Milliseconds now);

    SystemClock clock;
    OwnedFd epoll;
    /// Rung where the loop sleeps. Edge-triggered, so that nobody has to read it; so is the alarm.
    OwnedFd bell;
    OwnedFd alarm;
    std::optional<Milliseconds> alarm_at;
    /// Few.
    std::vector<Timer*> timers;
    /// By descriptor.
    std::vector<Watch> watches;
    /// They may be in the middle of a call: let go of between two.
    std::vector<std::shared_ptr<SocketEvents>> dropped;

    std::atomic<bool> stopped{false};
    std::atomic<bool> sleeping{false};
    std::mutex mutex;
    std::vector<std::function<void()>> posted;  // guarded by mutex
    std::atomic<bool> any_posted{false};
    std::vector<std::function<void()>> running;

    struct SlowWork {
        std::function<void(bool alone)> work;
        bool wanted = false;
        /// The descriptor whose handler wanted it last.
        int wanted_by = -1;
        int shy = 0;
        // Guarded by mutex.
        bool under_way = false;
        bool stood_in = false;
        std::condition_variable stand_in_left;
    } slow;
    std::atomic<bool> stand_in_recalled{false};
};

EventLoop::Impl::Impl()
    : epoll(checked(::epoll_create1(EPOLL_CLOEXEC), "epoll_create1")),
      bell(checked(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK), "eventfd")),
      alarm(
          checked(::timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK), "timerfd_create")) {
    for (const OwnedFd* const own : {&bell, &alarm}) {
        epoll_event event{EPOLLIN | EPOLLET, {.u64 = event_key(own->get(), 0)}};
        if (::epoll_ctl(epoll.get(), EPOLL_CTL_ADD, own->get(), &event) != 0)
            throw_errno("epoll_ctl");
    }
}

EventLoop::Impl::~Impl() {
    for (Watch& one : watches)
        for (auto* const waiter : {&one.reader, &one.writer})
            if (*waiter) dropped.push_back(std::move(*waiter));
    // Whoever is let go of may close other sockets, and post.
    while (!dropped.empty() || !posted.empty() || !running.empty()) {
        const auto waiters = std::exchange(dropped, {});
        const auto handlers = std::exchange(posted, {});
        const auto rest = std::exchange(running, {});
    }
}

void EventLoop::Impl::run() { run_handlers(); }

[[gnu::flatten]] void EventLoop::Impl::run_handlers() {
    std::array<epoll_event, kEventsAtOnce> events;
    bool is_busy = false;
    while (!is_over()) {
        run_posted();
        if (is_over()) return;
        const bool has_worked = slow.wanted && do_slow_work(!is_busy && !any_posted);
        // What came of it goes first.
        if (has_worked) run_posted();
        const std::size_t count = wait(events);
        const std::span<const epoll_event> ready(events.data(), count);
        if (has_worked && count_impatient(ready, slow.wanted_by) > 1) slow.shy = kShyFor;
        is_busy =
            count > kEventsBeforeSlowWork && count_impatient(ready, -1) > kEventsBeforeSlowWork;
        for (std::size_t i = 0; i < count && !stopped; ++i) {
            if (slow.wanted && is_busy) do_slow_work(false);
            const bool was_wanted = slow.wanted;
            dispatch(events[i]);
            if (slow.wanted && !was_wanted) slow.wanted_by = descriptor_of(events[i]);
        }
        let_go();
    }
}

std::size_t EventLoop::Impl::wait(std::array<epoll_event, kEventsAtOnce>& events) {
    // post() and stop() set one flag and look at the other, and so does this.
    sleeping = !slow.wanted;
    const bool sleeps = !any_posted && !slow.wanted;
    if (is_over()) return 0;
    const int count = ::epoll_wait(epoll.get(), events.data(), events.size(), sleeps ? -1 : 0);
    sleeping.store(false, std::memory_order_relaxed);
    return static_cast<std::size_t>(std::max(count, 0));
}

std::size_t EventLoop::Impl::count_impatient(std::span<const epoll_event> events, int but) const {
    return static_cast<std::size_t>(std::ranges::count_if(events, [&](const epoll_event& event) {
        const int fd = descriptor_of(event);
        if (fd == but || fd == alarm.get() || fd == bell.get()) return false;
        return !watches[static_cast<std::size_t>(fd)].patient;
    }));
}

[[gnu::noinline]] bool EventLoop::Impl::do_slow_work(bool alone) {
    slow.wanted = false;
    if (slow.shy > 0) {
        --slow.shy;
        alone = false;
    }
    {
        const std::lock_guard lock(mutex);
        // Called by a stand-in: the loop's own thread is not back yet.
        if (slow.under_way)
            alone = false;
        else
            slow.under_way = alone;
    }
    slow.work(alone);
    if (!alone) return false;
    std::unique_lock lock(mutex);
    slow.under_way = false;
    if (slow.stood_in) {
        stand_in_recalled = true;
        if (sleeping.exchange(false)) ::eventfd_write(bell.get(), 1);
        slow.stand_in_left.wait(lock, [this] { return !slow.stood_in; });
        stand_in_recalled = false;
    }
    if (posted.size() > kPostedMax) slow.shy = kShyFor;
    return true;
}

void EventLoop::Impl::stand_in() {
    struct Leave {
        Impl& loop;
        ~Leave() {
            const std::lock_guard lock(loop.mutex);
            loop.slow.stood_in = false;
            loop.slow.stand_in_left.notify_one();
        }
    };
    {
        const std::lock_guard lock(mutex);
        if (!slow.under_way) return;
        slow.stood_in = true;
    }
    const Leave leave{*this};
    run_handlers();
}

void EventLoop::Impl::run_posted() {
    if (!any_posted) return;
    {
        const std::lock_guard lock(mutex);
        running.swap(posted);
        any_posted = false;
    }
    for (auto& handler : running) {
        std::exchange(handler, nullptr)();
        if (stopped) return;
    }
    running.clear();
    let_go();
}

void EventLoop::Impl::let_go() {
    // Who is destroyed may close other sockets.
    while (!dropped.empty()) std::exchange(dropped, {}).clear();
}

[[gnu::noinline]] void EventLoop::Impl::post(std::function<void()> handler) {
    {
        const std::lock_guard lock(mutex);
        posted.push_back(std::move(handler));
        any_posted = true;
    }
    if (sleeping.exchange(false)) ::eventfd_write(bell.get(), 1);
}

void EventLoop::Impl::stop() {
    stopped = true;
    if (sleeping.exchange(false)) ::eventfd_write(bell.get(), 1);
}

void EventLoop::Impl::dispatch(const epoll_event& event) {
    const int fd = descriptor_of(event);
    if (fd == bell.get()) return;
    if (fd == alarm.get()) return run_timers();
    const std::uint32_t life = event.data.u64 >> 32;
    // A call may close any socket, and others may grow `watches`.
    const auto take = [&](std::shared_ptr<SocketEvents> Watch::*who, std::uint32_t bits) {
        Watch& one = watches[static_cast<std::size_t>(fd)];
        const bool told = one.life == life && (event.events & (bits | kEnded)) != 0;
        return told ? std::exchange(one.*who, nullptr) : nullptr;
    };
    const auto reader = take(&Watch::reader, EPOLLIN);
    if (reader) reader->on_readable();
    const auto writer = take(&Watch::writer, EPOLLOUT);
    if (writer) writer->on_writable();
    const Watch& one = watches[static_cast<std::size_t>(fd)];
    if (reader || writer || one.life != life) return;
    ask(fd, (one.reader ? EPOLLIN : 0u) | (one.writer ? EPOLLOUT : 0u));
}

EventLoop::Impl::Watch& EventLoop::Impl::watch(int fd) {
    const auto index = static_cast<std::size_t>(fd);
    if (index >= watches.size()) watches.resize(index + 1);
    return watches[index];
}

void EventLoop::Impl::ask(int fd, std::uint32_t interest) {
    Watch& one = watch(fd);
    if (one.interest == interest) return;
    const int change = one.interest == 0 ? EPOLL_CTL_ADD
                       : interest == 0   ? EPOLL_CTL_DEL
                                         : EPOLL_CTL_MOD;
    epoll_event event{interest, {.u64 = event_key(fd, one.life)}};
    if (::epoll_ctl(epoll.get(), change, fd, &event) != 0) throw_errno("epoll_ctl");
    one.interest = interest;
}

void EventLoop::Impl::forget(int fd) {
    // A socket that nobody has waited for may be none of this thread's.
    if (static_cast<std::size_t>(fd) >= watches.size()) return;
    Watch& one = watch(fd);
    // Not left to close(): a process that is about to be started may hold it a little longer.
    if (one.interest != 0) ::epoll_ctl(epoll.get(), EPOLL_CTL_DEL, fd, nullptr);
    one.interest = 0;
    one.patient = false;
    ++one.life;
    for (auto* const waiter : {&one.reader, &one.writer})
        if (*waiter) dropped.push_back(std::exchange(*waiter, nullptr));
}

[[gnu::noinline]] void EventLoop::Impl::arm(Timer& timer) {
    if (std::ranges::find(timers, &timer) == timers.end()) timers.push_back(&timer);
    if (!alarm_at || timer.due < *alarm_at) set_alarm(now());
}

[[gnu::noinline]] void EventLoop::Impl::run_timers() {
    // Handlers that arm a timer leave the alarm to the end of this.
    alarm_at = Milliseconds::min();
    const Milliseconds at = now();
    // Each may arm, or destroy, any of them. One that is due again at once waits for its turn.
    for (std::size_t left = timers.size(); left > 0; --left) {
        const auto next =
            std::ranges::find_if(timers, [&](const auto* timer) { return timer->due <= at; });
        if (next == timers.end()) break;
        Timer& timer = **next;
        timers.erase(next);
        timer.armed.reset();
        timer.handler();
        if (stopped) return;
    }
    alarm_at.reset();
    if (!timers.empty()) set_alarm(now());
}

void EventLoop::Impl::set_alarm(Milliseconds now) {
    const Timer* const first =
        *std::ranges::min_element(timers, {}, [](const auto* timer) { return timer->due; });
    alarm_at = first->due;
    // Zero would turn it off.
    const Milliseconds left = std::max(first->due - now, Milliseconds(0));
    const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(left);
    itimerspec value{};
    value.it_value.tv_sec = seconds.count();
    value.it_value.tv_nsec = std::chrono::nanoseconds(left - seconds).count() + 1;
    ::timerfd_settime(alarm.get(), 0, &value, nullptr);
}

EventLoop::EventLoop() : impl_(std::make_unique<Impl>()) {}

EventLoop::~EventLoop() = default;

void EventLoop::run() { impl_->run(); }

void EventLoop::stop() { impl_->stop(); }

void EventLoop::post(std::function<void()> handler) { impl_->post(std::move(handler)); }

void EventLoop::set_slow_work(std::function<void(bool)> work) {
    impl_->slow.work = std::move(work);
}

void EventLoop::want_slow_work() { impl_->slow.wanted = true; }

void EventLoop::stand_in() { impl_->stand_in(); }

struct WatchedSocket::Impl {
    EventLoop::Impl& loop;
    int fd;
};

WatchedSocket::WatchedSocket(EventLoop& loop, int fd) : impl_(new Impl{*loop.impl_, fd}) {}

WatchedSocket::~WatchedSocket() { close(); }

int WatchedSocket::fd() const { return impl_->fd; }

void WatchedSocket::wait_readable(std::shared_ptr<SocketEvents> events) {
    if (impl_->fd < 0) return;
    EventLoop::Impl::Watch& watch = impl_->loop.watch(impl_->fd);
    watch.reader = std::move(events);
    impl_->loop.ask(impl_->fd, watch.interest | EPOLLIN);
}

void WatchedSocket::wait_writable(std::shared_ptr<SocketEvents> events) {
    if (impl_->fd < 0) return;
    EventLoop::Impl::Watch& watch = impl_->loop.watch(impl_->fd);
    watch.writer = std::move(events);
    impl_->loop.ask(impl_->fd, watch.interest | EPOLLOUT);
}

void WatchedSocket::set_patient() {
    if (impl_->fd >= 0) impl_->loop.watch(impl_->fd).patient = true;
}

void WatchedSocket::close() {
    if (const int fd = release(); fd >= 0) ::close(fd);
}

int WatchedSocket::release() {
    const int fd = std::exchange(impl_->fd, -1);
    if (fd >= 0) impl_->loop.forget(fd);
    return fd;
}

struct LoopTimer::Impl {
    EventLoop::Impl& loop;
    Timer timer;
};

LoopTimer::LoopTimer(EventLoop& loop, std::function<void()> handler)
    : impl_(new Impl{*loop.impl_, {std::move(handler), std::nullopt}}) {}

LoopTimer::~LoopTimer() { impl_->loop.disarm(impl_->timer); }

void LoopTimer::arm_at_latest(Milliseconds deadline, Milliseconds now) {
    Timer& timer = impl_->timer;
    if (timer.armed && *timer.armed <= deadline) return;
    timer.armed = deadline;
    // Relative, so that whose clock `now` is does not matter. One more millisecond: clocks are read in whole ones.
    timer.due = impl_->loop.now() + std::max(deadline - now + Milliseconds(1), Milliseconds(0));
    impl_->loop.arm(timer);
}

}  // namespace lvt::broker
