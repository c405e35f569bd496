// Tests the public values, the asynchronous forms with their cancellation, and the typed options.
#include "tests/broker/client/site.h"

#include <gtest/gtest.h>

#include <future>
#include <sstream>
#include <thread>

namespace leveret::test {
namespace {

using namespace std::chrono_literals;

Result<int> halved(int number) {
    if (number % 2 != 0) return Error{"odd", ErrorCode::invalid};
    return number / 2;
}

TEST(PublicResult, WorksLikeStdExpected) {
    EXPECT_EQ(halved(8).and_then(halved).transform([](int n) { return n + 1; }).value(), 3);
    EXPECT_EQ(code_of(halved(6).and_then(halved).and_then(halved)), ErrorCode::invalid);
    EXPECT_EQ(*halved(3).or_else([](const Error&) { return halved(2); }), 1);
    EXPECT_EQ(Result<void>().and_then([] { return halved(4); }).value_or(0), 2);
    const std::expected<int, Error> standard = halved(3);
    EXPECT_THROW(Result<int>(standard).value(), Exception);
    const Result<std::string> text = std::string("abc");
    EXPECT_EQ(text->size(), 3u);
    static_assert(std::same_as<decltype(halved(2).value()), int>);
    static_assert(std::same_as<decltype(*text), const std::string&>);
}

TEST(PublicValues, CanBeFormatted) {
    EXPECT_EQ(std::format("{} {} {}", halved(4), halved(3), Result<void>()), "2 error: odd ok");
    EXPECT_EQ(std::format("{:>4} {}", Error{"no"}, ErrorCode::not_found), "  no not_found");
    EXPECT_EQ((std::ostringstream() << Error{"no"}).str(), "no");
    const Value value = Table{{"a", Array{1, "x", Value(), Decimal{2, -5}}}, {"b", true}};
    EXPECT_EQ(std::format("{}", value), R"({"a": [1, "x", null, -0.05], "b": true})");
    EXPECT_EQ(std::format("{}", Table{{"n", 1}}), R"({"n": 1})");
    EXPECT_EQ(std::format("{}", Message{.body = "text"}.body), "text");
}

TEST(PublicValues, TakeViewsAndDurations) {
    const std::array bytes{std::byte{'h'}, std::byte{'i'}};
    Message message{
        .routing_key = std::string_view("key"),
        .body = std::span(bytes),
        .properties = {.headers = {{"wait", 2s}}, .expiration = 1min}};
    EXPECT_EQ(message.routing_key + message.body, "keyhi");
    EXPECT_EQ(message.properties.headers.at("wait"), Value(2000));
    EXPECT_EQ(message.properties.expiration, "60000");
    message.properties.expiration = "5";
    EXPECT_EQ(message.properties.expiration.duration(), 5ms);
    EXPECT_EQ(*ConsumeOptions{.offset = 1h}.offset, Value("3600s"));
    EXPECT_EQ(*ConsumeOptions{.offset = std::chrono::sys_seconds(9s)}.offset, Value(Timestamp{9}));
}

/// Only a client that has begun to close refuses a consumer with `closed`.
void await_closing(Client& client) {
    while (code_of(client.consume("none", {}, [](const Delivery&) {})) != ErrorCode::closed)
        continue;
}

class Calls : public testing::TestWithParam<Place> {
protected:
    Calls() { client.declare_queue("jobs").value(); }

    void put(const char* body) { client.publish({"", "jobs", body}).value(); }
    Delivery next() { return client.get("jobs", kPatience).value().value(); }
    /// Returns the ready and the unacknowledged messages, after all that the client has sent.
    std::pair<std::uint64_t, std::uint64_t> load_of(const std::string& name) {
        client.queue_info(name).value();
        for (const QueueStatus& queue : site.broker().list_queues().value())
            if (queue.name == name) return {queue.ready, queue.unacknowledged};
        throw std::runtime_error("there is no such queue");
    }

