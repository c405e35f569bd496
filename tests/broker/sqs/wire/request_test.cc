// Requests as botocore, kombu and older SDKs send them, and what they are told.
#include "broker/sqs/wire/request.h"

#include <boost/json/serialize.hpp>
#include <gtest/gtest.h>

namespace lvt::sqs {
namespace {

namespace json = boost::json;

constexpr const char* kUrl = "http://127.0.0.1:9324/000000000000/orders";

http::Request json_request(const char* action, std::string body) {
    http::Request request;
    request.verb = http::Verb::post;
    request.target = "/";
    request.headers = {{"X-Amz-Target", std::string("AmazonSQS.") + action}};
    request.body = std::move(body);
    return request;
}

http::Request form(std::string body, const char* path = "/") {
    http::Request request;
    request.verb = http::Verb::post;
    request.target = path;
    request.body = std::move(body);
    return request;
}

template <class T>
T read(const http::Request& request) {
    const ApiRequest read = read_request(request);
    EXPECT_TRUE(read.action.has_value())
        << (read.action.has_error() ? read.action.error().message : "");
    return read.action.has_value() ? std::get<T>(*read.action) : T{};
}

ErrorCode error_of(const http::Request& request) {
    const ApiRequest read = read_request(request);
    return read.action.has_error() ? read.action.error().code : ErrorCode::internal_failure;
}

std::string send_of(const std::string& fields) {
    return R"({"QueueUrl":")" + std::string(kUrl) + "\"," + fields + "}";
}

ErrorCode error_of_send(const std::string& fields) {
    return error_of(json_request("SendMessage", send_of(fields)));
}

TEST(Request, SendMessageInJson) {
    const auto send = read<SendMessages>(json_request(
        "SendMessage",
        send_of(
            R"("MessageBody":"hello","DelaySeconds":5,"MessageAttributes":{)"
            R"("b":{"DataType":"Binary","BinaryValue":"AAE="},)"
            R"("a":{"DataType":"String","StringValue":"x"}})")));
    EXPECT_EQ(send.queue, "orders");
    ASSERT_EQ(send.entries.size(), 1u);
    const SendEntry& entry = send.entries.front();
    EXPECT_EQ(entry.body, "hello");
    EXPECT_EQ(entry.delay_s, 5);
    EXPECT_EQ(entry.body_md5, "5d41402abc4b2a76b9719d911017c592");
    EXPECT_EQ(entry.attributes_md5, "fa20e2def088daf7b14bc51e836c5547");
    EXPECT_FALSE(send.is_batch);
}

TEST(Request, SendMessageBatchAsAForm) {
    const auto send = read<SendMessages>(form(
        "Action=SendMessageBatch&Version=2012-11-05"
        "&QueueUrl=http%3A%2F%2F127.0.0.1%3A9324%2F000000000000%2Forders"
        "&SendMessageBatchRequestEntry.1.Id=first"
        "&SendMessageBatchRequestEntry.1.MessageBody=a+b%26c"
        "&SendMessageBatchRequestEntry.2.Id=second"
        "&SendMessageBatchRequestEntry.2.MessageBody=d"
        "&SendMessageBatchRequestEntry.2.DelaySeconds=7"
        "&SendMessageBatchRequestEntry.2.MessageAttribute.1.Name=n"
        "&SendMessageBatchRequestEntry.2.MessageAttribute.1.Value.DataType=Number"
        "&SendMessageBatchRequestEntry.2.MessageAttribute.1.Value.StringValue=-1.5e3"));
    ASSERT_EQ(send.entries.size(), 2u);
    EXPECT_EQ(send.queue, "orders");
    EXPECT_EQ(send.entries[0].body, "a b&c");
    EXPECT_EQ(send.entries[1].delay_s, 7);
    EXPECT_EQ(
        send.entries[1].attributes, (std::vector<MessageAttribute>{{"n", "Number", "-1.5e3"}}));
}

TEST(Request, AFormMayGoToTheUrlOfTheQueue) {
    http::Request request = form(
        "",
        "/000000000000/orders?Action=ReceiveMessage&WaitTimeSeconds=3"
        "&AttributeName=All&MessageAttributeName.2=b"
        "&MessageAttributeName.1=a");
    request.verb = http::Verb::get;
    const auto receive = read<ReceiveMessage>(request);
    EXPECT_EQ(receive.queue, "orders");
    EXPECT_EQ(receive.wait_s, 3);
    EXPECT_EQ(receive.system_attribute_names, std::vector<Bytes>{"All"});
    EXPECT_EQ(receive.attribute_names, (std::vector<Bytes>{"a", "b"}));
}

// As botocore writes them.
TEST(Request, ListsWithoutElementsInAForm) {
    const auto receive = read<ReceiveMessage>(
        form("Action=ReceiveMessage&QueueUrl=q&AttributeNames=&MessageAttributeNames="));
    EXPECT_TRUE(receive.system_attribute_names.empty() && receive.attribute_names.empty());
    EXPECT_EQ(
        error_of(form("Action=SendMessageBatch&QueueUrl=q&Entries=")),
        ErrorCode::empty_batch_request);
}

TEST(Request, ATraceOfTheRequestIsThatOfItsMessages) {
    http::Request request = json_request(
        "SendMessageBatch",
        R"({"QueueUrl":"q","Entries":[{"Id":"1","MessageBody":"a"},{"Id":"2","MessageBody":"b",)"
        R"("MessageSystemAttributes":{"AWSTraceHeader":)"
        R"({"DataType":"String","StringValue":"own"}}}]})");
    request.headers.emplace_back("X-Amzn-Trace-Id", "whole");
    const auto send = read<SendMessages>(request);
    ASSERT_EQ(send.entries.size(), 2u);
    EXPECT_EQ(send.entries[0].trace_header, "whole");
    EXPECT_EQ(send.entries[1].trace_header, "own");
}

TEST(Request, NumbersHaveARange) {
    const auto send = [](const char* number) {
        const http::Request request = json_request(
            "SendMessage",
            send_of(
                R"("MessageBody":"a","MessageAttributes":{"n":{"DataType":"Number",)"
                R"("StringValue":")" +
                std::string(number) + "\"}}"));
        return read_request(request).action.has_value();
    };
    EXPECT_TRUE(send("1e126") && send("-1e128") && send("1e-400"));
    EXPECT_FALSE(send("1.1e126") || send("-1.1e128") || send("1e999"));
}

