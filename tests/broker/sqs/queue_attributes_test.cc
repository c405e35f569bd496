// Queues and what is said of them.
#include "broker/sqs/auth/access.h"
#include "tests/broker/sqs/endpoint_fixture.h"

namespace lvt::sqs {
namespace {

using QueueAttributesTest = EndpointTest;

TEST_F(QueueAttributesTest, AQueueIsMadeOnceAndIsTheSameThen) {
    const boost::json::object made{
        {"QueueName", "q"}, {"Attributes", {{"VisibilityTimeout", "60"}}}};
    const boost::json::object url{{"QueueUrl", "http://127.0.0.1:9324/000000000000/q"}};
    EXPECT_EQ(call("CreateQueue", made), url);
    EXPECT_EQ(call("CreateQueue", made), url);
    EXPECT_EQ(call("CreateQueue", {{"QueueName", "q"}}), url);
    EXPECT_EQ(call("GetQueueUrl", {{"QueueName", "q"}}), url);
    EXPECT_EQ(
        error("CreateQueue", {{"QueueName", "q"}, {"Attributes", {{"VisibilityTimeout", "61"}}}}),
        ErrorCode::queue_name_exists);
    EXPECT_EQ(error("GetQueueUrl", {{"QueueName", "r"}}), ErrorCode::queue_does_not_exist);
    EXPECT_EQ(error("CreateQueue", {{"QueueName", "a b"}}), ErrorCode::invalid_parameter_value);
}

TEST_F(QueueAttributesTest, AllOfThem) {
    create("q", {{"DelaySeconds", "3"}});
    const auto answer =
        call("GetQueueAttributes", {{"QueueUrl", "q"}, {"AttributeNames", {"All"}}});
    EXPECT_EQ(
        answer.at("Attributes").as_object(),
        (boost::json::object{
            {"VisibilityTimeout", "30"},
            {"DelaySeconds", "3"},
            {"ReceiveMessageWaitTimeSeconds", "0"},
            {"MessageRetentionPeriod", "345600"},
            {"MaximumMessageSize", "1048576"},
            {"SqsManagedSseEnabled", "false"},
            {"ApproximateNumberOfMessages", "0"},
            {"ApproximateNumberOfMessagesNotVisible", "0"},
            {"ApproximateNumberOfMessagesDelayed", "0"},
            {"CreatedTimestamp", "1700000000"},
            {"LastModifiedTimestamp", "1700000000"},
            {"QueueArn", "arn:aws:sqs:us-east-1:000000000000:q"}}));
}

TEST_F(QueueAttributesTest, WhatCannotBeIsRefusedByItsName) {
    const auto set = [&](const char* name, const char* value) {
        return error("SetQueueAttributes", {{"QueueUrl", "q"}, {"Attributes", {{name, value}}}});
    };
    create("q");
    EXPECT_EQ(set("VisibilityTimeout", "43201"), ErrorCode::invalid_attribute_value);
    EXPECT_EQ(set("Colour", "red"), ErrorCode::invalid_attribute_name);
    EXPECT_EQ(set("ContentBasedDeduplication", "true"), ErrorCode::invalid_attribute_name);
    EXPECT_EQ(set("KmsMasterKeyId", "alias/aws/sqs"), ErrorCode::unsupported_operation);
    EXPECT_EQ(
        set("RedrivePolicy",
            R"({"deadLetterTargetArn":"arn:aws:sqs:r:000000000000:none","maxReceiveCount":1})"),
        ErrorCode::invalid_parameter_value);
    EXPECT_EQ(set("RedrivePolicy", "{}"), ErrorCode::invalid_parameter_value);
    EXPECT_EQ(
        error("CreateQueue", {{"QueueName", "f"}, {"Attributes", {{"FifoQueue", "true"}}}}),
        ErrorCode::invalid_parameter_value);
}

TEST_F(QueueAttributesTest, OfTwoWhoMakeAQueueAtOnceOneFindsTheOthers) {
    const auto make = [&](const char* timeout) {
        return put(
            "CreateQueue", {{"QueueName", "q"}, {"Attributes", {{"VisibilityTimeout", timeout}}}});
    };
    const Pending first = make("10");
    const Pending same = make("10");
    const Pending other = make("20");
    run();
    EXPECT_TRUE((*first)->has_value());
    EXPECT_TRUE((*same)->has_value());
    ASSERT_TRUE((*other)->has_error());
    EXPECT_EQ((*other)->error().code, ErrorCode::queue_name_exists);
    EXPECT_EQ(attribute("q", "VisibilityTimeout"), "10");
}

TEST_F(QueueAttributesTest, ChangesAtOnceDoNotUndoEachOther) {
    create("q");
    put("SetQueueAttributes", {{"QueueUrl", "q"}, {"Attributes", {{"DelaySeconds", "5"}}}});
    put("TagQueue", {{"QueueUrl", "q"}, {"Tags", {{"a", "1"}}}});
    put("TagQueue", {{"QueueUrl", "q"}, {"Tags", {{"b", "2"}}}});
    run();
    EXPECT_EQ(attribute("q", "DelaySeconds"), "5");
    EXPECT_EQ(
        call("ListQueueTags", {{"QueueUrl", "q"}}),
        (boost::json::object{{"Tags", {{"a", "1"}, {"b", "2"}}}}));
}

// Terraform sets it, and waits until it reads the same.
TEST_F(QueueAttributesTest, AFlagForEncryptionIsKept) {
    create("q", {{"SqsManagedSseEnabled", "true"}});
    EXPECT_EQ(attribute("q", "SqsManagedSseEnabled"), "true");
}

class CreatingQueuesTest : public EndpointTest {
protected:
    CreatingQueuesTest() : EndpointTest(Options{.creates_queues = true}) {}
};

TEST_F(CreatingQueuesTest, AQueueIsMadeWhenItIsNamed) {
    const Pending first = put("SendMessage", {{"QueueUrl", "q"}, {"MessageBody", "a"}});
    const Pending second = put("SendMessage", {{"QueueUrl", "q"}, {"MessageBody", "b"}});
    run();
    EXPECT_TRUE((*first)->has_value() && (*second)->has_value());
    EXPECT_EQ(bodies("q"), "ab");
    EXPECT_EQ(bodies("r.fifo"), "");
    EXPECT_EQ(attribute("r.fifo", "FifoQueue"), "true");
    EXPECT_EQ(error("DeleteQueue", {{"QueueUrl", "s"}}), ErrorCode::queue_does_not_exist);
    EXPECT_EQ(
        error("SendMessage", {{"QueueUrl", "a b"}, {"MessageBody", "a"}}),
        ErrorCode::queue_does_not_exist);
}

TEST_F(CreatingQueuesTest, NotForWhoMayNot) {
    let("writer", "^$", ".*", "^$");
    caller_.user = "writer";
    EXPECT_EQ(
        error("SendMessage", {{"QueueUrl", "q"}, {"MessageBody", "a"}}), ErrorCode::access_denied);
}

TEST_F(QueueAttributesTest, Tags) {
    call("CreateQueue", {{"QueueName", "q"}, {"tags", {{"a", "1"}, {"b", "2"}}}});
    call("TagQueue", {{"QueueUrl", "q"}, {"Tags", {{"b", "3"}, {"c", "4"}}}});
    call("UntagQueue", {{"QueueUrl", "q"}, {"TagKeys", {"a"}}});
    EXPECT_EQ(
        call("ListQueueTags", {{"QueueUrl", "q"}}),
        (boost::json::object{{"Tags", {{"b", "3"}, {"c", "4"}}}}));
}

TEST_F(QueueAttributesTest, ListsComeInPages) {
    for (const char* const name : {"a1", "a2", "a3", "b1"}) create(name);
    const auto names = [](const boost::json::object& answer) {
        std::string out;
        for (const auto& url : answer.at("QueueUrls").as_array())
            out += queue_of_url(text(url)) + ' ';
        return out;
    };
    EXPECT_EQ(names(call("ListQueues", {})), "a1 a2 a3 b1 ");
    const auto first = call("ListQueues", {{"QueueNamePrefix", "a"}, {"MaxResults", 2}});
    EXPECT_EQ(names(first), "a1 a2 ");
    const auto second = call(
        "ListQueues",
        {{"QueueNamePrefix", "a"}, {"MaxResults", 2}, {"NextToken", first.at("NextToken")}});
    EXPECT_EQ(names(second), "a3 ");
    EXPECT_FALSE(second.contains("NextToken"));
    EXPECT_EQ(call("ListQueues", {{"QueueNamePrefix", "c"}}), boost::json::object());
}

TEST_F(QueueAttributesTest, EquivalentValuesAreTheSame) {
    create("dead.fifo", {{"FifoQueue", "True"}});
    for (int i = 0; i < 2; ++i)
        create(
            "q.fifo",
            {{"FifoQueue", "TRUE"},
             {"KmsDataKeyReusePeriodSeconds", "300"},
             {"RedrivePolicy", redrive_to("dead.fifo", 2)},
             {"RedriveAllowPolicy", R"({"redrivePermission":"denyAll","sourceQueueArns":null})"}});
    create("q.fifo", {{"RedrivePolicy", attribute("q.fifo", "RedrivePolicy")}});
    EXPECT_EQ(attribute("q.fifo", "FifoQueue"), "true");
}

TEST_F(QueueAttributesTest, QueueTypesMustAgree) {
    EXPECT_EQ(error("CreateQueue", {{"QueueName", "q.fifo"}}), ErrorCode::invalid_parameter_value);
    create("dead.fifo", {{"FifoQueue", "true"}});
    EXPECT_EQ(
        error(
            "CreateQueue",
            {{"QueueName", "q"}, {"Attributes", {{"RedrivePolicy", redrive_to("dead.fifo", 1)}}}}),
        ErrorCode::invalid_parameter_value);
}

TEST_F(QueueAttributesTest, ASenderCanBeLimitedToOneQueue) {
    create("q");
    create("r");
    let("sender", "^q$", "^q$", "^$");
    caller_.user = "sender";
    send("q", "a");
    EXPECT_EQ(
        error("SendMessage", {{"QueueUrl", "r"}, {"MessageBody", "a"}}), ErrorCode::access_denied);
    EXPECT_EQ(
        error(
            "SetQueueAttributes",
            {{"QueueUrl", "q"}, {"Attributes", {{"RedrivePolicy", redrive_to("r", 1)}}}}),
        ErrorCode::access_denied);
    let("sender", "^$", "^amq\\.default$", "^$");
    send("r", "a");
}

TEST_F(QueueAttributesTest, AccessKeysEndWithTheirUser) {
    const char* const user = "a\"b\\c\n\x01";
    const auto has_key = [&](const char* id) {
        return find_access_key(core_->topology(), "/", id).has_value();
    };
    let(user, ".*", ".*", ".*");
    define(
        {put_access_key("/", {"own", "s", user}),
         put_access_key("/", {"other", R"("user":"orphan")", "guest"}),
         put_access_key("/", {"orphaned", "s", "orphan"})});
    let(user, ".*", ".*", "^$");
    EXPECT_TRUE(has_key("own"));
    define({broker::DeleteUser{user}});
    EXPECT_FALSE(has_key("own"));
    define({broker::PutUser{"orphan", "", {}}, put_access_key("/", {"new", "s", "orphan"})});
    EXPECT_FALSE(has_key("orphaned"));
    EXPECT_TRUE(has_key("new"));
    EXPECT_TRUE(has_key("other"));
}

TEST_F(QueueAttributesTest, RightsAreThoseOfTheUser) {
    create("q");
    let("reader", "^$", "^$", "^q$");
    caller_.user = "reader";
    EXPECT_EQ(receive("q").size(), 0u);
    EXPECT_EQ(
        error("SendMessage", {{"QueueUrl", "q"}, {"MessageBody", "a"}}), ErrorCode::access_denied);
    EXPECT_EQ(error("DeleteQueue", {{"QueueUrl", "q"}}), ErrorCode::access_denied);
    EXPECT_EQ(error("CreateQueue", {{"QueueName", "r"}}), ErrorCode::access_denied);
    EXPECT_EQ(error("ReceiveMessage", {{"QueueUrl", "r"}}), ErrorCode::access_denied);
}

using AttributeNameTest = EndpointTest;

TEST_F(AttributeNameTest, NamesBeyondTheLengthOfAnAmqpHeaderComeBack) {
    create("q");
    boost::json::object attributes;
    for (const std::string& name : {std::string(256, 'n'), "x-" + std::string(252, 'n')})
        attributes[name] = {{"DataType", "Number.int"}, {"StringValue", "7"}};
    const auto sent = send("q", "a", {{"MessageAttributes", attributes}});
    const auto got = receive("q");
    EXPECT_EQ(got.at(0).at("MessageAttributes"), attributes);
    EXPECT_EQ(got.at(0).at("MD5OfMessageAttributes"), sent.at("MD5OfMessageAttributes"));
}

TEST_F(AttributeNameTest, TheTypeOfAQueueCannotChange) {
    create("q");
    create("q.fifo", {{"FifoQueue", "true"}});
    const auto change = [this](const char* queue, const char* value) {
        return error(
            "SetQueueAttributes", {{"QueueUrl", queue}, {"Attributes", {{"FifoQueue", value}}}});
    };
    EXPECT_EQ(change("q", "true"), ErrorCode::invalid_attribute_name);
    EXPECT_EQ(change("q.fifo", "false"), ErrorCode::invalid_attribute_value);
}

}  // namespace
}  // namespace lvt::sqs
