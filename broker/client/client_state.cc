#include "broker/client/client_state.h"

#include "broker/client/host_process.h"

#include <fmt/format.h>
#include <pthread.h>

#include <algorithm>

namespace lvt::api {

namespace {

/// Names a client whose handler or callback this thread is running.
struct GuardedCall {
    const ClientState* client;
    const GuardedCall* outer;
};
thread_local const GuardedCall* innermost_call = nullptr;

/// Returns how many forks lie between the first call and this process. Unlike getpid(), it costs
/// no system call.
unsigned count_forks() {
    static std::atomic<unsigned> forks = 0;
    [[maybe_unused]] static const int registered =
        ::pthread_atfork(nullptr, nullptr, [] { ++forks; });
    return forks.load(std::memory_order_relaxed);
}

/// flush() stops waiting for callbacks that make no progress for this long, since they may need a
/// lock that its caller holds.
constexpr Milliseconds kCallbackWaitMax{1000};

Error forked_error() { return {"the client belongs to the parent process", ErrorCode::closed}; }

/// A task for the host's executor. Whoever claims it first may run it.
struct Offer {
    std::function<void()> task;
    std::atomic<bool> is_claimed = false;
    /// The executor has called it within offer(). Only that thread uses the flag.
    bool was_inlined = false;
};
thread_local const Offer* current_offer = nullptr;

/// Returns false and keeps the task if the executor throws, or runs the task at once. This thread
/// holds locks and may be the core's, so that would stop or deadlock the broker.
bool offer(const leveret::Executor& executor, std::function<void()>& task) {
    const auto offered = std::make_shared<Offer>();
    offered->task = std::exchange(task, nullptr);
    const Offer* const outer = std::exchange(current_offer, offered.get());
    bool is_taken = false;
    try {
        executor([offered] {
            if (current_offer == offered.get())
                offered->was_inlined = true;
            else if (!offered->is_claimed.exchange(true))
                std::exchange(offered->task, nullptr)();
        });
        is_taken = !offered->was_inlined;
    } catch (...) {
        is_taken = false;
    }
    current_offer = outer;
    if (is_taken || offered->is_claimed.exchange(true)) return true;
    task = std::exchange(offered->task, nullptr);
    return false;
}

}  // namespace

Result<leveret::Client> start_client(std::unique_ptr<Host> host, leveret::ClientOptions options) {
    if (options.timeout <= Milliseconds(0)) return invalid("the timeout must be positive");
    if (options.max_unconfirmed == 0 || options.max_unconfirmed_bytes == 0)
        return invalid("the limits of unconfirmed messages must not be 0");
    if (options.connect_in_background && !options.reconnect)
        return invalid("connect_in_background needs reconnect");
    options.timeout = std::min(options.timeout, kWaitMax);
    const auto state = std::make_shared<ClientState>(std::move(host), std::move(options));
    leveret::Client client = Access::client(state);
    if (const Result<void> connected = state->connect(); !connected) return connected.error();
    return client;
}

ClientState::ClientState(std::unique_ptr<Host> host, leveret::ClientOptions options)
    : executor_(std::exchange(options.executor, nullptr)),
      listeners_(
          std::make_shared<Listeners>(Listeners{
              std::exchange(options.on_error, nullptr),
              std::exchange(options.on_connected, nullptr),
              std::exchange(options.on_disconnected, nullptr)})),
      options_(std::move(options)),
      fork_count_(count_forks()),
      host_(std::move(host)),
      engine_(
          *host_, options_,
          {.on_error = [this](const Error& error) { report(error); },
           .on_connection = [this](const auto& loss) { on_connection(loss); },
           .on_end = [this](const Error& error) { on_end(error); }}) {}

void ClientState::on_end(const Error& error) {
    // The engine is still at work, so the client must outlive the loop's current handler.
    host_->loop().post([self = shared_from_this()] {});
    const std::lock_guard lock(mutex_);
    ending_ = Error{error.message, ErrorCode::closed};
    loop_thread_ = std::thread::id();
    changed_.notify_all();
}

bool ClientState::is_forked() const { return count_forks() != fork_count_; }

Result<void> ClientState::check_may_wait() const {
    if (loop_thread_.load() != std::this_thread::get_id() || is_forked()) return {};
    return invalid("a call that waits is not allowed on the broker's own thread");
}

Result<void> ClientState::connect() {
    self_ = shared_from_this();
    const auto on_gone = [weak = weak_from_this()] {
        if (const auto self = weak.lock()) self->on_host_gone();
    };
    if (!host_->start(on_gone)) on_gone();
    return await<void>([this](Engine& engine, Done done) {
        engine.add(publisher_);
        engine.add(requester_);
        engine.connect(std::move(done));
    });
}

void ClientState::on_host_gone() {
    // After an orderly stop, the end of the connection has been reported already.
    if (engine_.is_ready()) {
        const Error loss{"the broker has stopped", ErrorCode::disconnected};
        report(loss);
        on_connection(loss);
    }
    engine_.end({"the broker has stopped", ErrorCode::closed});
    drain();
}

template <class Item>
void ClientState::enqueue(Item&& work) {
    mailbox_.emplace_back(std::forward<Item>(work));
    // The lock keeps the loop from going away.
    if (mailbox_.size() == 1) {
        host_->loop().post([weak = weak_from_this()] {
            const auto self = weak.lock();
            if (!self) return;
            self->drain();
            self->host_->flush();
        });
    }
}

Result<void> ClientState::post(std::function<void()> task) {
    if (is_forked()) return forked_error();
    const std::lock_guard lock(mutex_);
    if (ending_) return *ending_;
    enqueue(std::move(task));
    return {};
}

void ClientState::drain() {
    {
        const std::lock_guard lock(mutex_);
        working_.swap(mailbox_);
        is_draining_ = true;
        if (!ending_) loop_thread_.store(std::this_thread::get_id(), std::memory_order_relaxed);
    }
    for (Work& work : working_) perform(work);
    working_.clear();
    const std::lock_guard lock(mutex_);
    is_draining_ = false;
    if (ending_) changed_.notify_all();
}

void ClientState::perform(Work& work) {
    if (auto* const publication = std::get_if<Publication>(&work)) {
        publisher_->publish(std::move(*publication));
    } else if (auto* const settlement = std::get_if<Settlement>(&work)) {
        apply_in_order(*settlement);
    } else {
        std::get<std::function<void()>>(work)();
    }
}

void ClientState::apply_in_order(Settlement& settlement) {
    AckOrder& order = publisher_->ack_order();
    const bool removes =
        settlement.verdict == Verdict::ack || settlement.verdict == Verdict::discard;
    if (!removes || !order.must_wait(settlement.thread)) return apply(settlement);
    const Received& delivery = settlement.delivery;
    const auto token = delivery.source->channel->pending_acks.add(delivery.message->properties());
    order.wait(settlement.thread, [this, token, held = settlement](bool has_lost_message) mutable {
        if (has_lost_message) held.verdict = Verdict::retry;
        apply(held);
    });
}

void ClientState::apply(Settlement& settlement) {
    Received& delivery = settlement.delivery;
    if (const auto& hook = delivery.source->before_verdict) {
        const bool is_held = settlement.verdict == Verdict::retry &&
                             delivery.source->broker_delay(delivery, settlement.delay).count() > 0;
        hook(is_held ? Verdict::postpone : settlement.verdict);
    }
    if (settlement.verdict == Verdict::retry)
        start_retry(engine_, std::make_shared<Received>(std::move(delivery)), settlement.delay);
    else
        delivery.source->settle(delivery, settlement.verdict);
}

Abort ClientState::commit(Commit commit, std::thread::id thread, const Done& done) {
    AckOrder& order = publisher_->ack_order();
    if (commit.deliveries.empty() || !order.must_wait(thread))
        return start_commit(engine_, std::move(commit), done);
    struct Waiting {
        Commit commit;
        /// It is empty once the commit is started or given up.
        Done done;
        Abort abort_started = {};
    };
    const auto waiting = std::make_shared<Waiting>(std::move(commit), done);
    auto give_up = [this, waiting](const Error& error) {
        if (waiting->abort_started) return waiting->abort_started(error);
        for (auto& delivery : std::exchange(waiting->commit.deliveries, {}))
            start_retry(engine_, std::move(delivery));
        if (waiting->done) std::exchange(waiting->done, nullptr)(error);
    };
    order.wait(thread, [this, waiting, give_up](bool has_lost_message) {
        if (has_lost_message)
            give_up(
                {"nothing is committed, since an earlier publish has failed", ErrorCode::nacked});
        if (!waiting->done) return;
        waiting->abort_started = start_commit(
            engine_, std::move(waiting->commit), std::exchange(waiting->done, nullptr));
    });
    return give_up;
}

std::uint64_t ClientState::publish(
    Result<Outgoing>&& encoded, leveret::WhenFull when_full, Done done) {
    if (is_forked()) encoded = forked_error();
    if (!encoded) {
        done(encoded.error());
        return 0;
    }
    const std::size_t size = encoded->size();
    const Milliseconds deadline = clock_.now().monotonic + options_.timeout;
    const auto has_room = [&] {
        return ending_ || when_full == leveret::WhenFull::exceed ||
               (unconfirmed_ < options_.max_unconfirmed &&
                unconfirmed_bytes_ < options_.max_unconfirmed_bytes);
    };
    std::unique_lock lock(mutex_);
    const auto gets_room = [&] {
        // The broker's thread that logs may be the one that would make room.
        return check_may_wait() && !is_in_host_callback() &&
               changed_.wait_for(lock, options_.timeout, has_room);
    };
    if ((!has_room() && !gets_room()) || ending_) {
        const Error error = ending_.value_or(
            Error{"timeout: earlier messages are still unconfirmed", ErrorCode::timeout});
        lock.unlock();
        done(error);
        return 0;
    }
    ++unconfirmed_;
    unconfirmed_bytes_ += size;
    enqueue(
        Publication{
            .message = std::move(*encoded),
            .deadline = deadline,
            .done = std::move(done),
            .ticket = ++last_ticket_});
    return last_ticket_;
}

/// A request is no result of a job, so no ack waits for it.
Abort ClientState::publish_request(Outgoing message, Done done) {
    std::unique_lock lock(mutex_);
    ++unconfirmed_;
    unconfirmed_bytes_ += message.size();
    const std::uint64_t ticket = ++last_ticket_;
    lock.unlock();
    const Milliseconds deadline = engine_.now() + options_.timeout;
    publisher_->publish({std::move(message), deadline, std::move(done), std::thread::id(), ticket});
    return [this, ticket](const Error& error) { publisher_->withdraw(ticket, error); };
}

/// Publishers that wait are woken once for each batch of confirms.
void ClientState::on_finished(std::size_t bytes) {
    finished_bytes_ += bytes;
    if (++finished_ > 1) return;
    engine_.defer([weak = weak_from_this()] {
        const auto self = weak.lock();
        if (!self) return;
        {
            const std::lock_guard lock(self->mutex_);
            self->unconfirmed_ -= std::exchange(self->finished_, 0);
            self->unconfirmed_bytes_ -= std::exchange(self->finished_bytes_, 0);
        }
        self->changed_.notify_all();
    });
}

void ClientState::flush(const Done& done) {
    const Result<void> posted = post([this, done] { publisher_->flush(done); });
    if (!posted) done(posted);
}

Result<void> ClientState::flush_callbacks() {
    for (const auto count = callbacks_.posted();
         callbacks_.wait_for_tasks(count, kCallbackWaitMax);)
        continue;
    const std::lock_guard lock(executor_mutex_);
    for (const auto& untold : untold_)
        if (const auto error = untold.lock()) return *error;
    return {};
}

void ClientState::note_untold(const std::shared_ptr<const Error>& error) {
    if (is_forked()) return;
    const std::lock_guard lock(executor_mutex_);
    while (!untold_.empty() && untold_.front().expired()) untold_.pop_front();
    untold_.push_back(error);
}

Abort ClientState::get(
    const Bytes& queue, Milliseconds wait, Finished<std::optional<leveret::Delivery>> done) {
    using Got = std::optional<leveret::Delivery>;
    auto convert = [this, done = std::move(done)](Result<std::shared_ptr<Received>> got) {
        done(got.transform([this](const std::shared_ptr<Received>& one) {
            return one ? Got(Access::delivery(one, shared_from_this())) : Got();
        }));
    };
    return start_get(engine_, get_sources_, queue, wait, std::move(convert));
}

bool ClientState::settle(Received& delivery, Verdict verdict, std::optional<Milliseconds> delay) {
    // A consumer that has timed out resumes when nothing refers to its source any more.
    std::shared_ptr<Source> source = std::move(delivery.source);
    if (is_forked() || !source->channel->is_open()) return false;
    Settlement settlement{delivery, verdict, delay};
    settlement.delivery.source = std::move(source);
    const std::lock_guard lock(mutex_);
    if (ending_) return false;
    enqueue(std::move(settlement));
    return true;
}

Result<void> ClientState::add(const std::shared_ptr<Stoppable>& consumer) {
    if (is_forked()) return forked_error();
    const std::lock_guard lock(mutex_);
    if (is_closing_) return Error{"the client is closed", ErrorCode::closed};
    consumers_.push_back(consumer);
    return {};
}

void ClientState::remove(const Stoppable& consumer) {
    const std::lock_guard lock(mutex_);
    std::erase_if(consumers_, [&](const auto& one) { return one.get() == &consumer; });
}

bool ClientState::prepare(Worker& worker) {
    const std::lock_guard lock(executor_mutex_);
    return executor_ || worker.start();
}

bool ClientState::execute(Worker& worker, std::function<void()>& task) {
    if (is_forked()) return false;
    const std::lock_guard lock(executor_mutex_);
    if (!has_executor_) return false;
    if (!executor_ || !offer(executor_, task)) worker.post(std::move(task));
    return true;
}

void ClientState::call_back(std::function<void()> callback) {
    std::function<void()> task = [self = shared_from_this(),
                                  callback = std::move(callback)]() mutable {
        // What the callback has captured is destroyed within the guard too.
        self->run_guarded("a callback", [&] { std::exchange(callback, nullptr)(); });
    };
    if (!execute(callbacks_, task)) task();
}

Done ClientState::on_executor(leveret::Callback<Result<void>> callback, bool is_of_publish) {
    struct Pending {
        leveret::Callback<Result<void>> callback;
        Result<void> result = {};
    };
    // Copies of the function share the callback, which leaves with the first call.
    return [this, is_of_publish, pending = std::make_shared<Pending>(std::move(callback))](
               Result<void> result) {
        pending->result = std::move(result);
        std::shared_ptr<const Error> untold;
        if (is_of_publish && !pending->result) {
            untold = std::make_shared<Error>(pending->result.error());
            note_untold(untold);
        }
        call_back([pending, untold = std::move(untold)] {
            std::exchange(pending->callback, nullptr)(pending->result);
        });
    };
}

void ClientState::run_guarded(const char* what, const std::function<void()>& code) {
    const GuardedCall call{this, innermost_call};
    innermost_call = &call;
    try {
        code();
    } catch (const std::exception& failure) {
        report({fmt::format("{} has thrown: {}", what, failure.what())});
    } catch (...) {
        // Python ends a thread that calls it during its exit. That unwinding must go on.
        if (!std::current_exception()) {
            innermost_call = call.outer;
            throw;
        }
        report({fmt::format("{} has thrown", what)});
    }
    innermost_call = call.outer;
}

bool ClientState::is_in_handler() const {
    for (const GuardedCall* call = innermost_call; call; call = call->outer)
        if (call->client == this) return true;
    return false;
}

std::shared_ptr<const ClientState::Listeners> ClientState::listeners() {
    if (is_forked()) return nullptr;
    const std::lock_guard lock(executor_mutex_);
    return listeners_;
}

void ClientState::report(const Error& error) {
    auto told = listeners();
    if (!told || !told->on_error) return;
    call_back([told = std::move(told), error] {
        try {
            told->on_error(error);
        } catch (...) {
            // Reporting an exception would call the same function again.
            if (!std::current_exception()) throw;
        }
    });
}

void ClientState::on_connection(const std::optional<Error>& loss) {
    auto told = listeners();
    if (!told || (loss ? !told->on_disconnected : !told->on_connected)) return;
    call_back([told = std::move(told), loss] {
        loss ? told->on_disconnected(*loss) : told->on_connected();
    });
}

void ClientState::let_go() {
    if (is_forked()) return;
    if (!is_in_handler() && check_may_wait()) closer_.join();
    // They are destroyed after the lock has been released.
    std::shared_ptr<const Listeners> ended;
    const std::lock_guard lock(executor_mutex_);
    ended.swap(listeners_);
}

Result<void> ClientState::close(std::optional<Milliseconds> limit) {
    if (is_forked()) return forked_error();
    std::optional<Milliseconds> deadline;
    if (limit) deadline = clock_.now().monotonic + bounded(*limit);
    std::vector<std::shared_ptr<Stoppable>> consumers;
    {
        const std::lock_guard lock(mutex_);
        is_closing_ = true;
        consumers = consumers_;
    }
    for (const auto& consumer : consumers) consumer->stop();
    // The ack of a running handler must not fetch a job that no handler will get.
    for (const auto& consumer : consumers) consumer->unsubscribe();
    if (Result<void> allowed = check_may_wait(); !allowed) return allowed;
    bool has_late_handler = false;
    for (const auto& consumer : consumers) {
        if (deadline && !consumer->wait_for_handler(*deadline - clock_.now().monotonic))
            has_late_handler = true;
        else
            consumer->finish();
    }
    await_publishes(deadline);
    Result<void> result = close_connection(deadline);
    if (deadline)
        callbacks_.wait_for_tasks(
            callbacks_.posted(), std::max(*deadline - clock_.now().monotonic, kLastCloseTimeout));
    else if (!is_in_handler())
        callbacks_.join();
    if (has_late_handler) return Error{"a handler is still running", ErrorCode::timeout};
    return result;
}

void ClientState::close_in_background(std::optional<Milliseconds> limit, const Done& done) {
    // After let_go() and in a forked child, the closer takes no more tasks.
    if (!listeners() || is_in_handler()) return done(close(limit));
    if (!closer_.start()) return done(Error{"no thread can be started for the close"});
    closer_.post([self = shared_from_this(), limit, done] { done(self->close(limit)); });
}

void ClientState::await_publishes(std::optional<Milliseconds> deadline) {
    const auto flushed = std::make_shared<std::promise<bool>>();
    std::future<bool> is_open = flushed->get_future();
    flush([flushed](const Result<void>& result) { flushed->set_value(result.has_value()); });
    const auto left_or = [&](Milliseconds otherwise) {
        return deadline ? *deadline - clock_.now().monotonic : otherwise;
    };
    // Each message has its own timeout.
    if (is_open.wait_for(left_or(kWaitMax)) == std::future_status::ready && is_open.get())
        callbacks_.wait_for_tasks(callbacks_.posted(), left_or(options_.timeout));
}

Result<void> ClientState::close_connection(std::optional<Milliseconds> deadline) {
    // The host may destroy its event loop next, so the executor goes now, after the locks below.
    leveret::Executor executor;
    std::unique_lock lock(mutex_);
    if (std::exchange(is_connection_closing_, true)) {
        const auto has_result = [this] { return close_result_.has_value(); };
        const Milliseconds limit = deadline ? *deadline - clock_.now().monotonic : kWaitMax;
        if (changed_.wait_for(lock, limit, has_result)) return *close_result_;
        return Error{"another thread is still closing the client", ErrorCode::timeout};
    }
    lock.unlock();
    Result<void> result = await<void>(
        [deadline](Engine& engine, Done done) { engine.close(deadline, std::move(done)); });
    // Work that was posted before the engine ended must have its result before the executor goes.
    lock.lock();
    changed_.wait(lock, [this] { return mailbox_.empty() && !is_draining_; });
    lock.unlock();
    host_->stop();
    self_.reset();
    {
        const std::lock_guard closing(executor_mutex_);
        has_executor_ = false;
        executor.swap(executor_);
    }
    lock.lock();
    close_result_ = result;
    changed_.notify_all();
    return result;
}

}  // namespace lvt::api
