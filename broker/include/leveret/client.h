// leveret::Client publishes and consumes, inside the broker's process or over the network.
//
//     auto broker = leveret::Broker::start({.data_dir = "queues", .listen = false}).value();
//     auto client = broker.connect().value();  // or leveret::Client::connect("amqps://...")
//     client.declare_queue("jobs").value();
//     client.publish({.routing_key = "jobs", .body = "job 17"}).value();  // It is on disk now.
//     auto worker = client.consume("jobs", {}, [](leveret::Delivery job) {
//         run(job.body());
//         job.ack();
//     }).value();
//
// Threads: any number of threads may use one client. Handlers and callbacks never run on a thread
// of the broker or of the connection, so they may call the client and wait. Each consumer has a
// thread for its handler, and all callbacks share one more, unless ClientOptions::executor is set.
//
// Waiting: each call that waits has a twin whose name begins with async_. It returns a Call, which
// can be cancelled, and gives its result to a callback, to a waiting thread, or to a coroutine.
//
// Lifetimes: brokers, clients, calls, consumers, transactions and deliveries may be destroyed in any
// order. An object that has been moved from may only be assigned to or destroyed.
#pragma once

#include "leveret/broker.h"
#include "leveret/call.h"
#include "leveret/message.h"

#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace lvt::api {
class ClientState;
class ConsumerState;
struct Received;
}  // namespace lvt::api

namespace leveret {

/// Runs a task later on a thread of the host. It must not block, and must not run the task before
/// it returns. It is called from any thread, but not after Client::close() has returned.
using Executor = std::function<void(std::function<void()> task)>;

struct ClientOptions {
    /// The broker lists the connection under this name.
    std::string name = {};
    /// This limits connect(), and each later call including its wait for a reconnect.
    std::chrono::milliseconds timeout{30'000};
    /// A publish waits while this many messages, or bytes, are unconfirmed.
    std::size_t max_unconfirmed = 1024;
    std::size_t max_unconfirmed_bytes = std::size_t{16} << 20;
    /// After a lost connection, the client connects again, repeats its declarations and bindings,
    /// resumes its consumers, and resends unconfirmed messages, which may duplicate them. If this
    /// is false, a lost connection closes the client.
    bool reconnect = true;
    /// It runs all handlers and callbacks, and the client starts no thread for them.
    Executor executor = {};
    /// This callback receives the errors that no call can return: a lost connection, an interrupted
    /// consumer, or an exception from a handler or callback.
    std::function<void(const Error&)> on_error = {};
    /// Only Broker::connect() takes these three, since a URL has its own. If they are not set, the
    /// broker's default user and virtual host apply.
    std::optional<std::string> user = {};
    std::optional<std::string> password = {};
    std::optional<std::string> vhost = {};
    /// connect() returns at once, and the client keeps trying. Calls wait as during a reconnect.
    bool connect_in_background = false;
    /// These callbacks run when a connection is ready, including the first, and when it is lost.
    std::function<void()> on_connected = {};
    std::function<void(const Error&)> on_disconnected = {};
};

/// The delay after a message's first failure is between `min` and twice that. It doubles with each
/// further failure, up to `max` unless that is 0.
struct Backoff {
    std::chrono::milliseconds min{0};
    std::chrono::milliseconds max{0};
};

/// A queue keeps the options with which it was created. A policy can change them later.
struct QueueOptions {
    /// This is "classic", "quorum" or "stream". If it is empty, the broker chooses.
    std::string type = {};
    bool durable = true;
    /// Only this client may use the queue, which is deleted with its messages when the connection
    /// ends. Such a queue is never durable.
    bool exclusive = false;
    /// The queue is deleted when its last consumer ends.
    bool auto_delete = false;
    /// These are for what the other options do not cover. A misspelt name is refused.
    Table arguments = {};
    /// A message that has failed so often goes to `dead_letter_queue`, which must be set.
    std::optional<std::uint32_t> max_attempts = {};
    /// The broker holds a message that has failed for this time, and delivers others meanwhile.
    Backoff backoff = {};
    /// This queue gets the messages that are rejected, have expired or have no attempt left. The
    /// client creates it unless it exists.
    std::string dead_letter_queue = {};
    /// A message expires when it has been in the queue for this time.
    std::optional<std::chrono::milliseconds> message_ttl = {};
    /// While so many messages are ready, a publish fails with ErrorCode::nacked.
    std::optional<std::uint64_t> max_length = {};
};

struct QueueInfo {
    std::string name;
    /// Unacknowledged messages are not counted.
    std::uint32_t messages = 0;
    std::uint32_t consumers = 0;
};

struct ExchangeOptions {
    std::string type = "direct";
    bool durable = true;
    /// The exchange is deleted when its last binding is removed.
    bool auto_delete = false;
    /// Only other exchanges may publish to it.
    bool internal = false;
    Table arguments = {};
};

struct Binding {
    std::string exchange = {};
    /// Exactly one of these two names the destination.
    std::string queue = {};
    std::string to_exchange = {};
    std::string routing_key = {};
    Table arguments = {};
};

/// This is "first", "last", "next", a number, a point in time, or an age such as `1h`.
class StreamOffset : public Value {
public:
    using Value::Value;
    StreamOffset(Value value) : Value(std::move(value)) {}
    template <class Count, class Unit>
    StreamOffset(std::chrono::duration<Count, Unit> age)
        : Value(std::to_string(std::chrono::ceil<std::chrono::seconds>(age).count()) + 's') {}
};

struct ConsumeOptions {
    /// The consumer holds at most this many unacknowledged deliveries. It must not be 0.
    std::uint16_t prefetch = 100;
    /// A stream is read from here. Without it, a stream that this client has declared is refused,
    /// and any other is read from "next". After a reconnect, the consumer continues at its first
    /// unacknowledged message.
    std::optional<StreamOffset> offset = {};
    /// The queue may have no other consumer.
    bool exclusive = false;
    /// The deliveries may be passed to Transaction::ack(). Each plain ack then costs a commit.
    bool transactional = false;
    /// A delivery that is destroyed unsettled, as by an exception, is requeued after this time. If
    /// the client has declared the queue with a Backoff, that applies instead.
    std::chrono::milliseconds retry_delay{1000};
    Table arguments = {};
};

/// A received message. If it is destroyed before ack() or reject(), the message is requeued. It may
/// be moved to another thread, and its views are valid until it is destroyed. A delivery that has
/// been moved from can still be read, so one expression may use its body and move it.
class Delivery {
public:
    Delivery(Delivery&&) noexcept;
    Delivery& operator=(Delivery&&) noexcept;
    ~Delivery();