    Site site{GetParam()};
    Collector<Delivery> inbox;
    Client client = site.connect();
};

TEST_P(Calls, ACallbackOwnsADeliveryAndAcksItBeforeTheClose) {
    client.declare_queue("results").value();
    put("job");
    Client worker = site.connect();
    Delivery job = worker.get("jobs", kPatience).value().value();
    // NOLINTNEXTLINE(bugprone-use-after-move): either order of the arguments must work.
    worker.publish({"", "results", job.body()}, [&, job = std::move(job)](const auto& ok) mutable {
        await_closing(worker);
        EXPECT_TRUE(ok && job.ack());
    });
    EXPECT_TRUE(worker.close());
    EXPECT_EQ(take_body(client, "results"), "job");
    EXPECT_EQ(load_of("jobs"), std::pair(0ul, 0ul));
}

TEST_P(Calls, ACancelledGetTakesNoMessage) {
    std::stop_source stop;
    Collector<std::optional<ErrorCode>> codes;
    client.async_get("jobs", 1h).then([&](auto got) { codes.add(code_of(got)); }, stop.get_token());
    std::jthread waiter([&] { codes.add(code_of(client.get("jobs", 1h, stop.get_token()))); });
    stop.request_stop();
    EXPECT_EQ(codes.take(), ErrorCode::cancelled);
    EXPECT_EQ(codes.take(), ErrorCode::cancelled);
    EXPECT_EQ(
        code_of(client.async_publish({"", "jobs", "never"}).wait(stop.get_token())),
        ErrorCode::cancelled);
    put("kept");
    EXPECT_EQ(take_body(client, "jobs"), "kept");
}

TEST_P(Calls, ACallStartsOnce) {
    Call<void> call = client.async_publish({"", "jobs"});
    EXPECT_EQ(client.queue_info("jobs")->messages, 0u);
    EXPECT_TRUE(call.wait());
    EXPECT_EQ(code_of(call.wait()), ErrorCode::invalid);
    call.canceller()();
    EXPECT_EQ(client.queue_info("jobs")->messages, 1u);
}

TEST_P(Calls, ACloseOutlivesItsClient) {
    Call<void> call = site.connect().async_close();
    std::thread::id thread;
    call.then([&thread](const Result<void>& closed) {
        EXPECT_TRUE(closed);
        thread = std::this_thread::get_id();
    });
    EXPECT_EQ(thread, std::this_thread::get_id());
}

TEST(CancelledCalls, AreNotSentWhenTheBrokerComes) {
    const auto port = lvt::broker::ReservedPort::reserve({"127.0.0.1", 0}).value();
    const std::string address = "127.0.0.1:" + std::to_string(port.port());
    const ClientOptions options{.timeout = kPatience, .connect_in_background = true};
    Client client = Client::connect("amqp://" + address, options).value();
    std::stop_source stop;
    Collector<std::optional<ErrorCode>> codes;
    const auto start = [&](auto call) {
        call.then([&codes](const auto& result) { codes.add(code_of(result)); }, stop.get_token());
    };
    Transaction transaction = client.transaction();
    transaction.publish({"", "jobs"});
    client.async_declare_queue("jobs").then({});
    start(client.async_publish({"", "jobs"}));
    start(transaction.async_commit());
    start(client.async_request({"", "jobs"}, 1h));
    start(client.async_declare_queue("other", {.dead_letter_queue = "dead"}));
    start(client.async_consume("jobs", {}, [](const Delivery&) {}));
    stop.request_stop();
    for (int i = 0; i < 5; ++i) EXPECT_EQ(codes.take(), ErrorCode::cancelled);
    Broker broker = Broker::start({.settings = {{"listeners.tcp.default", address}}}).value();
    const QueueInfo info = client.declare_queue("jobs").value();
    EXPECT_EQ(info.messages + info.consumers, 0u);
    EXPECT_EQ(code_of(client.queue_info("dead")), ErrorCode::not_found);
}

TEST_P(Calls, ACloseAndACancelWaitForTheHandlerInTheBackground) {
    put("job");
    Client worker = site.connect();
    Collector<int> has_begun;
    std::promise<void> may_end;
    Consumer consumer = worker
                            .consume(
                                "jobs",
                                {},
                                [&, end = may_end.get_future()](Delivery job) {
                                    has_begun.add(0);
                                    end.wait();
                                    job.ack();
                                })
                            .value();
    has_begun.take();
    Collector<Result<void>> results;
    Call<void> given_up = consumer.async_cancel();
    given_up.then(results.sink());
    given_up.canceller()();
    EXPECT_EQ(code_of(results.take()), ErrorCode::cancelled);
    worker.async_close().then(results.sink());
    may_end.set_value();
    EXPECT_TRUE(results.take());
    EXPECT_EQ(load_of("jobs"), std::pair(0ul, 0ul));
}

TEST_P(Calls, AHandlerFinishesItsRequestDuringAClose) {
    client.declare_queue("service").value();
    const Consumer server = client.consume("service", {}, inbox.sink()).value();
    put("job");
    Client worker = site.connect();
    Collector<Result<Message>> answers;
    const auto handler = [&](Delivery job) {
        answers.add(Message());
        await_closing(worker);
        answers.add(worker.request({"", "service", job.body()}, kPatience));
        job.ack();
    };
    const Consumer consumer = worker.consume("jobs", {}, handler).value();
    answers.take().value();
    std::jthread closer([&] { EXPECT_TRUE(worker.close()); });
    inbox.take().reply({.body = "done"}).value();
    EXPECT_EQ(answers.take()->body, "done");
}

TEST_P(Calls, ARequestEndsWithoutAnAnswer) {
    EXPECT_EQ(code_of(client.request({"", "nowhere"}, kPatience)), ErrorCode::unroutable);
    EXPECT_EQ(code_of(client.request({"", "jobs"}, 0s)), ErrorCode::invalid);
    const Message lasting{"", "jobs", "late", {.expiration = 1h}};
    Client asker = site.connect();
    Collector<Result<Message>> answers;
    asker.async_request(lasting, 1h).then(answers.sink());
    Delivery request = next();
    EXPECT_EQ(code_of(asker.request({"", "jobs", "expires"}, 20ms)), ErrorCode::timeout);
    asker.close().value();
    EXPECT_EQ(code_of(answers.take()), ErrorCode::closed);
    EXPECT_TRUE(request.reply({.body = "nobody reads this"}));
    while (load_of("jobs") != std::pair(0ul, 0ul)) continue;
    put("no request");
    Delivery plain = next();
    EXPECT_EQ(code_of(plain.reply({})), ErrorCode::invalid);
    EXPECT_TRUE(plain.reject());
}

TEST_P(Calls, TheBrokerHoldsADelayThroughTheEndOfTheClient) {
    put("later");
    put("now");
    Client worker = site.connect();
    const Consumer consumer = worker.consume("jobs", {.prefetch = 1}, inbox.sink()).value();
    EXPECT_TRUE(inbox.take().requeue(1h));
    EXPECT_TRUE(inbox.take().ack());
    worker.close().value();
    EXPECT_EQ(load_of("jobs"), std::pair(0ul, 1ul));
    if (GetParam() != Place::network) return;
    site.disturb();
    EXPECT_FALSE(client.get("jobs", 50ms).value());
    while (load_of("jobs") != std::pair(0ul, 1ul)) continue;
}

TEST_P(Calls, ADelayConcernsOnlyItsOwnMessage) {
    put("later");
    put("now");
    Delivery later = next();
    {
        const Delivery dropped = next();
        EXPECT_TRUE(later.requeue(1h));
    }
    EXPECT_EQ(take_body(client, "jobs"), "now");
}

TEST_P(Calls, TypedOptionsLimitAQueue) {
    client.declare_queue("dead", {.max_length = 5}).value();
    Client other = site.connect();
    const QueueOptions options{.dead_letter_queue = "dead", .message_ttl = 1ms};
    for (Client* const one : {&client, &other}) one->declare_queue("brief", options).value();
    client.publish({"", "brief", "old"}).value();
    EXPECT_EQ(take_body(client, "dead"), "old");
    client.declare_queue("short", {.max_length = 1}).value();
    EXPECT_TRUE(client.publish({"", "short"}));
    EXPECT_EQ(code_of(client.publish({"", "short"})), ErrorCode::nacked);
}

TEST_P(Calls, WrongOptionsCreateNoQueue) {
    for (const QueueOptions& options : std::vector<QueueOptions>{
             {.max_attempts = 3},
             {.max_attempts = 0, .dead_letter_queue = "dead"},
             {.backoff = {2s, 1s}},
             {.backoff = {.max = 1s}},
             {.dead_letter_queue = "new"},
             {.message_ttl = -1s},
             {.arguments = {{"x-max-length", 1}}, .max_length = 2},
             {.arguments = {{"x-delivery-limt", 3}}},
             {.arguments = {{"max-length", 3}}}})
        EXPECT_EQ(code_of(client.declare_queue("new", options)), ErrorCode::invalid);
    EXPECT_EQ(site.broker().list_queues()->size(), 1u);
    EXPECT_TRUE(client.declare_queue("new", {.arguments = {{"x-owner", "me"}}}));
}

INSTANTIATE_TEST_SUITE_P(
    Everywhere, Calls,
    testing::ValuesIn(
        kMayUseDisk ? std::vector{Place::in_process_with_lanes, Place::network}
                    : std::vector{Place::in_process_with_lanes}),
    [](const auto& place) { return name_of(place.param); });

}  // namespace
}  // namespace leveret::test
