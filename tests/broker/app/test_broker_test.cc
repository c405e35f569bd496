// leveret::TestBroker plays the scenarios that all bindings share, and its typed calls work.
#include "broker/amqp_client/client_connection.h"
#include "leveret/testing.h"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <fstream>
#include <iterator>
#include <stdexcept>
#include <string>

namespace lvt::broker {
namespace {

namespace json = boost::json;

constexpr std::chrono::minutes kSlowMachine{1};
constexpr const char* kRetryTopology = R"({"queues": [
    {"vhost": "/", "name": "jobs", "durable": true, "arguments": {}},
    {"vhost": "/", "name": "retry", "durable": true, "arguments": {"x-message-ttl": 300000,
     "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "jobs"}}]})";

/// An object matches if each key of the pattern does, and an array if each of its items does.
bool matches_pattern(const json::value& value, const json::value& pattern) {
    if (value.is_array() && pattern.is_array())
        return std::ranges::equal(value.get_array(), pattern.get_array(), matches_pattern);
    if (!value.is_object() || !pattern.is_object()) return value == pattern;
    return std::ranges::all_of(pattern.get_object(), [&](const auto& field) {
        const json::value* const found = value.get_object().if_contains(field.key());
        return found && matches_pattern(*found, field.value());
    });
}

void play_step(leveret::TestBroker& mq, const json::object& step) {
    const std::string call(step.at("call").as_string());
    const std::size_t space = call.find(' ');
    const leveret::Reply reply = mq.call(
        call.substr(0, space),
        call.substr(space + 1),
        step.contains("body") ? json::serialize(step.at("body")) : "");
    SCOPED_TRACE(json::serialize(step) + "\ngot " + reply.json);
    ASSERT_EQ(reply.status >= 400, step.contains("error"));
    if (const json::value* const error = step.if_contains("error")) {
        EXPECT_NE(reply.json.find(error->as_string()), std::string::npos);
    } else if (const json::value* const pattern = step.if_contains("reply")) {
        EXPECT_TRUE(matches_pattern(json::parse(reply.json), *pattern));
    }
}

leveret::TestBroker start_with_retry_queue() {
    auto mq = leveret::TestBroker::start({}).value();
    EXPECT_LT(mq.call("POST", "/api/definitions", kRetryTopology).status, 300);
    return mq;
}

TEST(TestBroker, PlaysTheSharedScenarios) {
    std::ifstream file(KIT_SCENARIOS);
    const json::value scenarios =
        json::parse(std::string(std::istreambuf_iterator<char>(file), {}));
    ASSERT_FALSE(scenarios.as_array().empty());
    for (const json::value& scenario : scenarios.as_array()) {
        SCOPED_TRACE(scenario.at("name").as_string().c_str());
        const bool strict = scenario.as_object().contains("strict");
        auto mq = leveret::TestBroker::start({.strict = strict}).value();
        for (const json::value& step : scenario.at("steps").as_array())
            play_step(mq, step.as_object());
    }
}

TEST(TestBroker, ARetryComesAtItsTimeAndOutlivesACrash) {
    auto mq = start_with_retry_queue();
    const std::string binary("\xff\0", 2);
    mq.freeze();
    EXPECT_TRUE(mq.publish("", "retry", binary, R"({"delivery_mode": 2})"));
    mq.advance(std::chrono::minutes(4));
    mq.crash();
    EXPECT_THROW(mq.publish("", "retry", "down"), std::runtime_error);
    mq.start();
    EXPECT_TRUE(mq.events({.kind = "dead_letter"}).empty());

    mq.advance(std::chrono::minutes(2));

    const auto events = mq.expect({.kind = "dead_letter", .queue = "retry"}, 1, kSlowMachine);
    EXPECT_EQ(events.at(0).body, binary);
    EXPECT_EQ(events.at(0).queues, std::vector<std::string>{"jobs"});
    EXPECT_EQ(mq.leader_of("jobs").amqp_uri(), mq.amqp_uri());
    EXPECT_NE(mq.report().find("retry"), std::string::npos);
}

TEST(TestBroker, SettleAndRulesSayWhatIsMissing) {
    auto mq = start_with_retry_queue();
    auto client = ClientConnection::open(*parse_amqp_url(mq.amqp_uri()), "worker");
    ASSERT_TRUE(client.has_value() && client->open_channel(1).has_value());
    amqp::BasicConsume consume;
    consume.queue = "jobs";
    ASSERT_TRUE(client->call(1, consume).has_value());
    mq.publish("", "jobs", "1");
    mq.fault({.on = "basic.ack", .times = 1, .action = leveret::Fault::lose_ack});

    EXPECT_NE(mq.settle(std::chrono::milliseconds(20)).reason.find("worker"), std::string::npos);
    EXPECT_FALSE(mq.all_faults_fired());

    amqp::BasicAck ack;
    ack.delivery_tag = 1;
    ASSERT_TRUE(client->send(1, ack).has_value());
    mq.expect({.kind = "close", .connection = "worker"}, 1, kSlowMachine);
    EXPECT_TRUE(mq.all_faults_fired());
    EXPECT_TRUE(mq.settle_with({.timeout = kSlowMachine, .ignore_lost_consumers = true}));
    EXPECT_FALSE(mq.settle_with({.timeout = std::chrono::milliseconds(20), .empty = {"jobs"}}));
    EXPECT_EQ(mq.messages("jobs").at(0).body, "1");
}

TEST(TestBroker, FiltersLookIntoMessages) {
    constexpr std::chrono::milliseconds kBrief{10};
    auto mq = start_with_retry_queue();
    mq.publish("", "jobs", R"({"id": 1})", R"({"headers": {"tenant": "a"}})");
    mq.publish("", "jobs", R"({"id": 2})");
    const auto is_second = [](const leveret::Event& one) { return one.body == R"({"id": 2})"; };

    EXPECT_EQ(mq.events({.headers = R"({"tenant": "a"})", .json = R"({"id": 1})"}).size(), 1U);
    EXPECT_EQ(mq.expect({.predicate = is_second}).size(), 1U);
    EXPECT_THROW(mq.expect({.predicate = is_second}, 2, kBrief), std::runtime_error);
    EXPECT_THROW(mq.wait_for_consumer("jobs", 1, kBrief), std::runtime_error);
    EXPECT_THROW(mq.publish("", "jobs", "3", R"({"messageId": "3"})"), std::runtime_error);
}

TEST(TestBroker, RefusesADataDirectory) {
    const auto mq = leveret::TestBroker::start({.settings = {{"data_dir", "data"}}});
    ASSERT_FALSE(mq.has_value());
    EXPECT_NE(mq.error().message.find("data_dir"), std::string::npos);
}

}  // namespace
}  // namespace lvt::broker
