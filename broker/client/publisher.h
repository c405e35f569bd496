// Publisher: sends messages, and gives each its result. Each exchange has a channel of its own, so
// that a missing or forbidden exchange does not disturb the messages to others.
#pragma once

#include "broker/client/ack_order.h"
#include "broker/client/engine.h"

#include <memory_resource>

namespace lvt::api {

struct Publication {
    Outgoing message;
    Milliseconds deadline{0};
    /// It is empty once it has been called.
    Done done;
    std::thread::id thread = std::this_thread::get_id();
    /// It names the message for withdraw().
    std::uint64_t ticket = 0;
    /// The publisher numbers its messages in the order of their arrival.
    std::uint64_t id = 0;
    /// No other message is unconfirmed on the channel together with this one.
    bool goes_alone = false;
    Engine::AckWaits earlier_acks = {};
};

class Publisher final : public Job {
public:
    /// `on_finished` gets the size of each message just before its result is passed on.
    Publisher(Engine& engine, std::function<void(std::size_t bytes)> on_finished)
        : engine_(engine), on_finished_(std::move(on_finished)) {}

    void publish(Publication&& publication);
    /// Fails the message unless it has its result. It is not sent any more.
    void withdraw(std::uint64_t ticket, const Error& error);
    /// Calls `done` when all earlier messages have their result.
    void flush(Done done);
    AckOrder& ack_order() { return ack_order_; }

    void advance() override;
    void fail(const Error& error) override;
    bool is_busy() const override { return unfinished_ > 0; }

private:
    /// The broker sends basic.return before the confirm of its message, but without a number. So
    /// it belongs to the next confirmed message that differs from it as little as any that is sent.
    struct Return {
        broker::MessageContent message;
        int difference = 0;
    };
    /// The messages to one exchange.
    struct Route {
        /// It saves an allocation for each message.
        std::pmr::unsynchronized_pool_resource nodes;
        ChannelPtr channel;
        std::uint64_t last_number = 0;
        /// The key is the number of the confirm.
        std::pmr::map<std::uint64_t, Publication> sent{&nodes};
        std::deque<Publication> waiting;
        std::deque<Return> returns;
    };
    using RoutePtr = std::shared_ptr<Route>;

    struct Flush {
        std::uint64_t last_id = 0;
        std::size_t left = 0;
        Done done;
    };

    void send(const RoutePtr& route);
    /// Sends or fails the message. Returns false, and leaves it alone, if it must wait.
    bool try_send(const RoutePtr& route, Publication& publication);
    Result<void> open(const RoutePtr& route);
    void close_idle_routes();
    static void on_return(Route& route, const broker::MessageContent& message);
    /// Removes the return of this message, and returns false if there is none.
    static bool take_return(Route& route, const Outgoing& message);
    void on_confirm(const RoutePtr& route, std::uint64_t first, std::uint64_t last, bool accepted);
    void on_lost(const RoutePtr& route, const Error& error, bool of_connection);
    void expire(Route& route);
    /// Returns true if the job of a message with this result must be repeated.
    bool is_loss(const Result<void>& result);
    void finish(Publication& publication, const Result<void>& result);

    Engine& engine_;
    const std::function<void(std::size_t)> on_finished_;
    std::map<Bytes, RoutePtr> routes_;
    /// This is the exchange of the last message that had to wait.
    Bytes last_served_;
    std::vector<Flush> flushes_;
    AckOrder ack_order_;
    std::uint64_t last_id_ = 0;
    std::size_t unfinished_ = 0;
    /// No message expires before this time.
    Milliseconds earliest_ = Milliseconds::max();
    std::optional<Error> ending_;
};

/// Returns the error for a message that the broker has returned.
[[nodiscard]] Error unroutable(const broker::MessageContent& message);

}  // namespace lvt::api
