// The one list of scenarios that leveret::Client passes in every Place.
#include "protocol/base/random.h"
#include "tests/broker/client/site.h"

#include <gtest/gtest.h>

#include <atomic>
#include <deque>
#include <future>
#include <set>
#include <thread>

namespace leveret::test {
namespace {

using namespace std::chrono_literals;

/// What one scenario works with. Its names are unique, so scenarios can share a broker.
struct Scene {
    explicit Scene(Site& site) : site(site), client(site.connect({.on_error = errors.sink()})) {
        client.declare_queue(queue, {.type = "quorum"}).value();
    }

    Result<void> put(std::string body) {
        return client.publish({.routing_key = queue, .body = std::move(body)});
    }
    Consumer consume(const ConsumeOptions& options = {}) {
        return client.consume(queue, options, inbox.sink()).value();
    }
    void declare_stream() { client.declare_queue(other, {.type = "stream"}).value(); }
    void append(Client& writer, std::string body) const {
        writer.publish({.routing_key = other, .body = std::move(body)}).value();
    }
    /// Acks deliveries until one has this body.
    Delivery skip_to(std::string_view body) {
        for (;;) {
            Delivery next = inbox.take();
            if (next.body() == body) return next;
            next.ack();
        }
    }
    void await_error(std::string_view part) {
        while (errors.take().message.find(part) == std::string::npos) continue;
    }

