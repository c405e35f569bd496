#include "broker/client/consumer_state.h"

namespace lvt::api {

namespace {

/// After this many deliveries, the executor's other tasks get their turn.
constexpr int kDeliveriesPerTask = 64;

}  // namespace

void ConsumerState::start(
    Operation& operation, const amqp::BasicConsume& method, const leveret::ConsumeOptions& options,
    const Done& done) {
    if (const Result<void> added = client_->add(shared_from_this()); !added) return done(added);
    if (!client_->prepare(worker_)) return done(Error{"no thread can be started for the handler"});
    operation.run(done, [self = shared_from_this(), method, options](Engine& engine, Done started) {
        const auto subscription =
            std::make_shared<Subscription>(engine, method, options, self, std::move(started));
        self->subscription_ = subscription;
        engine.add(subscription);
        return [weak = self->subscription_](const Error& error) {
            if (const auto alive = weak.lock()) alive->abort_start(error);
        };
    });
}

void ConsumerState::cancel() {
    if (client_->is_forked()) return;
    stop();
    const auto begin = [this](Operation&, const Done& done) { cancel(done); };
    static_cast<void>(std::make_shared<Operation>(client_, begin)->wait());
    finish();
}

void ConsumerState::cancel(const Done& done) {
    if (client_->is_forked()) return done({});
    stop();
    const bool may_wait = !client_->is_in_handler();
    const auto on_ended = [self = shared_from_this(), may_wait, done](const Result<void>&) {
        std::unique_lock lock(self->mutex_);
        if (self->is_running_ && may_wait) return self->on_idle_.push_back(done);
        lock.unlock();
        done({});
    };
    const Result<void> posted = client_->post([self = shared_from_this(), on_ended] {
        const auto subscription = self->subscription_.lock();
        subscription ? subscription->cancel(on_ended) : on_ended({});
    });
    // If the client has ended, so has the subscription.
    if (!posted) on_ended({});
}

void ConsumerState::receive(Operation& operation, Finished<leveret::Delivery> done) {
    if (client_->is_forked())
        return done(Error{"the consumer belongs to the parent process", ErrorCode::closed});
    std::unique_lock lock(mutex_);
    if (const std::optional<Error> ending = ending_) {
        lock.unlock();
        return done(*ending);
    }
    receivers_.push_back({operation.shared_from_this(), std::move(done)});
    if (!is_scheduled_) schedule();
    lock.unlock();
    operation.abort_with(
        [weak = weak_from_this(), call = operation.weak_from_this()](const Error& error) {
            const auto self = weak.lock();
            if (const auto alive = call.lock(); self && alive) self->withdraw(*alive, error);
        });
}

void ConsumerState::withdraw(const Operation& operation, const Error& error) {
    std::unique_lock lock(mutex_);
    const auto found = std::ranges::find(
        receivers_, &operation, [](const Receiver& one) { return one.operation.get(); });
    if (found == receivers_.end()) return;
    const Receiver receiver = std::move(*found);
    receivers_.erase(found);
    lock.unlock();
    receiver.done(error);
}

void ConsumerState::on_ended(const Error& reason) {
    const Error ending{reason.message, ErrorCode::closed};
    std::unique_lock lock(mutex_);
    ending_ = ending;
    const std::deque<Receiver> receivers = std::exchange(receivers_, {});
    lock.unlock();
    for (const Receiver& receiver : receivers) receiver.done(ending);
}

void ConsumerState::stop() {
    const std::lock_guard lock(mutex_);
    is_stopped_ = true;
}

void ConsumerState::unsubscribe() {
    static_cast<void>(client_->post([weak = weak_from_this()] {
        const auto self = weak.lock();
        const auto subscription = self ? self->subscription_.lock() : nullptr;
        if (!subscription) return;
        std::unique_lock lock(self->mutex_);
        const bool is_running = self->is_running_;
        lock.unlock();
        if (is_running) return subscription->cancel_before_verdict();
        subscription->cancel([](const Result<void>&) {});
    }));
}

void ConsumerState::finish() {
    const bool may_wait = !client_->is_in_handler() && client_->check_may_wait();
    {
        std::unique_lock lock(mutex_);
        // A handler that is running releases itself.
        if (is_running_ && !may_wait) return;
        changed_.wait(lock, [this] { return !is_running_; });
    }
    if (may_wait) worker_.join();
    release();
}

bool ConsumerState::wait_for_handler(Milliseconds limit) {
    if (client_->is_in_handler()) return true;
    std::unique_lock lock(mutex_);
    return changed_.wait_for(lock, limit, [this] { return !is_running_; });
}

void ConsumerState::release() {
    Handler handler;
    {
        const std::lock_guard lock(mutex_);
        handler.swap(handler_);
    }
    client_->run_guarded("a handler's destructor", [&] { handler = nullptr; });
    client_->remove(*this);
}

void ConsumerState::push(Deliveries deliveries) {
    const std::lock_guard lock(mutex_);
    for (auto& delivery : deliveries) waiting_.push_back(std::move(delivery));
    if (!is_scheduled_) schedule();
}

Deliveries ConsumerState::take_back() {
    const std::lock_guard lock(mutex_);
    return std::exchange(waiting_, {});
}

bool ConsumerState::is_busy() {
    const std::lock_guard lock(mutex_);
    return is_running_;
}

/// Requires mutex_, so that no task is posted after stop().
void ConsumerState::schedule() {
    is_scheduled_ = has_work();
    if (!is_scheduled_) return;
    std::function<void()> task = [self = shared_from_this()] { self->run(); };
    client_->execute(worker_, task);
}

bool ConsumerState::await_stored_attempt(const Received& delivery) {
    const ChannelPtr channel = delivery.source->channel;
    static_cast<void>(client_->await<void>([channel](Engine&, const Done& done) {
        // A channel that ends drops its pending calls, so the wait ends with the callback's life.
        const std::shared_ptr<void> waits(nullptr, [done](void*) { done({}); });
        channel->await_attempt([waits](const auto&) {});
    }));
    return channel->is_open();
}

void ConsumerState::call_handler(std::shared_ptr<Received> delivery) {
    try {
        client_->run_guarded(
            "a handler", [&] { handler_(Access::delivery(std::move(delivery), client_)); });
    } catch (...) {
        // The thread ends, so a close must not wait for it.
        std::unique_lock lock(mutex_);
        is_stopped_ = true;
        end_run(lock);
        throw;
    }
}

void ConsumerState::run() {
    std::unique_lock lock(mutex_);
    if (is_stopped_) return;
    is_running_ = true;
    for (int count = 0; count < kDeliveriesPerTask && has_work(); ++count) {
        Receiver receiver;
        if (!has_handler_) {
            receiver = std::move(receivers_.front());
            receivers_.pop_front();
        }
        std::shared_ptr<Received> next = std::move(waiting_.front());
        waiting_.pop_front();
        lock.unlock();
        const bool may_begin = !next->awaits_stored_attempt || await_stored_attempt(*next);
        if (may_begin && has_handler_)
            call_handler(std::move(next));
        else if (may_begin)
            receiver.done(Access::delivery(std::move(next), client_));
        else if (!has_handler_)
            receive(*receiver.operation, std::move(receiver.done));
        lock.lock();
    }
    if (is_stopped_) {
        lock.unlock();
        // The handler may have ended without the verdict that unsubscribe() waits for.
        static_cast<void>(client_->post([weak = subscription_] {
            if (const auto subscription = weak.lock()) subscription->on_handler_ended();
        }));
        release();
        lock.lock();
    }
    end_run(lock);
}

void ConsumerState::end_run(std::unique_lock<std::mutex>& lock) {
    is_running_ = false;
    changed_.notify_all();
    schedule();
    const std::vector<Done> waiting = std::exchange(on_idle_, {});
    lock.unlock();
    for (const Done& done : waiting) done({});
}

}  // namespace lvt::api
