// Requester: sends the messages of Client::request(), and matches the answers with them. These
// arrive in one exclusive queue, which it declares for the first request. The program has no handle
// of that queue's consumer, so it lasts until the connection closes.
#pragma once

#include "broker/client/publisher.h"
#include "broker/client/subscription.h"

namespace lvt::api {

class Requester final : public Job, public Inbox {
public:
    /// It takes a message, and returns what withdraws it.
    using Publish = std::function<Abort(Outgoing message, Done done)>;

    Requester(Engine& engine, Publish publish);

    /// Any thread may call it.
    const Bytes& queue() const { return queue_; }
    /// `id` is the message's correlation ID.
    Abort request(
        const Bytes& id, Outgoing message, Milliseconds timeout, Finished<broker::MessagePtr> done);

    void advance() override;
    void fail(const Error& error) override;

    void push(Deliveries answers) override;
    Deliveries take_back() override { return {}; }
    bool is_busy() override { return false; }
    using Job::is_busy;

private:
    struct Pending {
        Milliseconds deadline;
        Finished<broker::MessagePtr> done;
        Abort withdraw = {};
    };

    void subscribe();
    void on_subscribed(const Result<void>& result);
    void send(const Bytes& id, Outgoing message);
    void finish(const Bytes& id, Result<broker::MessagePtr> result);

    Engine& engine_;
    const Publish publish_;
    const Bytes queue_;
    std::map<Bytes, Pending> pending_;
    std::set<std::pair<Milliseconds, Bytes>> deadlines_;
    /// These requests wait for the consumer.
    std::vector<std::pair<Bytes, Outgoing>> unsent_;
    bool is_subscribed_ = false;
    std::optional<Error> ending_;
};

}  // namespace lvt::api
