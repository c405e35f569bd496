// These tests cover the size quotas, the memory limits and the alarms.
#include "tests/broker/sqs/endpoint_fixture.h"

namespace lvt::sqs {
namespace {

using namespace std::chrono_literals;

class LimitsTest : public EndpointTest {
protected:
    LimitsTest()
        : EndpointTest(
              Options{
                  .in_flight_bytes_max = 100'000,
                  .deduplication_bytes_max = 3 * Deduplicator::kBytesPerId}) {
        create("q");
    }
    ParsedAnswer tag(const std::string& key, const std::string& value) {
        boost::json::object tags;
        tags[key] = value;
        return ask("TagQueue", {{"QueueUrl", "q"}, {"Tags", tags}});
    }
    ParsedAnswer send_once(const char* id) {
        return ask(
            "SendMessage",
            {{"QueueUrl", "q.fifo"},
             {"MessageBody", id},
             {"MessageGroupId", "g"},
             {"MessageDeduplicationId", id}});
    }
};

TEST_F(LimitsTest, TagsAndAttributesHaveSizes) {
    std::string umlauts;
    for (int i = 0; i < 256; ++i) umlauts += "\xC3\xA4";
    EXPECT_TRUE(tag(std::string(128, 'k'), umlauts).has_value());
    EXPECT_TRUE(tag(std::string(129, 'k'), "v").has_error());
    EXPECT_TRUE(tag("k", umlauts + "a").has_error());
    EXPECT_TRUE(tag("", "v").has_error());
    EXPECT_EQ(
        error("CreateQueue", {{"QueueName", "r"}, {"tags", {{"k", umlauts + "a"}}}}),
        ErrorCode::invalid_parameter_value);
    EXPECT_EQ(
        error(
            "SetQueueAttributes",
            {{"QueueUrl", "q"}, {"Attributes", {{"DelaySeconds", std::string(9000, '0')}}}}),
        ErrorCode::invalid_attribute_value);
}

TEST_F(LimitsTest, TagsDoNotGrowDuringAMemoryAlarm) {
    for (const char* const key : {"a", "b", "c", "d", "e"})
        ASSERT_TRUE(tag(key, std::string(256, 'v')).has_value());
    set_alarm({.memory = true});
    EXPECT_EQ(tag("f", "v").error().code, ErrorCode::service_unavailable);
    EXPECT_TRUE(tag("a", "v").has_value());
}

TEST_F(LimitsTest, MessagesInFlightAreBounded) {
    const std::string body(5'000, 'x');
    for (int i = 0; i < 30; ++i) send("q", body.c_str());
    const auto first = receive("q");
    const Pending second = put("ReceiveMessage", receiving("q"));
    // This receive starts below the limit, and finds it reached when its messages arrive.
    EXPECT_EQ(error("ReceiveMessage", receiving("q")), ErrorCode::over_limit);
    EXPECT_EQ(messages(second).size(), 10u);
    EXPECT_EQ(error("ReceiveMessage", receiving("q")), ErrorCode::over_limit);
    EXPECT_EQ(counts("q"), "10 20 0");
    create("other");
    send("other", "a");
    EXPECT_EQ(bodies("other"), "a");
    for (const auto& one : first) remove("q", one);
    const auto rest = receive("q");
    ASSERT_EQ(rest.size(), 10u);
    EXPECT_EQ(system(rest[0], "ApproximateReceiveCount"), "1");
    advance(30s);
    EXPECT_EQ(receive("q").size(), 10u);
}

TEST_F(LimitsTest, DeduplicationIdsAreBoundedAndExpireWithoutASend) {
    create("q.fifo", {{"FifoQueue", "true"}});
    for (const char* const id : {"a", "b", "c"}) ASSERT_TRUE(send_once(id).has_value());
    EXPECT_EQ(send_once("d").error().code, ErrorCode::service_unavailable);
    EXPECT_TRUE(send_once("a").has_value());
    EXPECT_EQ(counts("q.fifo"), "3 0 0");
    EXPECT_EQ(endpoint_->next_deadline(), clock_.now().monotonic + 301s);
    advance(301s);
    EXPECT_EQ(endpoint_->next_deadline(), std::nullopt);
    EXPECT_TRUE(send_once("d").has_value());
}

TEST_F(LimitsTest, AnAlarmRejectsSendsAtOnce) {
    send("q", "a");
    const boost::json::object fields{{"QueueUrl", "q"}, {"MessageBody", "b"}};
    // This send is on its way to the core when the alarm begins.
    const Pending under_way = put("SendMessage", fields);
    set_alarm({.disk = true});
    ASSERT_TRUE(under_way->has_value());
    EXPECT_EQ((*under_way)->error().code, ErrorCode::service_unavailable);
    EXPECT_EQ(error("SendMessage", fields), ErrorCode::service_unavailable);
    EXPECT_EQ(bodies("q"), "a");
    set_alarm({});
    send("q", "c");
    EXPECT_EQ(bodies("q"), "c");
}

}  // namespace
}  // namespace lvt::sqs