    std::string_view body() const;
    std::string_view exchange() const;
    std::string_view routing_key() const;
    /// Returns true if the message may have been delivered before.
    bool redelivered() const;
    /// Returns how often the message has been delivered, including this time. Only a quorum queue
    /// counts beyond 2.
    std::uint32_t attempts() const;
    /// Decodes the properties and headers at each call.
    Properties properties() const;
    /// Returns the message's position if it comes from a stream.
    std::optional<std::uint64_t> offset() const;

    /// These calls settle the delivery without waiting for the broker. They return false and do
    /// nothing if it is settled already, or if its channel is known to be lost. A message whose ack
    /// does not reach the broker is delivered again.
    bool ack();
    /// Discards the message, or dead-letters it if its queue says so.
    bool reject();
    /// Puts the message back, where it waits for its queue's Backoff. A stream does not deliver it
    /// again.
    bool requeue();
    /// Puts the message back, where it waits for at least the delay, even through a restart. For a
    /// stream or for RabbitMQ, the client holds it instead, at most until its consumer ends.
    bool requeue(std::chrono::milliseconds delay);

    /// Sends the answer to a request, and acknowledges the request when the broker has confirmed
    /// that. It sets the answer's exchange, routing key and correlation ID. It succeeds even if the
    /// requester has gone.
    Result<void> reply(Message answer);
    /// The call takes the delivery over, and drops it after a failure.
    Call<void> async_reply(Message answer);

private:
    friend struct lvt::api::Access;
    Delivery(
        std::shared_ptr<lvt::api::Received> received,
        std::shared_ptr<lvt::api::ClientState> client);

    std::shared_ptr<lvt::api::Received> received_;
    /// It is null in an object that has been moved from.
    std::shared_ptr<lvt::api::ClientState> client_;
};

/// A subscription, which lasts until it is cancelled or destroyed. If the broker interrupts it, as
/// by deleting the queue, ClientOptions::on_error is told and the client keeps trying to resume it.
class [[nodiscard]] Consumer {
public:
    Consumer(Consumer&&) noexcept;
    Consumer& operator=(Consumer&&) noexcept;
    ~Consumer();

