#include "broker/client/operation.h"

namespace lvt::api {

Result<void> Operation::wait() {
    if (Result<void> allowed = client_->check_may_wait(); !allowed) return allowed;
    const auto promise = std::make_shared<std::promise<Result<void>>>();
    std::future<Result<void>> result = promise->get_future();
    begin([promise](Result<void> ending) { promise->set_value(std::move(ending)); });
    return result.get();
}

void Operation::start(leveret::Callback<Result<void>> done) {
    begin(client_->on_executor(std::move(done), is_publish));
}

void Operation::begin(Done done) {
    Begin begin = std::exchange(begin_, nullptr);
    if (!begin) return done(invalid("the call has been started before"));
    std::unique_lock lock(mutex_);
    const bool is_cancelled = is_cancelled_;
    lock.unlock();
    is_cancelled ? done(cancelled_error()) : begin(*this, std::move(done));
}

void Operation::cancel() {
    // The action may destroy the caller's reference.
    const auto self = shared_from_this();
    std::unique_lock lock(mutex_);
    is_cancelled_ = true;
    const auto action = std::exchange(on_cancel_, nullptr);
    lock.unlock();
    if (action) action();
}

void Operation::on_cancel(std::function<void()> action) {
    std::unique_lock lock(mutex_);
    if (!is_cancelled_) return on_cancel_.swap(action);
    lock.unlock();
    action();
}

void Operation::abort_with(Abort end) {
    if (!end) return;
    on_cancel([this, end = std::move(end)] {
        // If the engine has ended, so has the call.
        static_cast<void>(client_->post([end] { end(cancelled_error()); }));
    });
}

Done Operation::interruptible(Done done) {
    const auto state = std::make_shared<std::pair<std::atomic<bool>, Done>>(false, std::move(done));
    auto once = [state](Result<void> result) {
        if (!state->first.exchange(true)) std::exchange(state->second, nullptr)(std::move(result));
    };
    on_cancel([once] { once(cancelled_error()); });
    return once;
}

leveret::Call<void> publish_call(
    std::shared_ptr<ClientState> client, Result<Outgoing> message, leveret::WhenFull when_full) {
    auto begin = [message = std::move(message), when_full](Operation& call, Done done) mutable {
        ClientState& state = call.client();
        const std::uint64_t ticket = state.publish(std::move(message), when_full, std::move(done));
        call.abort_with([client = state.weak_from_this(), ticket](const Error& error) {
            if (const auto alive = client.lock()) alive->publisher().withdraw(ticket, error);
        });
    };
    const auto operation = std::make_shared<Operation>(std::move(client), std::move(begin));
    operation->is_publish = true;
    // g++ takes the move of an empty closure for a read of uninitialised memory.
    return make_call<void>(operation, +[] { return Result<void>(); });
}

}  // namespace lvt::api

namespace leveret::detail {

Result<void> wait_for(lvt::api::Operation& operation) { return operation.wait(); }

void start(lvt::api::Operation& operation, Callback<Result<void>> done) {
    // The callback may run within the call, and destroy the caller's reference.
    operation.shared_from_this()->start(std::move(done));
}

void cancel(lvt::api::Operation& operation) { operation.cancel(); }

}  // namespace leveret::detail