TEST(Request, AttributesAndTagsOfAQueue) {
    const auto by_json = read<CreateQueue>(json_request(
        "CreateQueue",
        R"({"QueueName":"orders","Attributes":{"VisibilityTimeout":"60"},"tags":{"team":"a"}})"));
    const auto by_form = read<CreateQueue>(form(
        "Action=CreateQueue&QueueName=orders&Attribute.1.Name=VisibilityTimeout"
        "&Attribute.1.Value=60&Tag.1.Key=team&Tag.1.Value=a"));
    for (const CreateQueue* const one : {&by_json, &by_form}) {
        EXPECT_EQ(one->queue, "orders");
        EXPECT_EQ(one->attributes, (Texts{{"VisibilityTimeout", "60"}}));
        EXPECT_EQ(one->tags, (Texts{{"team", "a"}}));
    }
}

TEST(Request, LimitsOfOneMessage) {
    EXPECT_EQ(error_of_send(R"("MessageBody":"")"), ErrorCode::missing_parameter);
    EXPECT_EQ(error_of_send(R"("MessageBody":"\u0001")"), ErrorCode::invalid_message_contents);
    EXPECT_EQ(error_of_send(R"("MessageBody":"\uffff")"), ErrorCode::invalid_message_contents);
    EXPECT_EQ(
        error_of_send(R"("MessageBody":"a","DelaySeconds":901)"),
        ErrorCode::invalid_parameter_value);
    EXPECT_EQ(
        error_of_send(R"("MessageBody":")" + std::string(kMessageBytesMax + 1, 'a') + '"'),
        ErrorCode::invalid_parameter_value);
    EXPECT_EQ(
        error_of_send(
            R"("MessageBody":"a","MessageAttributes":{"aws.x":{"DataType":"String",)"
            R"("StringValue":"b"}})"),
        ErrorCode::invalid_parameter_value);
    EXPECT_EQ(
        error_of_send(
            R"("MessageBody":"a","MessageAttributes":{"x":{"DataType":"Number",)"
            R"("StringValue":"b"}})"),
        ErrorCode::invalid_parameter_value);
    const auto largest = read<SendMessages>(json_request(
        "SendMessage", send_of(R"("MessageBody":")" + std::string(kMessageBytesMax, 'a') + '"')));
    EXPECT_EQ(largest.entries.size(), 1u);
}

TEST(Request, FifoQueuesWantAGroup) {
    const auto send = [](const char* fields) {
        return json_request(
            "SendMessage",
            std::string(R"({"QueueUrl":"/q.fifo","MessageBody":"a")") + fields + "}");
    };
    EXPECT_EQ(error_of(send("")), ErrorCode::missing_parameter);
    EXPECT_EQ(
        error_of(send(R"(,"MessageGroupId":"g","DelaySeconds":1)")),
        ErrorCode::invalid_parameter_value);
    EXPECT_EQ(
        read<SendMessages>(send(R"(,"MessageGroupId":"g","DelaySeconds":0)")).entries[0].group_id,
        "g");
    EXPECT_EQ(
        error_of_send(R"("MessageBody":"a","MessageDeduplicationId":"d")"),
        ErrorCode::invalid_parameter_value);
}

std::string batch_of(int entries, const char* id = nullptr) {
    std::string text = R"({"QueueUrl":"/orders","Entries":[)";
    for (int i = 0; i < entries; ++i) {
        if (i > 0) text += ',';
        text += R"({"MessageBody":"a","Id":")" + (id ? id : std::to_string(i)) + "\"}";
    }
    return text + "]}";
}

TEST(Request, LimitsOfABatch) {
    const auto error = [](std::string body) {
        return error_of(json_request("SendMessageBatch", std::move(body)));
    };
    EXPECT_EQ(error(batch_of(0)), ErrorCode::empty_batch_request);
    EXPECT_EQ(error(batch_of(11)), ErrorCode::too_many_entries_in_batch_request);
    EXPECT_EQ(error(batch_of(2, "a")), ErrorCode::batch_entry_ids_not_distinct);
    EXPECT_EQ(error(batch_of(1, "a b")), ErrorCode::invalid_batch_entry_id);
    std::string large = R"({"QueueUrl":"/orders","Entries":[)";
    for (const char* const id : {"a", "b"})
        large += R"({"Id":")" + std::string(id) + R"(","MessageBody":")" +
                 std::string(kMessageBytesMax / 2 + 1, 'a') + "\"},";
    large.back() = ']';
    EXPECT_EQ(error(large + "}"), ErrorCode::batch_request_too_long);
    const auto ten = read<SendMessages>(json_request("SendMessageBatch", batch_of(10)));
    EXPECT_EQ(ten.entries.size(), 10u);
}