    /// Ends the subscription, and requeues what the handler has not been given. The handler is not
    /// called again. Waits for a running handler, unless a handler or callback of this client calls
    /// it. Deliveries that the program still holds can be settled afterwards.
    void cancel();
    Call<void> async_cancel();

private:
    friend struct lvt::api::Access;
    friend class AsyncConsumer;
    explicit Consumer(std::shared_ptr<lvt::api::ConsumerState> state);
    /// Takes the next delivery of a consumer that has no handler.
    Call<Delivery> async_receive();

    std::shared_ptr<lvt::api::ConsumerState> state_;
};

/// Collects publishes and acks, and sends them as one AMQP transaction. The broker sees nothing
/// before commit(). Only one thread at a time may use it.
class Transaction {
public:
    Transaction(Transaction&&) noexcept;
    Transaction& operator=(Transaction&&) noexcept;
    /// Rolls back.
    ~Transaction();

    void publish(Message message);
    /// All deliveries of a transaction must come from one consumer with
    /// ConsumeOptions::transactional. Otherwise commit() fails.
    void ack(Delivery delivery);

    /// Applies everything, waits until it is durable, and leaves the transaction empty.
    /// In the broker's process, a commit that is refused applies nothing, and fails with `nacked`
    /// if a queue is full or a message is unroutable. Over the network, the acks and the other
    /// publishes may be committed after `nacked`, and ARE committed after `unroutable`.
    /// After `timeout` or `disconnected` the outcome is unknown. A commit is never resent.
    Result<void> commit();
    /// The call takes the transaction's contents at once, so the next one can begin.
    Call<void> async_commit();
    /// Forgets the publishes, and drops the deliveries, which requeues them.
    void rollback();

private:
    friend class Client;
    explicit Transaction(std::shared_ptr<lvt::api::ClientState> client);

    std::shared_ptr<lvt::api::ClientState> client_;
    std::vector<Message> messages_;
    std::vector<Delivery> deliveries_;
};

/// Says what a publish with a callback does at the limits of ClientOptions::max_unconfirmed.
enum class WhenFull : std::uint8_t {
    wait,
    /// The call never blocks, so the caller must limit its unconfirmed messages itself.
    exceed,
};

class Client {
public:
    /// These are for callables that a program wants to store and copy. The calls below take any.
    using Handler = std::function<void(Delivery)>;
    using PublishCallback = std::function<void(Result<void>)>;
    using GetCallback = std::function<void(Result<std::optional<Delivery>>)>;

    /// Connects to Leveret or RabbitMQ at amqp://user:password@host:port/vhost, or amqps:// for TLS.
    /// The query takes RabbitMQ's keys, such as "?cacertfile=ca.pem&heartbeat=10".
    static Result<Client> connect(std::string_view url, const ClientOptions& options = {});
    /// Tries the URLs in turn, also for each reconnect. Fails when each has failed once.
    static Result<Client> connect_any(
        const std::vector<std::string>& urls, const ClientOptions& options = {});

    Client(Client&&) noexcept;
    Client& operator=(Client&&) noexcept;
    /// Calls close().
    ~Client();

    /// Creates the queue unless it exists. For an empty name the client generates one, which stays
    /// the same after a reconnect.
    Result<QueueInfo> declare_queue(std::string_view name, const QueueOptions& options = {});
    /// Fails with ErrorCode::not_found if the queue does not exist.
    Result<QueueInfo> queue_info(std::string_view name);
    /// These two return the number of messages that they have removed.
    Result<std::uint32_t> purge_queue(std::string_view name);
    Result<std::uint32_t> delete_queue(std::string_view name);
    Result<void> declare_exchange(std::string_view name, const ExchangeOptions& options = {});
    Result<void> delete_exchange(std::string_view name);
    Result<void> bind(const Binding& binding);
    Result<void> unbind(const Binding& binding);

