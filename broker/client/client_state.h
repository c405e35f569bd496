// ClientState: what the threads of a program share with the engine. It passes their work to the
// event loop, limits the unconfirmed messages, and runs callbacks.
#pragma once

#include "broker/client/requester.h"
#include "broker/client/requests.h"
#include "broker/client/worker.h"

#include <algorithm>
#include <atomic>
#include <future>
#include <variant>

namespace lvt::api {

/// This is what a client that closes needs of its consumers.
class Stoppable {
public:
    virtual ~Stoppable() = default;
    /// The handler is not called again.
    virtual void stop() = 0;
    /// Requires stop(). Ends the consumer, but not before its handler settles. It does not wait.
    virtual void unsubscribe() = 0;
    /// Requires stop(). Waits for a running handler, unless a handler or callback calls it.
    virtual void finish() = 0;
    /// Requires stop(). Waits like finish(), but returns false if the handler outlasts `limit`.
    virtual bool wait_for_handler(Milliseconds limit) = 0;
};

/// Any thread may use it.
class ClientState : public std::enable_shared_from_this<ClientState> {
public:
    ClientState(std::unique_ptr<Host> host, leveret::ClientOptions options);

    Result<void> connect();
    Result<void> close(std::optional<Milliseconds> limit = {});
    /// `done` gets the result of close() on another thread. A handler or callback closes at once.
    void close_in_background(std::optional<Milliseconds> limit, const Done& done);

    /// Returns true in a forked child, which has none of the client's threads and must leave it alone.
    bool is_forked() const;
    /// Fails on the loop's thread, where a wait would never end. The broker's LogSink and on_fatal
    /// may run there.
    Result<void> check_may_wait() const;

    /// Runs the task on the loop's thread, even if the engine ends first. It fails if that has ended.
    Result<void> post(std::function<void()> task);
    Result<void> post_to_engine(auto task) {
        return post([this, task = std::move(task)]() mutable { task(engine_); });
    }
    /// Runs `start` on the loop's thread, and waits until it has called its argument.
    template <class T>
    Result<T> await(std::function<void(Engine&, std::function<void(Result<T>)>)> start) {
        if (const Result<void> allowed = check_may_wait(); !allowed) return allowed.error();
        const auto promise = std::make_shared<std::promise<Result<T>>>();
        std::future<Result<T>> result = promise->get_future();
        const auto done = [promise](Result<T> value) { promise->set_value(std::move(value)); };
        const Result<void> posted =
            post([this, start = std::move(start), done] { start(engine_, done); });
        if (!posted) return posted.error();
        return result.get();
    }

    /// `done` runs on the loop's thread, or within this call. Returns the ticket for
    /// Publisher::withdraw().
    std::uint64_t publish(Result<Outgoing>&& message, leveret::WhenFull when_full, Done done);
    /// Calls `done` when the earlier messages have their results.
    void flush(const Done& done);
    /// Waits for the callbacks so far, and returns the first error of a publish that none has got.
    Result<void> flush_callbacks();
    /// For Verdict::retry, see start_retry(). It takes the delivery's source, and returns false
    /// if the engine has ended.
    bool settle(Received& delivery, Verdict verdict, std::optional<Milliseconds> delay);

    // Only the loop's thread may call these four, except for Requester::queue().

    Abort get(
        const Bytes& queue, Milliseconds wait, Finished<std::optional<leveret::Delivery>> done);
    /// The commit waits for the earlier messages of `thread`, like an ack.
    Abort commit(Commit commit, std::thread::id thread, const Done& done);
    Publisher& publisher() { return *publisher_; }
    Requester& requester() { return *requester_; }

    /// Fails after close().
    Result<void> add(const std::shared_ptr<Stoppable>& consumer);
    void remove(const Stoppable& consumer);

    /// Starts `worker` unless the host has an executor. Returns false if that fails.
    bool prepare(Worker& worker);
    /// Gives a task to the host's executor, or to `worker` if there is none or it does not take the
    /// task. After close() it returns false and leaves the task alone.
    bool execute(Worker& worker, std::function<void()>& task);
    /// Runs a callback of the program on the executor, or within this call after close().
    void call_back(std::function<void()> callback);
    /// Returns a function that moves `callback` to call_back() with its argument, so that the
    /// program's objects are never destroyed on the loop's thread.
    Done on_executor(leveret::Callback<Result<void>> callback, bool is_of_publish);
    /// Runs code of the program on this thread, and reports what it throws.
    void run_guarded(const char* what, const std::function<void()>& code);
    /// Passes the error to ClientOptions::on_error.
    void report(const Error& error);
    /// Waits for close_in_background(), and destroys the callbacks of ClientOptions, since this
    /// object may outlive the client on any thread.
    void let_go();
    /// Returns true within run_guarded().
    bool is_in_handler() const;

private:
    struct Settlement {
        Received delivery;
        Verdict verdict;
        std::optional<Milliseconds> delay;
        std::thread::id thread = std::this_thread::get_id();
    };
    struct Listeners {
        std::function<void(const Error&)> on_error;
        std::function<void()> on_connected;
        std::function<void(const Error&)> on_disconnected;
    };
    using Work = std::variant<std::function<void()>, Publication, Settlement>;

