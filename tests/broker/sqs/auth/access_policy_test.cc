// What queues' policies say of users and of other queues.
#include "tests/broker/sqs/endpoint_fixture.h"

#include <fmt/format.h>

namespace lvt::sqs {
namespace {

class AccessPolicyTest : public EndpointTest {
protected:
    AccessPolicyTest() { create("q"); }

    /// "" where it is taken.
    std::string set(const std::string& statement) {
        const std::string policy =
            fmt::format(R"({{"Version":"2012-10-17","Statement":[{{{}}}]}})", statement);
        const ParsedAnswer answer =
            ask("SetQueueAttributes", {{"QueueUrl", "q"}, {"Attributes", {{"Policy", policy}}}});
        if (answer.has_error()) return name_of(answer.error().code).type;
        EXPECT_EQ(attribute("q", "Policy"), policy);
        return "";
    }
    static std::string allow(const char* principal, const char* action, const char* more = "") {
        return fmt::format(
            R"("Effect":"Allow","Principal":{},"Action":"{}",)"
            R"("Resource":"arn:aws:sqs:eu-west-1:000000000000:q"{})",
            principal,
            action,
            more);
    }
    ErrorCode permission(const char* label, const char* account, const char* action) {
        return error(
            "AddPermission",
            {{"QueueUrl", "q"},
             {"Label", label},
             {"AWSAccountIds", {account}},
             {"Actions", {action}}});
    }
};

TEST_F(AccessPolicyTest, IsTakenWherePermissionsSayTheSame) {
    constexpr const char* shop = R"({"AWS":"arn:aws:iam::000000000000:user/team/shop"})";
    EXPECT_EQ(set(allow(shop, "sqs:ReceiveMessage")), "UnsupportedOperation");
    let("shop", "^$", "^$", "^q$");
    EXPECT_EQ(set(allow(shop, "sqs:ReceiveMessage")), "");
    EXPECT_EQ(set(allow(shop, "SQS:Get*")), "");
    EXPECT_EQ(set(allow(shop, "sqs:SendMessage")), "UnsupportedOperation");
    EXPECT_EQ(set(allow(shop, "sqs:*")), "UnsupportedOperation");
    // A policy gives nothing by itself.
    caller_.user = "shop";
    EXPECT_EQ(
        error("SendMessage", {{"QueueUrl", "q"}, {"MessageBody", "a"}}), ErrorCode::access_denied);
}

TEST_F(AccessPolicyTest, AnAccountStandsForItsUsers) {
    EXPECT_EQ(set(allow(R"({"AWS":["123456789012","arn:aws:iam::1:root"]})", "sqs:*")), "");
}

TEST_F(AccessPolicyTest, ServicesThatAreNotHereMayDoAnything) {
    EXPECT_EQ(set(allow(R"({"Service":"sns.amazonaws.com"})", "sqs:SendMessage")), "");
    EXPECT_EQ(
        set(allow(
            R"("*")",
            "sqs:SendMessage",
            R"(,"Condition":{"ArnEquals":{"aws:SourceArn":"arn:aws:sns:eu-west-1:1:topic"}})")),
        "");
}

TEST_F(AccessPolicyTest, WhatPermissionsCannotSayIsRefused) {
    EXPECT_EQ(set(allow(R"("*")", "sqs:SendMessage")), "UnsupportedOperation");
    EXPECT_EQ(
        set(allow(
            R"("*")",
            "sqs:SendMessage",
            R"(,"Condition":{"ArnNotEquals":{"aws:SourceArn":"arn:aws:sns:eu-west-1:1:t"}})")),
        "UnsupportedOperation");
    EXPECT_EQ(
        set(R"("Effect":"Deny","Principal":"*","Action":"sqs:*","Resource":"*")"),
        "UnsupportedOperation");
    EXPECT_EQ(
        set(allow(R"({"AWS":"arn:aws:iam::1:role/worker"})", "sqs:*")), "UnsupportedOperation");
    EXPECT_EQ(set(R"("Effect":"Allow")"), "InvalidAttributeValue");
    EXPECT_EQ(set(allow(R"({"AWS":"1"})", "sqs:Fly")), "InvalidAttributeValue");
    EXPECT_EQ(attribute("q", "VisibilityTimeout"), "30");
}

TEST_F(AccessPolicyTest, PermissionsAreStatementsByTheirLabels) {
    const auto add = [&](const char* label) {
        call(
            "AddPermission",
            {{"QueueUrl", "q"},
             {"Label", label},
             {"AWSAccountIds", {"123456789012"}},
             {"Actions", {"SendMessage", "ReceiveMessage"}}});
    };
    add("a");
    add("b");
    EXPECT_EQ(permission("a", "1", "*"), ErrorCode::invalid_parameter_value);
    EXPECT_EQ(permission("c", "bob", "*"), ErrorCode::invalid_parameter_value);
    EXPECT_EQ(permission("c", "1", "DeleteQueue"), ErrorCode::invalid_parameter_value);
    call("RemovePermission", {{"QueueUrl", "q"}, {"Label", "a"}});
    const auto policy = boost::json::parse(attribute("q", "Policy"));
    EXPECT_EQ(
        policy.at("Statement"),
        boost::json::parse(
            R"([{"Sid":"b","Effect":"Allow",)"
            R"("Principal":{"AWS":"arn:aws:iam::123456789012:root"},)"
            R"("Action":["SQS:SendMessage","SQS:ReceiveMessage"],)"
            R"("Resource":"arn:aws:sqs:us-east-1:000000000000:q"}])"));
    const boost::json::object last{{"QueueUrl", "q"}, {"Label", "b"}};
    call("RemovePermission", last);
    EXPECT_EQ(error("RemovePermission", last), ErrorCode::invalid_parameter_value);
    EXPECT_EQ(
        call("GetQueueAttributes", {{"QueueUrl", "q"}, {"AttributeNames", {"Policy"}}}),
        boost::json::object());
}

TEST_F(AccessPolicyTest, ADeadLetterQueueSaysWhoseMessagesItTakes) {
    const auto redrive = [&](const char* queue) {
        return ask("SetQueueAttributes",
                   {{"QueueUrl", queue},
                    {"Attributes",
                     {{"RedrivePolicy",
                       R"({"deadLetterTargetArn":"arn:aws:sqs:r:1:q","maxReceiveCount":3})"}}}})
            .has_value();
    };
    const auto let_redrive = [&](const char* policy) {
        return ask("SetQueueAttributes",
                   {{"QueueUrl", "q"}, {"Attributes", {{"RedriveAllowPolicy", policy}}}})
            .has_value();
    };
    create("a");
    create("b");
    EXPECT_TRUE(
        let_redrive(R"({"redrivePermission":"byQueue","sourceQueueArns":["arn:aws:sqs:r:1:a"]})"));
    EXPECT_TRUE(redrive("a"));
    EXPECT_FALSE(redrive("b"));
    EXPECT_TRUE(let_redrive(R"({"redrivePermission":"denyAll"})"));
    EXPECT_FALSE(redrive("a"));
    EXPECT_TRUE(let_redrive(R"({"redrivePermission":"allowAll"})"));
    EXPECT_TRUE(redrive("b"));
    EXPECT_FALSE(let_redrive(R"({"redrivePermission":"byQueue"})"));
    EXPECT_FALSE(let_redrive(R"({"redrivePermission":"some"})"));
}

}  // namespace
}  // namespace lvt::sqs