    /// Returns when the broker has confirmed the message. After ErrorCode::timeout, `disconnected`
    /// or `closed`, a queue may have the message nevertheless.
    Result<void> publish(Message message);
    /// Returns without waiting for the confirm. `done` gets the result exactly once; after close(),
    /// it does so within this call. Messages to one exchange keep their order.
    void publish(Message message, Callback<Result<void>> done, WhenFull when_full = WhenFull::wait);
    /// Waits until all earlier publishes have their result, and their callbacks have run. It cannot
    /// wait for the callbacks of an executor, within a callback, or for one that takes more than a
    /// second. It then fails with the first error that a callback has yet to get.
    Result<void> flush();

    /// Publishes the message, and returns the answer of Delivery::reply(). It sets the message's
    /// `reply_to` and `correlation_id`, and makes it expire at the timeout unless it has an
    /// expiration. After ErrorCode::timeout, the request may have been served nevertheless.
    Result<Message> request(Message message, std::chrono::milliseconds timeout);
    Result<Message> request(
        Message message, std::chrono::milliseconds timeout,
        std::same_as<std::stop_token> auto stop) {
        return async_request(std::move(message), timeout).wait(std::move(stop));
    }

    /// Calls the handler for one delivery at a time, in the queue's order. The handler may throw.
    Result<Consumer> consume(
        std::string_view queue, const ConsumeOptions& options, Callback<Delivery> handler);
    /// Returns the next message, or nothing if the queue stays empty for `wait`. It polls, at least
    /// every 20 ms, so consume() is faster. It fails for a stream.
    Result<std::optional<Delivery>> get(
        std::string_view queue, std::chrono::milliseconds wait = {});
    Result<std::optional<Delivery>> get(
        std::string_view queue, std::chrono::milliseconds wait,
        std::same_as<std::stop_token> auto stop) {
        return async_get(queue, wait).wait(std::move(stop));
    }
    /// This is short for `async_get(queue, wait).then(done)`.
    void get(
        std::string_view queue, std::chrono::milliseconds wait,
        Callback<Result<std::optional<Delivery>>> done);

    Transaction transaction();

    /// Stops the consumers and waits for running handlers, unless a handler or callback calls it.
    /// Until they return, all their calls work, including request(). Then it waits for unconfirmed
    /// publishes and their callbacks, and closes the connection, each for at most the timeout.
    /// Unsettled deliveries are requeued, and later calls fail with ErrorCode::closed.
    ///
    /// Success means that the broker has confirmed the close, and so has received the acks of the
    /// current connection. It says nothing about publishes, which have their own results. Callbacks
    /// have run when it returns, unless one of them calls it or an executor still holds them.
    Result<void> close();
    /// Works like close(), but handlers and unconfirmed publishes together get only `limit`. It
    /// fails with ErrorCode::timeout if a handler still runs then, whose message is requeued. The
    /// destructors of the client and the consumer wait for that handler.
    Result<void> close(std::chrono::milliseconds limit);

    // These are the asynchronous forms. That of connect() is ClientOptions::connect_in_background.

    Call<QueueInfo> async_declare_queue(std::string_view name, const QueueOptions& options = {});
    Call<QueueInfo> async_queue_info(std::string_view name);
    Call<std::uint32_t> async_purge_queue(std::string_view name);
    Call<std::uint32_t> async_delete_queue(std::string_view name);
    Call<void> async_declare_exchange(std::string_view name, const ExchangeOptions& options = {});
    Call<void> async_delete_exchange(std::string_view name);
    Call<void> async_bind(const Binding& binding);
    Call<void> async_unbind(const Binding& binding);
    /// It works like WhenFull::exceed.
    Call<void> async_publish(Message message);
    Call<void> async_flush();
    Call<Message> async_request(Message message, std::chrono::milliseconds timeout);
    Call<Consumer> async_consume(
        std::string_view queue, const ConsumeOptions& options, Callback<Delivery> handler);
    Call<std::optional<Delivery>> async_get(
        std::string_view queue, std::chrono::milliseconds wait = {});
    /// Its callback runs on a thread of the client, since the executor is no longer used by then.
    Call<void> async_close(std::optional<std::chrono::milliseconds> limit = {});

private:
    friend struct lvt::api::Access;
    friend class AsyncConsumer;
    explicit Client(std::shared_ptr<lvt::api::ClientState> state);
    /// Starts a consumer without a handler.
    Call<Consumer> async_subscribe(std::string_view queue, const ConsumeOptions& options);

    std::shared_ptr<lvt::api::ClientState> state_;
};

}  // namespace leveret
