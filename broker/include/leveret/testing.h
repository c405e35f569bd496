// leveret::TestBroker is a broker for one test. It records what happens, waits until all work is
// done, moves the clock, injects faults, and crashes. docs/testing.md explains it.
//
//     auto mq = leveret::TestBroker::start({}).value();
//     mq.fault({.on = "basic.ack", .times = 1, .action = leveret::Fault::lose_ack});
//     Worker worker(mq.amqp_uri());
//     mq.publish("", "jobs", "1");
//     ASSERT_TRUE(mq.settle(5s));
//     EXPECT_EQ(mq.events({.kind = "deliver"}).size(), 2);
//
// A call that is refused or times out throws std::runtime_error with the reason, unless it returns
// an Outcome. Several threads may use one broker at once.
#pragma once

#include "leveret/broker.h"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <ostream>
#include <string>
#include <string_view>
#include <vector>

namespace leveret {

inline constexpr std::chrono::milliseconds kTestTimeout{5000};

struct TestOptions {
    /// The profile is "rabbitmq", "3.13", "4.2" or "leveret".
    std::string like = "rabbitmq";
    /// This is 1, 3 or 5.
    unsigned nodes = 1;
    /// This file or folder is imported before clients can connect.
    std::filesystem::path definitions = {};
    /// These are keys of leveret.conf. A data directory and peer discovery are refused.
    std::map<std::string, std::string> settings = {};
    /// This limits the memory of the record. 0 stands for 64 MiB.
    std::size_t record_bytes = 0;
    LogSink log = {};
    /// Only the features of the profile's RabbitMQ and of `plugins` exist. Otherwise the use of
    /// another feature prints a warning to standard error.
    bool strict = false;
    std::vector<std::string> plugins = {};
    /// AMQP uses TLS. Clients must trust TestBroker::ca_file().
    bool tls = false;
};

/// A field that does not apply to the kind is empty.
struct Event {
    std::uint64_t number = 0;
    std::string kind;
    std::string connection;
    std::string exchange;
    std::string routing_key;
    std::string queue;
    /// The message was routed to these queues.
    std::vector<std::string> queues;
    std::string body;
    bool redelivered = false;
    unsigned code = 0;
    /// This is the whole event, including the message's properties.
    std::string json;
};

/// An event must match all fields that are set.
struct EventFilter {
    std::optional<std::string> kind = {};
    std::optional<std::string> connection = {};
    std::optional<std::string> vhost = {};
    std::optional<std::string> exchange = {};
    std::optional<std::string> routing_key = {};
    std::optional<std::string> queue = {};
    /// Only events with a higher number match.
    std::uint64_t after = 0;
    std::optional<std::string> reason = {};
    /// These two are JSON objects. The message's headers, or its body, must have each of their keys
    /// with that value.
    std::optional<std::string> headers = {};
    std::optional<std::string> json = {};
    std::function<bool(const Event&)> predicate = {};
};

/// A message that waits in a queue.
struct QueuedMessage {
    std::string exchange;
    std::string routing_key;
    std::string body;
    /// This is a JSON object, as in the HTTP API.
    std::string properties;
};

struct SettleOptions {
    std::chrono::milliseconds timeout = kTestTimeout;
    /// These queues must be empty even if they have no consumer.
    std::vector<std::string> empty = {};
    /// An automatic ack hides when the work ends, so it is an error unless this is set.
    bool ignore_auto_ack = false;
    /// Settle does not wait for a consumer that a fault has taken away.
    bool ignore_lost_consumers = false;
};

enum class Fault : std::uint8_t {
    nack,
    lose_confirm,
    lose_ack,
    close,
    cut,
    silence,
    refuse,
    hold,
    block,
    cancel,
    // These apply to SQS.
    throttle,
    fail,
    lose_reply,
    fail_entry,
    duplicate,
};

/// The defaults of the fields that are not set depend on the action.
struct FaultRule {
    /// The trigger is a method such as "basic.publish", or "now".
    std::optional<std::string> on = {};
    std::optional<std::string> connection = {};
    std::optional<std::string> vhost = {};
    std::optional<std::string> exchange = {};
    std::optional<std::string> routing_key = {};
    std::optional<std::string> queue = {};
    std::optional<unsigned> node = {};
    std::optional<unsigned> skip = {};
    /// 0 means until the rule is released.
    std::optional<unsigned> times = {};
    /// It is required.
    std::optional<Fault> action = {};
    /// A nacked message is stored nevertheless.
    std::optional<bool> store = {};
    /// These are the reply code and text of Fault::close. The code of Fault::fail is 500 or 503.
    std::optional<unsigned> code = {};
    std::optional<std::string> text = {};
};

/// It converts to true on success. Otherwise `reason` says why not.
struct [[nodiscard]] Outcome {
    std::string reason;

