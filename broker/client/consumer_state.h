// ConsumerState: passes a subscription's deliveries to its handler, one at a time.
#pragma once

#include "broker/client/operation.h"
#include "broker/client/subscription.h"

namespace lvt::api {

/// Any thread may use it.
class ConsumerState final : public Inbox,
                            public Stoppable,
                            public std::enable_shared_from_this<ConsumerState> {
public:
    using Handler = leveret::Callback<leveret::Delivery>;

    /// Without a handler, the deliveries wait for receive(). They stay in the client until then,
    /// which can return them without counting them as delivered.
    ConsumerState(std::shared_ptr<ClientState> client, Handler handler)
        : client_(std::move(client)), has_handler_(handler), handler_(std::move(handler)) {}

    const std::shared_ptr<ClientState>& client() const { return client_; }
    void start(
        Operation& operation, const amqp::BasicConsume& method,
        const leveret::ConsumeOptions& options, const Done& done);
    /// Works like stop() and finish(), and ends the subscription in between.
    void cancel();
    /// Calls `done` when the subscription has ended, and a handler that cancel() would wait for too.
    void cancel(const Done& done);
    void receive(Operation& operation, Finished<leveret::Delivery> done);

    void stop() override;
    void unsubscribe() override;
    void finish() override;
    bool wait_for_handler(Milliseconds limit) override;
    void push(Deliveries deliveries) override;
    Deliveries take_back() override;
    bool is_busy() override;
    void on_ended(const Error& reason) override;

private:
    struct Receiver {
        std::shared_ptr<Operation> operation;
        Finished<leveret::Delivery> done;
    };

    /// Requires mutex_.
    bool has_work() const {
        return !is_stopped_ && !waiting_.empty() && (has_handler_ || !receivers_.empty());
    }
    void withdraw(const Operation& operation, const Error& error);
    /// Requires that `lock` holds mutex_, and releases it.
    void end_run(std::unique_lock<std::mutex>& lock);
    void schedule();
    void run();
    /// Returns false if the delivery's channel is lost meanwhile, so that its job must not begin.
    bool await_stored_attempt(const Received& delivery);
    void call_handler(std::shared_ptr<Received> delivery);
    /// Destroys the handler, and leaves the client's list.
    void release();

    const std::shared_ptr<ClientState> client_;
    const bool has_handler_;
    /// It belongs to the loop's thread.
    std::weak_ptr<Subscription> subscription_;
    Worker worker_{"leveret handler"};

    std::mutex mutex_;
    std::condition_variable changed_;
    /// It is read without the mutex while is_running_ is set.
    Handler handler_;
    Deliveries waiting_;              // guarded by mutex_
    std::deque<Receiver> receivers_;  // guarded by mutex_
    std::vector<Done> on_idle_;       // guarded by mutex_
    std::optional<Error> ending_;     // guarded by mutex_
    bool is_scheduled_ = false;       // guarded by mutex_
    bool is_running_ = false;         // guarded by mutex_
    bool is_stopped_ = false;         // guarded by mutex_
};

}  // namespace lvt::api