    /// Requires mutex_, and that the engine has not ended.
    template <class Item>
    void enqueue(Item&& work);
    void drain();
    void perform(Work& work);
    /// Applies the settlement once the earlier messages of its thread are confirmed. See AckOrder.
    void apply_in_order(Settlement& settlement);
    void apply(Settlement& settlement);
    Abort publish_request(Outgoing message, Done done);
    /// Until the pointer expires, flush_callbacks() fails with this error of a publish.
    void note_untold(const std::shared_ptr<const Error>& error);
    /// Lets the callbacks of unconfirmed messages settle their deliveries.
    void await_publishes(std::optional<Milliseconds> deadline);
    void on_finished(std::size_t bytes);
    void on_host_gone();
    void on_end(const Error& error);
    void on_connection(const std::optional<Error>& loss);
    /// Returns null after let_go().
    std::shared_ptr<const Listeners> listeners();
    Result<void> close_connection(std::optional<Milliseconds> deadline);

    std::mutex executor_mutex_;
    bool has_executor_ = true;                       // guarded by executor_mutex_
    leveret::Executor executor_;                     // guarded by executor_mutex_
    std::shared_ptr<const Listeners> listeners_;     // guarded by executor_mutex_
    std::deque<std::weak_ptr<const Error>> untold_;  // guarded by executor_mutex_

    /// It lacks the functions above.
    const leveret::ClientOptions options_;
    const unsigned fork_count_;
    const SystemClock clock_{};
    const std::unique_ptr<Host> host_;

    // These belong to the loop's thread.
    Engine engine_;
    const std::shared_ptr<Publisher> publisher_ =
        std::make_shared<Publisher>(engine_, [this](std::size_t bytes) { on_finished(bytes); });
    const std::shared_ptr<Requester> requester_ =
        std::make_shared<Requester>(engine_, std::bind_front(&ClientState::publish_request, this));
    /// These messages have their result, and still count as unconfirmed.
    std::size_t finished_ = 0;
    std::size_t finished_bytes_ = 0;
    GetSources get_sources_;
    std::vector<Work> working_;

    std::mutex mutex_;
    std::condition_variable changed_;
    std::vector<Work> mailbox_;                          // guarded by mutex_
    std::optional<Error> ending_;                        // guarded by mutex_
    std::uint64_t last_ticket_ = 0;                      // guarded by mutex_
    std::size_t unconfirmed_ = 0;                        // guarded by mutex_
    std::size_t unconfirmed_bytes_ = 0;                  // guarded by mutex_
    std::vector<std::shared_ptr<Stoppable>> consumers_;  // guarded by mutex_
    bool is_draining_ = false;                           // guarded by mutex_
    bool is_closing_ = false;                            // guarded by mutex_

    bool is_connection_closing_ = false;        // guarded by mutex_
    std::optional<Result<void>> close_result_;  // guarded by mutex_
    /// It lasts until close(), so that a forked child never destroys the parent's connection.
    std::shared_ptr<ClientState> self_;

    /// It is set until the engine has ended.
    std::atomic<std::thread::id> loop_thread_{std::thread::id()};
    Worker callbacks_{"leveret calls"};
    Worker closer_{"leveret close"};
};

/// Builds the public classes, whose constructors are private.
struct Access {
    static leveret::Client client(std::shared_ptr<ClientState> state) {
        return leveret::Client(std::move(state));
    }
    static leveret::Consumer consumer(std::shared_ptr<ConsumerState> state) {
        return leveret::Consumer(std::move(state));
    }
    static leveret::Delivery delivery(
        std::shared_ptr<Received> received, std::shared_ptr<ClientState> client) {
        return {std::move(received), std::move(client)};
    }
    /// Returns null unless the delivery belongs to the client, and is unsettled.
    static Received* unsettled(const leveret::Delivery& delivery, const ClientState& client) {
        const bool is_open = delivery.client_.get() == &client && delivery.received_->source;
        return is_open ? delivery.received_.get() : nullptr;
    }
    template <class T>
    static leveret::Call<T> call(std::shared_ptr<Operation> operation, auto take) {
        return {std::move(operation), std::move(take)};
    }
};

/// Checks the options, and connects.
Result<leveret::Client> start_client(std::unique_ptr<Host> host, leveret::ClientOptions options);

/// Longer waits are cut to this, so that no deadline overflows.
inline constexpr Milliseconds kWaitMax = std::chrono::hours(24 * 365 * 10);
inline Milliseconds bounded(Milliseconds wait) {
    return std::clamp(wait, Milliseconds(0), kWaitMax);
}

}  // namespace lvt::api
