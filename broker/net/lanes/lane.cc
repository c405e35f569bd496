#include "broker/net/lanes/lane.h"

#include "protocol/base/assert.h"
#include "storage/named_thread.h"

#include <span>
#include <utility>

namespace lvt::broker {

namespace {

/// Exchanges with the core in one turn before other event sources get their share.
constexpr int kTurnRounds = 4;

/// Octets that one turn sends: some milliseconds. From then on those with more than a little to send wait for the next turn.
constexpr std::size_t kTurnSentBytes = 8 * 1024 * 1024;
constexpr std::size_t kLittleBytes = 16 * 1024;

/// After output was held in vain, so many reads send theirs at once.
constexpr int kUnheldReads = 16;

void append(EffectBatch& to, EffectBatch& from) {
    if (to.empty()) {
        to.swap(from);
        return;
    }
    for (LaneEffect& effect : from) to.push_back(std::move(effect));
    from.clear();
}

}  // namespace

Lane::Lane(
    LaneOptions options, CoreThread& core, const Clock& clock, LogSink& log, FatalHandler on_fatal)
    : options_(std::move(options)),
      core_(core),
      clock_(clock),
      log_(log),
      on_fatal_(std::move(on_fatal)),
      own_loop_(options_.on_core_thread ? nullptr : std::make_unique<EventLoop>()),
      context_{
          own_loop_ ? *own_loop_ : core.loop(),
          clock,
          core,
          options_.socket,
          options_.on_read,
          [this](SessionId reader, Time now) { end_of_read(reader, now); },
          [this](Time now) { end_of_turn(now); }},
      timer_(std::make_unique<LoopTimer>(context_.loop, [this] { on_timer(); })) {
    options_.session.set_cluster_name(advertised_);
}

Lane::~Lane() {
    stop();
    join();
    close_all();
}

void Lane::start() {
    if (!own_loop_) return;
    thread_ = named_thread("lane " + std::to_string(index()), [this] {
        run_guarded(*own_loop_, on_fatal_);
        close_all();
    });
}

void Lane::stop() {
    if (own_loop_) own_loop_->stop();
}

void Lane::stop_when_drained() {
    if (own_loop_) own_loop_->post([this] { own_loop_->stop(); });
}

void Lane::join() {
    if (thread_.joinable()) thread_.join();
}

void Lane::advertise(const Bytes& cluster_name) {
    if (cluster_name == advertised_) return;
    advertised_ = cluster_name;
    const auto rename = [this, cluster_name] { options_.session.set_cluster_name(cluster_name); };
    if (is_inline()) return rename();
    context_.loop.post(rename);
}

void Lane::adopt(Arrival&& arrival) {
    if (is_inline()) return open_session(std::move(arrival));
    // The socket is closed with the loop if the call never runs.
    context_.loop.post(
        [this, arrival = std::move(arrival)]() mutable { open_session(std::move(arrival)); });
}

void Lane::open_session(Arrival&& arrival) {
    const Time now = clock_.now();
    std::uint32_t slot = 0;
    if (free_slots_.empty()) {
        slot = static_cast<std::uint32_t>(drivers_.size());
        drivers_.emplace_back();
    } else {
        slot = free_slots_.back();
        free_slots_.pop_back();
    }
    const SessionId id{slot, next_epoch_++};
    PeerInfo peer{
        host_and_port(arrival.remote.address, arrival.remote.port),
        arrival.remote.loopback,
        host_and_port(arrival.local.address, arrival.local.port),
        std::move(arrival.tls_peer),
        std::move(arrival.admission),
        arrival.owner};
    auto session = arrival.make_session(
        {id, options_.session, pool_, random_, log_, commands_, std::move(peer), now, index()});
    drivers_[slot] = std::make_shared<ConnectionDriver>(
        context_, id, arrival.socket.release(), std::move(arrival.tls), std::move(session));
    connections_.fetch_add(1, std::memory_order_relaxed);
    drivers_[slot]->touch();
    if (TurnTap* const tap = core_.tap()) tap->on_accepted(id);
    end_of_turn(now);
}

void Lane::give(EffectBatch& batch) {
    if (is_inline()) {
        append(incoming_, batch);
        return;
    }
    bool was_empty = false;
    {
        const std::lock_guard lock(mailbox_mutex_);
        was_empty = mailbox_.empty();
        append(mailbox_, batch);
    }
    if (was_empty) context_.loop.post([this] { receive_effects(); });
}

void Lane::receive_effects() {
    {
        const std::lock_guard lock(mailbox_mutex_);
        incoming_.swap(mailbox_);
    }
    end_of_turn(clock_.now());
}

void Lane::resume_reading() {
    context_.loop.post([this] {
        context_.out_of_credit = false;
        touch_all();
    });
}

void Lane::look_again() {
    context_.loop.post([this] { touch_all(); });
}

void Lane::drop_connections(Drop which) {
    context_.loop.post([this, which] {
        const Time now = clock_.now();
        for (const auto& driver : drivers_)
            if (driver && (which == Drop::all || driver->is_lingering())) driver->drop(now);
        end_of_turn(now);
    });
}

void Lane::when_empty(std::function<void()> done) {
    context_.loop.post([this, done = std::move(done)] {
        awaiting_empty_.push_back(done);
        notify_if_empty();
    });
}

void Lane::notify_if_empty() {
    if (connection_count() > 0) return;
    for (const auto& done : std::exchange(awaiting_empty_, {})) done();
}

bool Lane::when_closed(std::weak_ptr<std::function<void()>> closed) {
    const std::lock_guard lock(mailbox_mutex_);
    if (is_closed_) return false;
    std::erase_if(awaiting_close_, [](const auto& one) { return one.expired(); });
    awaiting_close_.push_back(std::move(closed));
    return true;
}

void Lane::close_all() {
    std::vector<std::weak_ptr<std::function<void()>>> awaiting;
    {
        const std::lock_guard lock(mailbox_mutex_);
        is_closed_ = true;
        awaiting.swap(awaiting_close_);
    }
    for (const auto& one : awaiting)
        if (const auto closed = one.lock()) (*closed)();
    context_.touched.clear();
    for (auto& driver : drivers_) {
        if (driver) driver->close_socket();
        driver.reset();
    }
}

void Lane::touch_all() {
    for (const auto& driver : drivers_)
        if (driver) driver->touch();
    end_of_turn(clock_.now());
}

/// Each read has its own turn, so that the core sees the clients' input in its order. But sockets
/// that are ready together share their sends: output for other connections is held until a posted
/// turn. Asio polls once more before that turn, so holding pauses when no other read has come.
void Lane::end_of_read(SessionId reader, Time now) {
    holding_pays_ |= !context_.held.empty();
    if (unheld_reads_ > 0)
        --unheld_reads_;
    else
        context_.holds_for = reader;
    end_of_turn(now);
    context_.holds_for.reset();
}

void Lane::release_held() {
    if (!std::exchange(holding_pays_, false)) unheld_reads_ = kUnheldReads;
    for (const SessionId id : context_.held) {
        ConnectionDriver* const driver = find(id);
        if (!driver) continue;
        driver->is_held = false;
        driver->touch();
    }
    context_.held.clear();
}

void Lane::end_of_turn(Time now) {
    context_.sent_bytes = 0;
    if (!context_.holds_for && !context_.held.empty()) release_held();
    const auto is_done = [&] {
        return commands_.empty() && incoming_.empty() && context_.touched.empty();
    };
    for (int round = 0; round < kTurnRounds; ++round) {
        submit_commands(now);
        apply_effects(now);
        flush_touched(now);
        if (is_done()) break;
    }
    if (!queued_.empty()) flush_queued(now);
    if (is_done() && queued_.empty() && context_.held.empty()) return;
    if (std::exchange(turn_posted_, true)) return;
    context_.loop.post([this] {
        turn_posted_ = false;
        end_of_turn(clock_.now());
    });
}

void Lane::submit_commands(Time now) {
    if (commands_.empty()) return;
    const std::size_t bytes = std::exchange(context_.read_bytes, 0);
    if (is_inline()) {
        core_.exchange(options_.index, commands_, now);
    } else if (!core_.submit(options_.index, commands_, bytes)) {
        context_.out_of_credit = true;
    }
}

[[gnu::flatten]] void Lane::apply_effects(Time now) {
    applying_.swap(incoming_);
    for (std::span<LaneEffect> rest = applying_; !rest.empty();) {
        ConnectionDriver* const driver = find(session_of(rest.front()));
        rest = rest.subspan(driver ? driver->session().on_effects(rest, now) : 1);
        if (driver) driver->touch();
    }
    applying_.clear();
}

void Lane::flush_touched(Time now) {
    flushing_.swap(context_.touched);
    for (ConnectionDriver* const driver : flushing_) {
        driver->touched = false;
        const bool waits =
            context_.sent_bytes >= kTurnSentBytes && driver->unsent_bytes() > kLittleBytes;
        if (driver->in_queue || waits)
            queue(*driver);
        else
            flush(*driver, now);
    }
    flushing_.clear();
}

[[gnu::flatten]] void Lane::flush(ConnectionDriver& driver, Time now) {
    const bool more = driver.flush(now);
    if (driver.finished()) return release(driver);
    driver.wait();
    schedule(driver, now);
    if (more) queue(driver);
}

void Lane::queue(ConnectionDriver& driver) {
    if (std::exchange(driver.in_queue, true)) return;
    queued_.push_back(driver.id());
}

/// Once each, at most.
void Lane::flush_queued(Time now) {
    for (std::size_t left = queued_.size(); left > 0; --left) {
        ConnectionDriver* const driver = find(queued_.pop_front());
        if (!driver) continue;
        driver->in_queue = false;
        flush(*driver, now);
        if (context_.sent_bytes >= kTurnSentBytes) return;
    }
}

[[gnu::noinline]] void Lane::release(ConnectionDriver& driver) {
    driver.close_socket();
    const std::uint32_t slot = driver.id().slot;
    drivers_[slot].reset();
    free_slots_.push_back(slot);
    connections_.fetch_sub(1, std::memory_order_relaxed);
    notify_if_empty();
}

void Lane::schedule(ConnectionDriver& driver, Time now) {
    const std::optional<Milliseconds> deadline = driver.next_deadline();
    if (!deadline || (driver.scheduled && *driver.scheduled <= *deadline)) return;
    driver.scheduled = deadline;
    deadlines_.push({*deadline, driver.id().slot, driver.id().epoch});
    timer_->arm_at_latest(*deadline, now.monotonic);
}

void Lane::on_timer() {
    const Time now = clock_.now();
    while (!deadlines_.empty()) {
        const Deadline due = deadlines_.top();
        ConnectionDriver* const driver = find({due.slot, due.epoch});
        // Each connection that has gone would cause a wake-up otherwise.
        const bool is_wanted = driver && driver->scheduled == due.at;
        if (is_wanted && due.at > now.monotonic) break;
        deadlines_.pop();
        if (!is_wanted) continue;
        driver->scheduled.reset();
        driver->on_timer(now);
        driver->touch();  // it is scheduled anew when flushed
    }
    end_of_turn(now);
    if (!deadlines_.empty()) timer_->arm_at_latest(deadlines_.top().at, now.monotonic);
}

ConnectionDriver* Lane::find(SessionId session) {
    if (session.slot >= drivers_.size()) return nullptr;
    ConnectionDriver* const driver = drivers_[session.slot].get();
    return driver && driver->id() == session ? driver : nullptr;
}

}  // namespace lvt::broker