TEST(Request, WhatIsWrongWithOneEntryIsItsOwnFault) {
    const auto send = read<SendMessages>(json_request(
        "SendMessageBatch",
        R"({"QueueUrl":"/q","Entries":[{"Id":"a","MessageBody":"x"},{"Id":"b"}]})"));
    ASSERT_EQ(send.entries.size(), 1u);
    ASSERT_EQ(send.failed.size(), 1u);
    EXPECT_EQ(send.failed[0].id, "b");
    EXPECT_EQ(send.failed[0].error.code, ErrorCode::missing_parameter);
}

TEST(Request, AQueuesUrlServesOnlyActionsOfThatQueue) {
    EXPECT_EQ(error_of(form("Action=ListQueues", "/000000000000/q")), ErrorCode::invalid_action);
    (void)read<ListQueues>(form("Action=ListQueues", "/behind/a/proxy"));
    http::Request get = form("", "/000000000000/q");
    get.verb = http::Verb::get;
    EXPECT_EQ(error_of(get), ErrorCode::unknown_operation);
}

TEST(Request, AFormIsAnsweredInJsonIfTheClientAcceptsThat) {
    http::Request request = form("Action=GetQueueAttributes&QueueUrl=q");
    request.headers = {{"Accept", "application/json"}};
    const ApiRequest asked = read_request(request);
    json::object fields;
    fields["Attributes"].emplace_object()["DelaySeconds"] = "0";
    EXPECT_EQ(
        write_answer(asked.protocol, asked.name, fields, "id").body,
        R"({"GetQueueAttributesResponse":{"GetQueueAttributesResult":{"Attributes":)"
        R"([{"Name":"DelaySeconds","Value":"0"}]},"ResponseMetadata":{"RequestId":"id"}}})");
}

TEST(Request, NonsenseIsRefused) {
    EXPECT_EQ(error_of(json_request("SendMessage", "{")), ErrorCode::malformed_request);
    EXPECT_EQ(error_of(json_request("SendMessage", "[]")), ErrorCode::malformed_request);
    EXPECT_EQ(error_of(json_request("Sing", "{}")), ErrorCode::invalid_action);
    EXPECT_EQ(error_of(form("")), ErrorCode::missing_parameter);
    EXPECT_EQ(
        error_of(json_request("ReceiveMessage", R"({"QueueUrl":"/q","MaxNumberOfMessages":11})")),
        ErrorCode::invalid_parameter_value);
    std::string many;
    for (int i = 0; i < 3000; ++i) many += "&a" + std::to_string(i) + "=";
    EXPECT_EQ(error_of(form(many)), ErrorCode::malformed_request);
    // A tree that would take a gigabyte.
    std::string deep = R"({"QueueUrl":"/q","Entries":[)";
    for (int i = 0; i < 1'000'000; ++i) deep += "[0],";
    EXPECT_EQ(
        error_of(json_request("SendMessageBatch", deep + "0]}")), ErrorCode::malformed_request);
}

