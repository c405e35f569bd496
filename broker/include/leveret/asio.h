// Lets a program that uses Asio run the client's calls with completion tokens, and so with co_await.
//
//     (co_await leveret::async(transaction.async_commit(), use_awaitable)).value();
//     auto delivery = (co_await jobs.async_receive(use_awaitable)).value();
//
// This header is compiled with the program's own Boost.Asio, version 1.74 or newer. An operation
// completes with one leveret::Result, on the handler's associated executor, and never within the
// call that starts it. From Boost 1.77 on, a signal to the handler's cancellation slot cancels it.
// Close the client before the execution context is destroyed.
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
#include <functional>
#include <string_view>
#include <utility>

namespace leveret {
namespace detail {

/// The handler's executor has outstanding work until the handler has run.
template <class T, class Handler>
void start_with(Call<T> call, Handler handler) {
#if BOOST_VERSION >= 107700
    auto slot = boost::asio::get_associated_cancellation_slot(handler);
    if (slot.is_connected()) slot.assign([cancel = call.canceller()](auto /*type*/) { cancel(); });
#endif
    const auto executor = boost::asio::get_associated_executor(handler);
    auto work = boost::asio::prefer(executor, boost::asio::execution::outstanding_work.tracked);
    auto finish = [handler = std::move(handler), work = std::move(work)](Result<T> result) mutable {
#if BOOST_VERSION >= 107700
        auto used = boost::asio::get_associated_cancellation_slot(handler);
        if (used.is_connected()) used.clear();
#endif
        std::move(handler)(std::move(result));
    };
    call.then([executor, finish = std::move(finish)](Result<T> result) mutable {
        boost::asio::post(
            executor, [finish = std::move(finish), result = std::move(result)]() mutable {
                finish(std::move(result));
            });
    });
}

}  // namespace detail

/// Starts the call, and completes with its Result<T>.
template <class T, class Token>
auto async(Call<T> call, Token&& token) {
    const auto start = [](auto handler, Call<T> given) {
        detail::start_with(std::move(given), std::move(handler));
    };
    return boost::asio::async_initiate<Token, void(Result<T>)>(start, token, std::move(call));
}

// These two are short for async() of the client's call with the same name.

template <class Token>
auto async_publish(Client& client, Message message, Token&& token) {
    return leveret::async(client.async_publish(std::move(message)), std::forward<Token>(token));
}

template <class Token>
auto async_get(
    Client& client, std::string_view queue, std::chrono::milliseconds wait, Token&& token) {
    return leveret::async(client.async_get(queue, wait), std::forward<Token>(token));
}

/// Returns a value for ClientOptions::executor that posts to an executor of Asio.
template <class AsioExecutor>
Executor post_to(AsioExecutor executor) {
    return [executor = std::move(executor)](std::function<void()> task) {
        boost::asio::post(executor, std::move(task));
    };
}

/// A consumer whose deliveries the program awaits. At most ConsumeOptions::prefetch wait in it.
class [[nodiscard]] AsyncConsumer {
public:
    /// Blocks until the broker has accepted the consumer.
    static Result<AsyncConsumer> start(
        Client& client, std::string_view queue, const ConsumeOptions& options = {}) {
        return async_start(client, queue, options).wait();
    }
    static Call<AsyncConsumer> async_start(
        Client& client, std::string_view queue, const ConsumeOptions& options = {}) {
        return client.async_subscribe(queue, options).transform([](Consumer consumer) {
            return AsyncConsumer(std::move(consumer));
        });
    }

    /// Completes with Result<Delivery>. It fails with ErrorCode::closed when the consumer or its
    /// client has ended.
    template <class Token>
    auto async_receive(Token&& token) {
        return leveret::async(consumer_.async_receive(), std::forward<Token>(token));
    }

    /// Ends the subscription and all receives, and requeues what has not been received.
    void cancel() { consumer_.cancel(); }
    Call<void> async_cancel() { return consumer_.async_cancel(); }

private:
    explicit AsyncConsumer(Consumer consumer) : consumer_(std::move(consumer)) {}

    Consumer consumer_;
};

}  // namespace leveret
