// leveret::Call is the asynchronous form of a call of leveret::Client.
//
//     auto job = client.async_get("jobs", 1h).wait(stop_token);
//     client.async_queue_info("jobs").then([](leveret::Result<leveret::QueueInfo> info) { ... });
//     auto sent = co_await leveret::async(client.async_flush(), use_awaitable);  // leveret/asio.h
//
// Only templates use std::stop_token, because it needs a newer C++ runtime than the library does.
#pragma once

#include "leveret/result.h"

#include <functional>
#include <memory>
#include <stop_token>
#include <type_traits>
#include <utility>

namespace lvt::api {
class Operation;
struct Access;
}  // namespace lvt::api

namespace leveret {

/// Holds any callable, including one that can only be moved, such as a lambda that owns a Delivery.
template <class Argument>
class Callback : public std::move_only_function<void(Argument)> {
    using Base = std::move_only_function<void(Argument)>;

public:
    using Base::Base;
    Callback() = default;
    /// An empty std::function gives an empty callback.
    Callback(std::function<void(Argument)> function)
        : Base(function ? Base(std::move(function)) : Base()) {}
};

namespace detail {
Result<void> wait_for(lvt::api::Operation& operation);
void start(lvt::api::Operation& operation, Callback<Result<void>> done);
void cancel(lvt::api::Operation& operation);
}  // namespace detail

/// A call that has not begun. Either wait() or then() starts it, once.
///
/// A call that is cancelled ends at once with ErrorCode::cancelled, unless it has its result by then.
/// It withdraws what the client has not sent, and takes no message out of a queue.
template <class T>
class [[nodiscard]] Call {
public:
    /// Blocks until the call has its result.
    Result<T> wait() {
        Take take = std::move(take_);
        return take(detail::wait_for(*operation_));
    }
    Result<T> wait(std::stop_token stop) {
        const std::stop_callback watch(std::move(stop), canceller());
        return wait();
    }

    /// Returns at once. `done` gets the result exactly once, on the client's executor or its thread
    /// for callbacks. After Client::close(), it does so within this function.
    void then(Callback<Result<T>> done) {
        auto finish = [take = std::move(take_),
                       done = std::move(done)](const Result<void>& ending) mutable {
            Result<T> result = take(ending);
            if (done) done(std::move(result));
        };
        detail::start(*operation_, std::move(finish));
    }
    void then(Callback<Result<T>> done, std::stop_token stop) {
        using Watch = std::stop_callback<decltype(canceller())>;
        auto watch = std::make_unique<Watch>(std::move(stop), canceller());
        then([watch = std::move(watch), done = std::move(done)](Result<T> result) mutable {
            if (done) done(std::move(result));
        });
    }

    /// Returns a function that cancels the call. Any thread may call it, at any time.
    std::function<void()> canceller() const {
        return [operation = operation_] { detail::cancel(*operation); };
    }

    /// Turns this call into one whose value has passed through `convert`, as in Result::transform().
    template <class Convert>
    auto transform(Convert convert) {
        auto take = [take = std::move(take_),
                     convert = std::move(convert)](const Result<void>& ending) mutable {
            return take(ending).transform(std::move(convert));
        };
        using Converted = typename std::invoke_result_t<decltype(take), Result<void>>::value_type;
        return Call<Converted>(operation_, std::move(take));
    }

private:
    template <class>
    friend class Call;
    friend struct lvt::api::Access;

    /// It fetches the value on the thread that receives it, and is destroyed there too.
    class Take {
    public:
        template <class Function>
        Take(Function function) : function_(std::move(function)) {}
        Result<T> operator()(const Result<void>& ending) {
            if (!function_) return Error{"the call has been started before", ErrorCode::invalid};
            return function_(ending);
        }

    private:
        std::move_only_function<Result<T>(const Result<void>&)> function_;
    };

    Call(std::shared_ptr<lvt::api::Operation> operation, Take take)
        : operation_(std::move(operation)), take_(std::move(take)) {}

    std::shared_ptr<lvt::api::Operation> operation_;
    Take take_;
};

}  // namespace leveret