    explicit operator bool() const { return reason.empty(); }
    friend std::ostream& operator<<(std::ostream& out, const Outcome& outcome) {
        return out << (outcome ? "success" : outcome.reason);
    }
};

/// This is the reply to a call of the JSON protocol. The status is that of HTTP.
struct Reply {
    int status = 0;
    std::string json;
};

class TestBroker {
    struct Running;

public:
    /// It must not outlive its broker.
    class Node {
    public:
        unsigned index() const { return index_; }
        std::string amqp_uri() const;
        std::string stomp_url() const;
        std::string web_stomp_url() const;
        std::string mqtt_url() const;
        std::string web_mqtt_url() const;
        /// `leveret ctl --data-dir` takes this path.
        std::string ctl_dir() const;
        void stop() const { change("stop"); }
        void crash() const { change("crash"); }
        void start() const { change("start"); }
        void isolate() const { change("isolate"); }

    private:
        friend class TestBroker;
        Node(Running& running, unsigned index) : running_(&running), index_(index) {}
        void change(const char* action) const;

        Running* running_;
        unsigned index_;
    };

    /// Returns when clients can connect to all nodes.
    static Result<TestBroker> start(TestOptions options);
    TestBroker(TestBroker&&) noexcept;
    TestBroker& operator=(TestBroker&&) noexcept;
    /// Drops all connections. Requires that no call is in progress.
    ~TestBroker();

    /// The URLs of AMQP and SQS are those of node 0. None changes in a restart.
    std::string amqp_uri() const;
    std::string sqs_url() const;
    /// These are also those of node 0. One is empty if the options turn its listener off.
    std::string stomp_url() const;
    std::string web_stomp_url() const;
    std::string mqtt_url() const;
    std::string web_mqtt_url() const;
    /// Other processes reach the kit at this URL, with the token.
    std::string http_url() const;
    std::string token() const;
    /// It is empty without TestOptions::tls.
    std::string ca_file() const;

    /// Works like Broker::connect(), in node 0. The client is closed when that node stops, so a test
    /// of restarts needs amqp_uri().
    Result<Client> connect();
    Result<Client> connect(const ClientOptions& options);

    /// Makes any call of docs/testing-protocol.md, or of the HTTP API. It throws for no status.
    Reply call(std::string_view method, std::string_view path, std::string_view json = {});

    /// Publishes in the default virtual host, and returns whether a queue got the message.
    /// `properties` is a JSON object, as in the HTTP API.
    bool publish(
        std::string_view exchange, std::string_view routing_key, std::string_view body,
        std::string_view properties = "{}");

    /// Returns the queue's first ready messages, and changes nothing.
    std::vector<QueuedMessage> messages(std::string_view queue, unsigned count = 1000);
    /// Waits until the queue has `count` consumers.
    void wait_for_consumer(
        std::string_view queue, unsigned count = 1,
        std::chrono::milliseconds timeout = kTestTimeout);

    std::vector<Event> events(const EventFilter& filter = {});
    /// Waits until `count` events match, including earlier ones, and returns all that match.
    std::vector<Event> expect(const EventFilter& filter, unsigned count = 1);
    /// With a count of 0, it fails if an event matches now or within the timeout.
    std::vector<Event> expect(
        const EventFilter& filter, unsigned count, std::chrono::milliseconds timeout);
    /// Waits until all work is done. The outcome of a timeout says who holds what.
    Outcome settle(std::chrono::milliseconds timeout = kTestTimeout);
    Outcome settle_with(const SettleOptions& options);

    /// Moves the clock of messages and queues. With `settle`, it settles at each deadline.
    void advance(std::chrono::milliseconds duration, bool settle = false);
    void advance_and_settle(std::chrono::milliseconds duration, const SettleOptions& options);
    void freeze(bool frozen = true);

    /// Returns the rule's ID, for release().
    std::uint64_t fault(const FaultRule& rule);
    void release(std::uint64_t fault);
    /// Fails if a rule has not fired as often as it asks for. A test with faults should end with it.
    Outcome all_faults_fired();

    /// These three apply to all nodes, and keep their ports and durable data.
    void stop();
    void crash();
    void start();
    Node node(unsigned index);
    /// Waits until the queue of the default virtual host has a leader.
    Node leader_of(std::string_view queue, std::chrono::milliseconds timeout = kTestTimeout);
    void isolate(unsigned index) { node(index).isolate(); }
    void heal();
    /// Empties the queues, the record and the rules. Definitions and connections stay. It then throws
    /// if a rule has not fired, unless report() or all_faults_fired() has shown that.
    void reset();

    /// Returns the last events and the queues as text, for the output of a failed test.
    std::string report();

private:
    explicit TestBroker(std::unique_ptr<Running> running);
    void change_all(const char* action);

    std::unique_ptr<Running> running_;
};

}  // namespace leveret
