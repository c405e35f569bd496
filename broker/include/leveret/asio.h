// Lets a program that uses Asio publish and consume with completion tokens, and so with co_await.
//
//     (co_await leveret::async_publish(client, job, boost::asio::use_awaitable)).value();
//     auto delivery = (co_await jobs.async_receive(boost::asio::use_awaitable)).value();
//
// This header is compiled with the program's own Boost.Asio, version 1.74 or newer. An operation
// completes with one leveret::Result, on the handler's associated executor, and never within the
// call that starts it. Close the client before the execution context is destroyed.
#pragma once

#include "leveret/client.h"

#include <boost/asio/associated_executor.hpp>
#include <boost/asio/async_result.hpp>
#include <boost/asio/execution/outstanding_work.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/prefer.hpp>
#include <boost/version.hpp>
#if BOOST_VERSION >= 107700
#include <boost/asio/associated_cancellation_slot.hpp>
#endif

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace leveret {
namespace detail {

/// Turns a completion handler into a copyable callback, which must be called once. The handler's
/// executor has outstanding work until the handler has run.
template <class Outcome, class Handler>
std::function<void(Outcome)> as_callback(Handler handler) {
    const auto executor = boost::asio::get_associated_executor(handler);
    auto work = boost::asio::prefer(executor, boost::asio::execution::outstanding_work.tracked);
    using Pending = std::pair<Handler, decltype(work)>;
    auto slot = std::make_shared<std::unique_ptr<Pending>>(
        std::make_unique<Pending>(std::move(handler), std::move(work)));
    return [executor, slot = std::move(slot)](Outcome outcome) {
        auto run = [pending = std::move(*slot), outcome = std::move(outcome)]() mutable {
#if BOOST_VERSION >= 107700
            auto cancellation = boost::asio::get_associated_cancellation_slot(pending->first);
            if (cancellation.is_connected()) cancellation.clear();
#endif
            std::move(pending->first)(std::move(outcome));
        };
        boost::asio::post(executor, std::move(run));
    };
}

/// Matches the deliveries of a consumer with the operations that wait for one. Any thread may use
/// it. It calls waiters under its lock, which is safe because they only post.
///
/// It asks for a delivery only when an operation waits. The others stay in the client, which can
/// return them without counting them as delivered.
class Inbox {
public:
    using Waiter = std::function<void(Result<Delivery>)>;

    /// Requests one call of put(). It is set before the first wait().
    std::function<void()> ask;

    void put(Delivery delivery) {
        const std::lock_guard lock(mutex_);
        --asked_;
        if (is_closed_) return static_cast<void>(delivery.requeue());
        if (waiters_.empty()) return ready_.push_back(std::move(delivery));
        waiters_.extract(waiters_.begin()).mapped()(std::move(delivery));
    }
    /// Returns a number for wait() and withdraw().
    std::uint64_t next_ticket() {
        const std::lock_guard lock(mutex_);
        return ++last_ticket_;
    }
    void wait(std::uint64_t ticket, Waiter waiter) {
        std::unique_lock lock(mutex_);
        if (is_closed_) return waiter(cancelled());
        if (!ready_.empty()) {
            waiter(std::move(ready_.front()));
            return ready_.pop_front();
        }
        waiters_.emplace(ticket, std::move(waiter));
        if (asked_ >= waiters_.size()) return;
        ++asked_;
        lock.unlock();
        ask();
    }
    void withdraw(std::uint64_t ticket) {
        const std::lock_guard lock(mutex_);
        if (const auto found = waiters_.extract(ticket))
            found.mapped()(Error{"the receive was cancelled", ErrorCode::closed});
    }
    void close() {
        const std::lock_guard lock(mutex_);
        is_closed_ = true;
        for (const auto& [ticket, waiter] : std::exchange(waiters_, {})) waiter(cancelled());
        for (Delivery& delivery : ready_) delivery.requeue();
        ready_.clear();
    }

private:
    static Error cancelled() { return {"the consumer was cancelled", ErrorCode::closed}; }

    std::mutex mutex_;
    /// These deliveries were requested for operations that have been withdrawn.
    std::deque<Delivery> ready_;
    std::size_t asked_ = 0;
    std::map<std::uint64_t, Waiter> waiters_;
    std::uint64_t last_ticket_ = 0;
    bool is_closed_ = false;
};

}  // namespace detail

/// Completes with Result<void> when the broker has confirmed the message. It never blocks, so the
/// program limits its unconfirmed messages by awaiting them. It cannot be cancelled.
template <class Token>
auto async_publish(Client& client, Message message, Token&& token) {
    const auto start = [&client](auto handler, Message to_send) {
        client.publish(
            std::move(to_send),
            detail::as_callback<Result<void>>(std::move(handler)),
            WhenFull::exceed);
    };
    return boost::asio::async_initiate<Token, void(Result<void>)>(start, token, std::move(message));
}

/// Completes with Result<std::optional<Delivery>>, like Client::get(). It cannot be cancelled.
template <class Token>
auto async_get(Client& client, std::string queue, std::chrono::milliseconds wait, Token&& token) {
    using Outcome = Result<std::optional<Delivery>>;
    const auto start = [&client, wait](auto handler, const std::string& name) {
        client.get(name, wait, detail::as_callback<Outcome>(std::move(handler)));
    };
    return boost::asio::async_initiate<Token, void(Outcome)>(start, token, std::move(queue));
}

/// Returns a value for ClientOptions::executor that posts to an executor of Asio.
template <class AsioExecutor>
Executor post_to(AsioExecutor executor) {
    return [executor = std::move(executor)](std::function<void()> task) {
        boost::asio::post(executor, std::move(task));
    };
}

/// A consumer whose deliveries the program awaits. At most ConsumeOptions::prefetch wait in it.
class AsyncConsumer {
public:
    /// Blocks until the broker has accepted the consumer.
    static Result<AsyncConsumer> start(
        Client& client, std::string_view queue, const ConsumeOptions& options = {}) {
        auto inbox = std::make_shared<detail::Inbox>();
        Result<Consumer> consumer = client.subscribe(
            queue,
            options,
            [inbox](Delivery delivery) { inbox->put(std::move(delivery)); },
            &inbox->ask);
        if (!consumer) return consumer.error();
        return AsyncConsumer(std::move(inbox), std::move(consumer).value());
    }

    AsyncConsumer(AsyncConsumer&&) noexcept = default;
    AsyncConsumer& operator=(AsyncConsumer&&) = delete;
    ~AsyncConsumer() { cancel(); }

    /// Completes with Result<Delivery>. It fails only with ErrorCode::closed, after cancel() or, from
    /// Boost 1.77 on, a signal to the handler's cancellation slot. Closing the client does not end it.
    template <class Token>
    auto async_receive(Token&& token) {
        const auto start = [inbox = inbox_](auto handler) {
            const std::uint64_t ticket = inbox->next_ticket();
#if BOOST_VERSION >= 107700
            auto cancellation = boost::asio::get_associated_cancellation_slot(handler);
            if (cancellation.is_connected()) {
                cancellation.assign([weak = std::weak_ptr(inbox), ticket](auto /*type*/) {
                    if (const auto alive = weak.lock()) alive->withdraw(ticket);
                });
            }
#endif
            inbox->wait(ticket, detail::as_callback<Result<Delivery>>(std::move(handler)));
        };
        return boost::asio::async_initiate<Token, void(Result<Delivery>)>(start, token);
    }

    /// Ends the subscription and all receives, and requeues what has not been received.
    void cancel() {
        if (!inbox_) return;
        consumer_.cancel();
        inbox_->close();
    }

private:
    AsyncConsumer(std::shared_ptr<detail::Inbox> inbox, Consumer consumer)
        : inbox_(std::move(inbox)), consumer_(std::move(consumer)) {}

    std::shared_ptr<detail::Inbox> inbox_;
    Consumer consumer_;
};

}  // namespace leveret
