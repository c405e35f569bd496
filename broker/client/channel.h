// Channel: one channel from its opening to its end. A channel that replaces it is another object,
// so nothing that was meant for this one can reach its successor.
#pragma once

#include "broker/client/transport.h"
#include "protocol/base/bytes.h"
#include "protocol/base/clock.h"

#include <atomic>
#include <deque>
#include <memory>
#include <optional>
#include <set>

namespace lvt::api {

/// PendingAcks tracks the acks that wait in the client, and the plain acks of a transactional channel
/// until the broker has answered them.
/// A message must not overtake such an ack, because that may free its deduplication ID.
class PendingAcks {
public:
    /// A message waits until `ack` has expired, or until the monotonic time `until`.
    struct Wait {
        std::weak_ptr<const void> ack;
        Milliseconds until{0};
    };

    /// The ack of a message with these properties is pending for as long as the result exists.
    [[nodiscard]] std::shared_ptr<const void> add(ByteView properties);
    /// A message waits without a limit if an ack of its own ID is pending. A policy can put the ID
    /// into any header, so other messages with headers wait too, but at most `until`.
    std::optional<Wait> wait_of(ByteView properties, Milliseconds until);

private:
    /// The broker answers in order, so the last ack stands for all.
    std::weak_ptr<const void> last_;
    /// While this ack is unanswered, all limited waits end at the same time.
    std::weak_ptr<const void> awaited_;
    Milliseconds awaited_until_{0};
    std::shared_ptr<std::multiset<Bytes>> ids_ = std::make_shared<std::multiset<Bytes>>();
};

/// Only the loop's thread may use it, except for is_open(). Once it has ended, it sends nothing.
class Channel {
public:
    using OnReply = std::function<void(const Result<amqp::Method>&)>;

    /// Each member may be empty.
    struct Events {
        std::function<void(Incoming)> on_delivery = {};
        std::function<void(const broker::MessageContent&)> on_return = {};
        std::function<void(std::uint64_t first, std::uint64_t last, bool accepted)> on_confirm = {};
        std::function<void()> on_cancel = {};
        /// The broker has closed the channel, or the connection has ended.
        std::function<void(const Error&, bool of_connection)> on_lost = {};
    };

    Channel(Transport& transport, std::uint16_t number) : transport_(&transport), number_(number) {}

    bool is_open() const { return is_open_; }
    /// Returns true from a tx.commit until its reply, and also within Events::on_lost.
    bool is_committing() const { return is_committing_; }
    /// Returns true while something waits to be sent after the reply to a tx.commit.
    bool has_unsent() const { return is_open() && !unsent_.empty(); }

    /// `on_reply` may be empty. It gets the error if the channel is lost first, and is not called
    /// after close().
    void call(amqp::Method method, OnReply on_reply = {});
    /// Is like call(), for Transport::await_attempt().
    void await_attempt(OnReply on_reply);
    void publish(const Outgoing& message);
    void settle(std::uint64_t tag, Verdict verdict, Milliseconds delay = {});
    bool holds_delays() const { return is_open() && transport_->holds_delays(); }
    /// See Transport::withdraw(). It may also be called within Events::on_lost.
    bool withdraw(std::optional<std::uint64_t> first_tag) {
        return transport_->withdraw(number_, first_tag);
    }
    void close();

    // The engine calls these two.
    void on_reply(const amqp::Method& reply);
    /// Drops the events and pending calls, after they have been told of `error`, if there is one.
    void end(const std::optional<Error>& error, bool of_connection);

    /// The events may own what they refer to, since they are dropped when the channel ends.
    Events events;
    PendingAcks pending_acks;

private:
    void send(amqp::Method method);
    bool must_wait() const { return is_committing_ || !unsent_.empty(); }

    Transport* const transport_;
    const std::uint16_t number_;
    std::atomic<bool> is_open_ = true;
    std::deque<OnReply> calls_;
    /// RabbitMQ closes the connection for anything that arrives between tx.commit and its reply.
    bool is_committing_ = false;
    std::deque<std::function<void()>> unsent_;
};

using ChannelPtr = std::shared_ptr<Channel>;

}  // namespace lvt::api