std::string header_of(const http::Response& response, std::string_view name) {
    for (const auto& [key, value] : response.headers)
        if (key == name) return value;
    return {};
}

/// botocore raises the error under its old code, which user code matches on.
TEST(Answer, ErrorsInJsonHaveTheirOldCode) {
    const http::Response response = write_answer(
        Protocol::json,
        "GetQueueUrl",
        ApiError{ErrorCode::queue_does_not_exist, "The specified queue does not exist."},
        "id-1");
    EXPECT_EQ(response.status, 400u);
    EXPECT_EQ(response.content_type, "application/x-amz-json-1.0");
    EXPECT_EQ(
        header_of(response, "x-amzn-query-error"),
        "AWS.SimpleQueueService.NonExistentQueue;Sender");
    EXPECT_EQ(
        response.body,
        R"({"__type":"com.amazonaws.sqs#QueueDoesNotExist",)"
        R"("message":"The specified queue does not exist."})");
}

TEST(Answer, ErrorsInXml) {
    const http::Response response = write_answer(
        Protocol::query, "GetQueueUrl", ApiError{ErrorCode::queue_does_not_exist, "a<b"}, "id-1");
    EXPECT_EQ(response.status, 400u);
    EXPECT_NE(
        response.body.find(
            "<Error><Type>Sender</Type>"
            "<Code>AWS.SimpleQueueService.NonExistentQueue</Code>"
            "<Message>a&lt;b</Message>"),
        std::string::npos);
}

TEST(Answer, MessagesInXml) {
    const json::object answer{
        {"Messages",
         {{{"MessageId", "m"},
           {"Body", "a\r\n<b>"},
           {"Attributes", {{"SenderId", "s"}}},
           {"MessageAttributes", {{"n", {{"DataType", "String"}, {"StringValue", "v"}}}}}}}}};
    const http::Response response = write_answer(Protocol::query, "ReceiveMessage", answer, "id-1");
    EXPECT_EQ(
        response.body,
        "<?xml version=\"1.0\"?>"
        "<ReceiveMessageResponse xmlns=\"http://queue.amazonaws.com/doc/2012-11-05/\">"
        "<ReceiveMessageResult><Message><MessageId>m</MessageId><Body>a&#13;\n&lt;b&gt;</Body>"
        "<Attribute><Name>SenderId</Name><Value>s</Value></Attribute>"
        "<MessageAttribute><Name>n</Name><Value><DataType>String</DataType>"
        "<StringValue>v</StringValue></Value></MessageAttribute></Message></ReceiveMessageResult>"
        "<ResponseMetadata><RequestId>id-1</RequestId></ResponseMetadata>"
        "</ReceiveMessageResponse>");
}

TEST(Answer, AMalformedBodyIsNotConvertedToXml) {
    const AnswerBody body(Bytes("["));
    EXPECT_EQ(write_answer(Protocol::query, "ReceiveMessage", body, "id").status, 500U);
}

TEST(Answer, BytesThatAreNoTextAreEscapedInEveryProtocol) {
    const json::object answer{{"Tags", {{"gr\xF6\xDF", "\xED\xA0\x80 \xC3\xB6"}}}};
    for (const Protocol protocol : {Protocol::json, Protocol::query, Protocol::query_json}) {
        const std::string body = write_answer(protocol, "ListQueueTags", answer, "id").body;
        EXPECT_NE(body.find("gr%F6%DF"), std::string::npos) << body;
        EXPECT_NE(body.find("%ED%A0%80 \xC3\xB6"), std::string::npos) << body;
    }
}

TEST(Answer, BatchesInXml) {
    const json::object answer{
        {"Successful", {{{"Id", "a"}}}}, {"Failed", {{{"Id", "b"}, {"SenderFault", true}}}}};
    const std::string body =
        write_answer(Protocol::query, "DeleteMessageBatch", answer, "id-1").body;
    EXPECT_NE(
        body.find(
            "<DeleteMessageBatchResultEntry><Id>a</Id></DeleteMessageBatchResultEntry>"
            "<BatchResultErrorEntry><Id>b</Id><SenderFault>true</SenderFault>"
            "</BatchResultErrorEntry>"),
        std::string::npos);
}

}  // namespace
}  // namespace lvt::sqs