    Site& site;
    const std::string queue = "q-" + lvt::SystemRandom().name();
    const std::string other = queue + "-other";
    Collector<Error> errors;
    Collector<Delivery> inbox;
    Collector<Result<void>> results;
    Client client;
};

void keeps_properties(Scene& scene) {
    const Table nested{{"list", Array{1, "two", 3.5, Value()}}, {"at", Timestamp{1'700'000'000}}};
    const Properties properties{
        .headers = {{"n", -7}, {"yes", true}, {"price", Decimal{2, 1999}}, {"nested", nested}},
        .content_type = "text/plain",
        .content_encoding = "utf-8",
        .priority = 3,
        .correlation_id = "c",
        .reply_to = "r",
        .expiration = "3600000",
        .message_id = "m",
        .timestamp = Timestamp{17},
        .type = "t",
        .app_id = "a"};
    const std::string body(300'000, 'b');
    scene.client.declare_queue(scene.other, {.exclusive = true}).value();
    scene.client.publish({"", scene.other, body, properties}).value();
    const Delivery got = scene.client.get(scene.other, kPatience).value().value();
    EXPECT_EQ(got.body(), body);
    EXPECT_EQ(got.routing_key(), scene.other);
    EXPECT_EQ(got.properties(), properties);
    EXPECT_FALSE(got.redelivered());
}

void routes_by_bindings(Scene& scene) {
    Client& client = scene.client;
    const Binding binding{.exchange = scene.other, .queue = scene.queue, .routing_key = "a.*"};
    client.declare_exchange(scene.other, {.type = "topic"}).value();
    client.bind(binding).value();
    client.bind({.exchange = "amq.direct", .to_exchange = scene.other, .routing_key = "a.c"})
        .value();
    EXPECT_TRUE(client.publish({scene.other, "a.b", "direct"}));
    EXPECT_TRUE(client.publish({"amq.direct", "a.c", "indirect"}));
    EXPECT_EQ(take_body(client, scene.queue), "direct");
    EXPECT_EQ(take_body(client, scene.queue), "indirect");
    client.unbind(binding).value();
    EXPECT_EQ(code_of(client.publish({scene.other, "a.b"})), ErrorCode::unroutable);
    EXPECT_TRUE(
        client.publish({.exchange = scene.other, .routing_key = "a.b", .mandatory = false}));
    client.delete_exchange(scene.other).value();
    EXPECT_EQ(code_of(client.publish({scene.other, "a.b"})), ErrorCode::not_found);
}

void pipelines_in_order(Scene& scene) {
    constexpr int count = 300;
    Client client = scene.site.connect({.max_unconfirmed = 16});
    const Consumer consumer = scene.consume({.prefetch = 7});
    for (int i = 0; i < count; ++i)
        client.publish(
            {"", scene.queue, std::to_string(i) + std::string(2000, ' ')}, scene.results.sink());
    client.flush().value();
    for (int i = 0; i < count; ++i) {
        EXPECT_TRUE(scene.results.take());
        Delivery next = scene.inbox.take();
        // A slow machine can cause an election, which may repeat messages.
        for (; std::stoi(std::string(next.body())) < i; next = scene.inbox.take()) next.ack();
        ASSERT_EQ(std::stoi(std::string(next.body())), i);
        EXPECT_TRUE(next.ack());
        EXPECT_FALSE(next.ack());
    }
}

void tells_returns_apart(Scene& scene) {
    Client& client = scene.client;
    const Array keys{scene.queue};
    const std::vector<Table> headers{
        {{"BCC", keys}}, {}, {{"CC", keys}}, {{"BCC", Array{"none"}}}, {{"CC", Array{"none"}}}};
    std::vector<std::promise<Result<void>>> results(headers.size());
    for (std::size_t i = 0; i < headers.size(); ++i)
        client.publish({"", "nowhere", "same", {headers[i]}}, [&results, i](Result<void> result) {
            results[i].set_value(std::move(result));
        });
    for (std::size_t i = 0; i < headers.size(); ++i) {
        const auto expected =
            i == 0 || i == 2 ? std::nullopt : std::optional(ErrorCode::unroutable);
        EXPECT_EQ(code_of(results[i].get_future().get()), expected) << i;
    }
    client.close().value();
}

void reports_a_full_queue(Scene& scene) {
    const Table limit{{"x-max-length", 1}, {"x-overflow", "reject-publish"}};
    scene.client.declare_queue(scene.other, {.exclusive = true, .arguments = limit}).value();
    EXPECT_TRUE(scene.client.publish({"", scene.other}));
    EXPECT_EQ(code_of(scene.client.publish({"", scene.other})), ErrorCode::nacked);
    EXPECT_EQ(scene.client.queue_info(scene.other).value().messages, 1u);
    EXPECT_EQ(scene.client.purge_queue(scene.other).value(), 1u);
    EXPECT_FALSE(scene.client.get(scene.other, 30ms).value());
}

void confines_channel_errors(Scene& scene) {
    Client& client = scene.client;
    scene.put("held").value();
    Delivery held = client.get(scene.queue, kPatience).value().value();
    Collector<Result<void>> foreign;
    client.publish({"", scene.queue, "before"}, scene.results.sink());
    client.publish({"", scene.queue, "bad", {.user_id = "someone else"}}, foreign.sink());
    client.publish({"", scene.queue, "after"}, scene.results.sink());
    EXPECT_EQ(code_of(client.publish({scene.other, "key"})), ErrorCode::not_found);
    EXPECT_EQ(code_of(client.queue_info(scene.other)), ErrorCode::not_found);
    EXPECT_EQ(code_of(client.get(scene.other)), ErrorCode::not_found);
    EXPECT_EQ(code_of(client.consume(scene.other, {}, scene.inbox.sink())), ErrorCode::not_found);
    EXPECT_EQ(code_of(client.declare_queue(scene.queue, {.type = "stream"})), ErrorCode::invalid);
    EXPECT_EQ(code_of(foreign.take()), ErrorCode::invalid);
    EXPECT_TRUE(scene.results.take());
    EXPECT_TRUE(scene.results.take());
    EXPECT_TRUE(held.ack());
}

void refuses_what_amqp_cannot_carry(Scene& scene) {
    Client& client = scene.client;
    const std::string wide(256, 'w');
    const Table huge{{"h", std::string(200'000, 'h')}};
    for (const Message& message : std::vector<Message>{
             {"", wide},
             {"", scene.queue, "", {.headers = {{wide, 1}}}},
             {"", scene.queue, "", {.headers = {{"BCC", "no array"}}}},
             {"", scene.queue, "", {.headers = huge}},
             {"", scene.queue, "", {.expiration = "soon"}},
             {"", scene.queue, "", {.app_id = wide}}})
        EXPECT_EQ(code_of(client.publish(message)), ErrorCode::invalid);
    EXPECT_EQ(code_of(client.declare_queue("\xff")), ErrorCode::invalid);
    EXPECT_EQ(code_of(client.declare_queue(scene.other, {.arguments = huge})), ErrorCode::invalid);
    EXPECT_EQ(code_of(client.delete_queue("")), ErrorCode::invalid);
    EXPECT_EQ(code_of(client.declare_exchange("x", {.type = "odd"})), ErrorCode::invalid);
    EXPECT_EQ(code_of(client.bind({.exchange = "amq.direct"})), ErrorCode::invalid);
    EXPECT_TRUE(scene.put("fine"));
}

void settles_in_three_ways(Scene& scene) {
    scene.put("one").value();
    EXPECT_FALSE(scene.client.get(scene.queue, kPatience).value().value().redelivered());
    Delivery dropped = scene.client.get(scene.queue, kPatience).value().value();
    EXPECT_TRUE(dropped.redelivered());
    EXPECT_TRUE(dropped.requeue());
    EXPECT_TRUE(scene.client.get(scene.queue, kPatience).value().value().reject());
    scene.put("two").value();
    EXPECT_EQ(take_body(scene.client, scene.queue), "two");
}

void delays_a_throwing_handler(Scene& scene) {
    Collector<std::chrono::steady_clock::time_point> calls;
    const auto handler = [&calls](Delivery job) {
        calls.add(std::chrono::steady_clock::now());
        if (!job.redelivered()) throw std::runtime_error("out of paper");
        job.ack();
    };
    const Consumer consumer =
        scene.client.consume(scene.queue, {.retry_delay = 100ms}, handler).value();
    scene.put("job").value();
    const auto first = calls.take();
    EXPECT_GE(calls.take() - first, 50ms);
    scene.await_error("out of paper");
}

void backs_off_and_gives_up(Scene& scene) {
    const std::string dead = scene.other + "-dead";
    const QueueOptions options{
        .type = "quorum", .max_attempts = 3, .backoff = {20ms, 1s}, .dead_letter_queue = dead};
    scene.client.declare_queue(scene.other, options).value();
    const ConsumeOptions patient{.retry_delay = std::getenv("LEVERET_URL") ? 100ms : 3'600'000ms};
    const Consumer consumer =
        scene.client.consume(scene.other, patient, scene.inbox.sink()).value();
    const auto start = std::chrono::steady_clock::now();
    scene.append(scene.client, "job");
    for (std::uint32_t attempt = 1; attempt <= 3; ++attempt)
        EXPECT_EQ(scene.inbox.take().attempts(), attempt);
    EXPECT_GE(std::chrono::steady_clock::now() - start, 40ms);
    EXPECT_EQ(take_body(scene.client, dead), "job");
}

void requeues_after_a_delay(Scene& scene) {
    const Consumer consumer = scene.consume({.transactional = true});
    scene.put("job").value();
    Delivery job = scene.inbox.take();
    const auto start = std::chrono::steady_clock::now();
    EXPECT_TRUE(job.requeue(200ms));
    EXPECT_TRUE(scene.inbox.take().ack());
    EXPECT_GE(std::chrono::steady_clock::now() - start, 100ms);
}

void answers_each_request(Scene& scene) {
    const auto echo = [](Delivery request) {
        request.async_reply({.body = std::format("re: {}", request.body())}).then({});
    };
    Client server = scene.site.connect();
    const Consumer consumer = server.consume(scene.queue, {}, echo).value();
    // There are more than the prefetch count of the answers' consumer.
    std::vector<std::promise<Result<Message>>> answers(120);
    for (std::size_t i = 0; i < answers.size(); ++i)
        scene.client.async_request({"", scene.queue, std::to_string(i)}, kPatience)
            .then([&answer = answers[i]](auto result) { answer.set_value(std::move(result)); });
    for (std::size_t i = 0; i < answers.size(); ++i)
        EXPECT_EQ(answers[i].get_future().get()->body, std::format("re: {}", i));
    EXPECT_EQ(server.request({"", scene.queue, "self"}, kPatience)->body, "re: self");
}

void lets_a_handler_call_the_client(Scene& scene) {
    scene.client.declare_queue(scene.other, {.type = "quorum"}).value();
    std::optional<Consumer> consumer;
    consumer = scene.client
                   .consume(
                       scene.queue,
                       {},
                       [&](Delivery job) {
                           consumer->cancel();
                           scene.append(scene.client, "reply to " + std::string(job.body()));
                           job.ack();
                       })
                   .value();
    scene.put("one").value();
    scene.put("two").value();
    EXPECT_EQ(take_body(scene.client, scene.other), "reply to one");
    EXPECT_EQ(take_body(scene.client, scene.queue), "two");
}

void resumes_on_a_recreated_queue(Scene& scene) {
    const Consumer consumer = scene.consume();
    scene.client.delete_queue(scene.queue).value();
    scene.await_error("is interrupted");
    scene.client.declare_queue(scene.queue, {.type = "quorum"}).value();
    scene.put("again").value();
    EXPECT_TRUE(scene.skip_to("again").ack());
}

void commits_and_rolls_back(Scene& scene) {
    scene.client.declare_queue(scene.other, {.type = "quorum"}).value();
    Consumer consumer = scene.consume({.prefetch = 1, .transactional = true, .retry_delay = 0ms});
    scene.put("input").value();
    Transaction transaction = scene.client.transaction();
    transaction.publish({"", scene.other, "forgotten"});
    transaction.ack(scene.inbox.take());
    transaction.rollback();
    transaction.publish({"", scene.other, "output"});
    transaction.publish({"", "nowhere", "lost"});
    transaction.ack(scene.inbox.take());
    const std::optional<ErrorCode> code = code_of(transaction.commit());
    EXPECT_EQ(code, scene.site.is_in_process() ? ErrorCode::nacked : ErrorCode::unroutable);
    if (scene.site.is_in_process()) {
        transaction.publish({"", scene.other, "output"});
        transaction.ack(scene.inbox.take());
        EXPECT_TRUE(transaction.commit());
    }
    EXPECT_EQ(take_body(scene.client, scene.other), "output");
    transaction.publish({"", scene.queue, "next"});
    EXPECT_TRUE(transaction.commit());
    Delivery next = scene.inbox.take();
    EXPECT_EQ(next.body(), "next");
    next.ack();
    scene.put("last").value();
    EXPECT_EQ(scene.inbox.take().body(), "last");
    transaction.publish({"no such exchange"});
    EXPECT_EQ(code_of(transaction.commit()), ErrorCode::not_found);
}

void reads_a_stream(Scene& scene) {
    scene.declare_stream();
    for (const char* const body : {"a", "b", "c"}) scene.append(scene.client, body);
    const ConsumeOptions options{.prefetch = 1, .offset = 1, .retry_delay = 0ms};
    const Consumer consumer =
        scene.client.consume(scene.other, options, scene.inbox.sink()).value();
    EXPECT_EQ(scene.inbox.take().offset(), 1u);
    Delivery again = scene.inbox.take();
    EXPECT_EQ(again.body(), "b");
    EXPECT_TRUE(again.reject());
    EXPECT_EQ(scene.inbox.take().body(), "c");
}

void refuses_to_get_from_a_stream(Scene& scene) {
    scene.declare_stream();
    Client stranger = scene.site.connect({.reconnect = false});
    for (Client* const client : {&scene.client, &stranger}) {
        EXPECT_EQ(code_of(client->get(scene.other)), ErrorCode::invalid);
        EXPECT_EQ(code_of(client->purge_queue(scene.other)), ErrorCode::invalid);
    }
    scene.put("plain").value();
    EXPECT_EQ(take_body(stranger, scene.queue), "plain");
    EXPECT_TRUE(stranger.close());
}

void runs_on_the_hosts_executor(Scene& scene) {
    Collector<std::function<void()>> tasks;
    Client client = scene.site.connect({.executor = tasks.sink()});
    std::vector<std::thread::id> threads;
    const auto note = [&threads](const auto&) { threads.push_back(std::this_thread::get_id()); };
    const Consumer consumer = client.consume(scene.queue, {.retry_delay = 1h}, note).value();
    client.publish({"", scene.queue}, note);
    client.declare_queue(scene.other, {.exclusive = true}).value();
    client.get(scene.other, 0ms, note);
    while (threads.size() < 3) tasks.take()();
    EXPECT_EQ(threads, std::vector(3, std::this_thread::get_id()));
}

void closes_while_a_handler_runs(Scene& scene) {
    Collector<int> started;
    std::atomic<bool> has_returned = false;
    Client client = scene.site.connect();
    const Consumer consumer =
        client
            .consume(
                scene.queue,
                {},
                [&](const Delivery&) {
                    started.add(1);
                    // Only a client that has begun to close refuses this with `closed`.
                    while (code_of(client.consume(scene.other, {}, [](const Delivery&) {})) !=
                           ErrorCode::closed)
                        continue;
                    has_returned =
                        client.publish({"", scene.queue, "from the handler"}).has_value();
                })
            .value();
    scene.put("unsettled").value();
    started.take();
    EXPECT_TRUE(client.close());
    EXPECT_TRUE(has_returned);
    EXPECT_EQ(code_of(client.publish({"", scene.queue})), ErrorCode::closed);
    const std::set bodies{
        take_body(scene.client, scene.queue), take_body(scene.client, scene.queue)};
    EXPECT_EQ(bodies, (std::set<std::string>{"unsettled", "from the handler"}));
}

void loses_nothing_in_a_failover(Scene& scene) {
    Client& client = scene.client;
    const std::string mine = client.declare_queue("", {.exclusive = true}).value().name;
    client.declare_exchange(scene.other, {.type = "fanout", .durable = false}).value();
    client.bind({.exchange = scene.other, .queue = mine}).value();
    const Consumer consumer = scene.consume();
    scene.put("held").value();
    Delivery held = scene.inbox.take();
    std::set<std::string> missing;
    std::jthread writer([&](const std::stop_token& stop) {
        for (int i = 0; i < 200 && !stop.stop_requested(); ++i)
            if (scene.put(std::to_string(i))) missing.insert(std::to_string(i));
    });
    scene.site.disturb();
    writer.request_stop();
    writer.join();
    while (!scene.put("last")) continue;
    missing.insert("last");
    if (scene.site.can_disconnect()) {
        // Its tag belongs to another message by now.
        EXPECT_FALSE(held.ack());
        missing.insert("held");
    }
    while (!missing.empty()) {
        Delivery next = scene.inbox.take();
        missing.erase(std::string(next.body()));
        next.ack();
    }
    while (!client.publish({scene.other, "", "restored"})) continue;
    EXPECT_EQ(take_body(client, mine), "restored");
}

void resumes_streams(Scene& scene) {
    scene.declare_stream();
    scene.append(scene.client, "settled");
    scene.append(scene.client, "unsettled");
    Collector<Delivery> late;
    const Consumer first =
        scene.client.consume(scene.other, {.offset = "first"}, scene.inbox.sink()).value();
    const Consumer next =
        scene.client.consume(scene.other, {.offset = "next"}, late.sink()).value();
    scene.inbox.take().ack();
    const Delivery held = scene.inbox.take();
    // The reply proves that the client has dealt with the ack.
    scene.client.queue_info(scene.other).value();
    scene.site.disturb([&](Client& writer) {
        while (!writer.publish({"", scene.other, "meanwhile"})) continue;
    });
    if (scene.site.can_disconnect()) {
        EXPECT_EQ(scene.inbox.take().body(), "unsettled");
    }
    EXPECT_TRUE(scene.skip_to("meanwhile").offset() >= 2u);
    for (Delivery one = late.take(); one.body() != "meanwhile"; one = late.take()) one.ack();
}

void follows_a_recreated_stream(Scene& scene) {
    scene.declare_stream();
    const Consumer consumer =
        scene.client.consume(scene.other, {.offset = 0}, scene.inbox.sink()).value();
    for (const char* const body : {"a", "b", "c"}) scene.append(scene.client, body);
    scene.skip_to("c").ack();
    // The second consumer is the client's probe for the newest message.
    while (scene.client.queue_info(scene.other).value().consumers > 1) continue;
    scene.site.disturb([&](Client& writer) {
        writer.delete_queue(scene.other).value();
        writer.declare_queue(scene.other, {.type = "stream"}).value();
        while (!writer.publish({"", scene.other, "new"})) continue;
    });
    EXPECT_EQ(scene.skip_to("new").offset(), 0u);
}

struct Scenario {
    const char* name;
    void (*play)(Scene&);
};

const std::vector<Scenario> kScenarios{
    {"keeps_properties", keeps_properties},
    {"routes_by_bindings", routes_by_bindings},
    {"pipelines_in_order", pipelines_in_order},
    {"tells_returns_apart", tells_returns_apart},
    {"reports_a_full_queue", reports_a_full_queue},
    {"confines_channel_errors", confines_channel_errors},
    {"refuses_what_amqp_cannot_carry", refuses_what_amqp_cannot_carry},
    {"settles_in_three_ways", settles_in_three_ways},
    {"delays_a_throwing_handler", delays_a_throwing_handler},
    {"backs_off_and_gives_up", backs_off_and_gives_up},
    {"requeues_after_a_delay", requeues_after_a_delay},
    {"answers_each_request", answers_each_request},
    {"lets_a_handler_call_the_client", lets_a_handler_call_the_client},
    {"resumes_on_a_recreated_queue", resumes_on_a_recreated_queue},
    {"commits_and_rolls_back", commits_and_rolls_back},
    {"reads_a_stream", reads_a_stream},
    {"refuses_to_get_from_a_stream", refuses_to_get_from_a_stream},
    {"runs_on_the_hosts_executor", runs_on_the_hosts_executor},
    {"closes_while_a_handler_runs", closes_while_a_handler_runs},
    {"loses_nothing_in_a_failover", loses_nothing_in_a_failover},
    {"resumes_streams", resumes_streams},
    {"follows_a_recreated_stream", follows_a_recreated_stream}};

/// The scenarios of one place share its broker, because starting a cluster takes longer than they.
class ClientScenarios : public testing::TestWithParam<Place> {};

TEST_P(ClientScenarios, Pass) {
    Site site(GetParam());
    for (const Scenario& scenario : kScenarios) {
        SCOPED_TRACE(scenario.name);
        Scene scene(site);
        EXPECT_NO_THROW(scenario.play(scene));
    }
}

std::vector<Place> places() {
    if (std::getenv("LEVERET_URL")) return {Place::external};
    std::vector all{Place::in_process, Place::in_process_with_lanes, Place::crashing_cluster};
    if (kMayUseDisk)
        all.insert(all.end(), {Place::network, Place::tls, Place::cluster_member, Place::cluster});
    return all;
}

INSTANTIATE_TEST_SUITE_P(
    Everywhere, ClientScenarios, testing::ValuesIn(places()),
    [](const auto& place) { return name_of(place.param); });

}  // namespace
}  // namespace leveret::test
