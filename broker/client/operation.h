// Operation: what stands behind a leveret::Call. Each call of the client is written once, as the
// function that begins it. A thread then waits for its end, or a callback is told.
#pragma once

#include "broker/client/client_state.h"

namespace lvt::api {

/// Any thread may use it.
class Operation : public std::enable_shared_from_this<Operation> {
public:
    /// It runs on the thread that starts the call. Any thread may call `done`, once.
    using Begin = std::move_only_function<void(Operation& operation, Done done)>;

    Operation(std::shared_ptr<ClientState> client, Begin begin)
        : client_(std::move(client)), begin_(std::move(begin)) {}

    Result<void> wait();
    void start(leveret::Callback<Result<void>> done);
    void cancel();

    // The function that begins the call uses these members.

    ClientState& client() const { return *client_; }
    /// Runs `start` on the loop's thread. A cancel runs the function that it returns there too.
    template <class T>
    void run(const Finished<T>& done, auto start) {
        const Result<void> posted = client_->post_to_engine(
            [self = shared_from_this(), done, start = std::move(start)](Engine& engine) mutable {
                self->abort_with(start(engine, done));
            });
        if (!posted) done(posted.error());
    }
    /// Sets what a cancel runs on the loop's thread, even if it has come already.
    void abort_with(Abort end);
    /// For work that cannot be undone, this lets a cancel call `done` early.
    Done interruptible(Done done);

    /// Client::flush() reports the error of a publish until its callback has run.
    bool is_publish = false;

private:
    void begin(Done done);
    void on_cancel(std::function<void()> action);

    const std::shared_ptr<ClientState> client_;
    Begin begin_;
    std::mutex mutex_;
    bool is_cancelled_ = false;        // guarded by mutex_
    std::function<void()> on_cancel_;  // guarded by mutex_
};

/// `take` fetches the value after a success. It runs on the thread that gets the result, and is
/// destroyed there in any case, so it may own objects of the program.
template <class T>
leveret::Call<T> make_call(std::shared_ptr<Operation> operation, auto take) {
    return Access::call<T>(
        std::move(operation),
        [take = std::move(take)](const Result<void>& ending) mutable -> Result<T> {
            if (!ending) return ending.error();
            return take();
        });
}

/// Makes a call whose `begin` gets a function for a Result<T>.
template <class T>
leveret::Call<T> make_call(std::shared_ptr<ClientState> client, auto begin) {
    const auto value = std::make_shared<std::optional<Result<T>>>();
    auto store = [value, begin = std::move(begin)](Operation& operation, Done done) mutable {
        begin(operation, Finished<T>([value, done = std::move(done)](Result<T> result) {
                  value->emplace(std::move(result));
                  done({});
              }));
    };
    return make_call<T>(std::make_shared<Operation>(std::move(client), std::move(store)), [value] {
        return *std::exchange(*value, std::nullopt);
    });
}

leveret::Call<void> publish_call(
    std::shared_ptr<ClientState> client, Result<Outgoing> message, leveret::WhenFull when_full);

}  // namespace lvt::api
