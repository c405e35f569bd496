// Tests deletions, moves and retries in queues whose messages the SQS endpoint holds.
#include "protocol/amqp/properties.h"
#include "tests/broker/sqs/sqs_cluster.h"

namespace lvt::sqs {
namespace {

using namespace std::chrono_literals;

class HiddenMessagesTest : public testing::TestWithParam<const char*> {
protected:
    HiddenMessagesTest() { cluster_.create(queue_); }

    void change(broker::MetadataCommand command) {
        nodes_.node(0).begin(broker::ChangeDefinitions{{std::move(command)}, {}});
        cluster_.advance(100ms);
    }
    void set_policy(const amqp::Table& definition) {
        change(broker::PutPolicy{"/", "p", false, "^q", "all", 0, definition});
    }
    void retry_after_five_seconds() {
        set_policy(
            amqp::Table()
                .add_string("delayed-retry-type", "all")
                .add_long("delayed-retry-min", 5000));
    }
    void delay_sends(const char* seconds = "5") {
        cluster_.call(
            0,
            "SetQueueAttributes",
            {{"QueueUrl", queue_}, {"Attributes", {{"DelaySeconds", seconds}}}});
    }
    void delay_sends_at_node(std::size_t node) {
        amqp::ExchangeDeclare exchange{
            .exchange = "sqs.delay." + queue_, .type = "x-delayed-message", .durable = true};
        exchange.arguments.add_string("x-delayed-type", "fanout");
        broker::SimClient& client = nodes_.client(node);
        client.call<amqp::ExchangeDeclareOk>(1, exchange);
        client.call<amqp::QueueBindOk>(
            1, amqp::QueueBind{0, queue_, exchange.exchange, "", false, {}});
        delay_sends();
    }
    SqsCluster::Pending start_send(const std::string& body, const std::string& padding = "") {
        boost::json::object fields{
            {"QueueUrl", queue_}, {"MessageBody", body + padding}, {"MessageGroupId", body}};
        if (is_fifo(queue_)) fields["MessageDeduplicationId"] = body;
        return cluster_.put(0, "SendMessage", fields);
    }
    void send(const std::string& body, const std::string& padding = "") {
        EXPECT_TRUE(cluster_.await(start_send(body, padding)).has_value());
    }
    boost::json::array receive() {
        return SqsCluster::messages(cluster_.call(1, "ReceiveMessage", {{"QueueUrl", queue_}}));
    }
    void remove(const boost::json::value& message) {
        cluster_.call(
            1,
            "DeleteMessage",
            {{"QueueUrl", queue_}, {"ReceiptHandle", message.at("ReceiptHandle")}});
    }
    bool delete_if_empty() {
        nodes_.node(0).begin(broker::RemoveQueue{"/", queue_, true, false});
        cluster_.advance(200ms);
        return nodes_.node(0).core().topology().find_vhost("/")->find_queue(queue_) == nullptr;
    }

    const std::string queue_ = GetParam();
    SqsCluster cluster_{SqsCluster::Options()};
    broker::SimCluster& nodes_ = cluster_.nodes();
};

INSTANTIATE_TEST_SUITE_P(
    Kinds, HiddenMessagesTest, testing::Values("q", "q.fifo"),
    [](const auto& one) { return is_fifo(one.param) ? "Fifo" : "Standard"; });

TEST_P(HiddenMessagesTest, IfEmptyCountsAMessageUntilAClientHasIt) {
    for (const char* const body : {"a", "b"}) send(body);
    remove(receive().at(0));
    EXPECT_FALSE(delete_if_empty());
    ASSERT_EQ(receive().size(), 1U);
    cluster_.advance(31s);
    EXPECT_FALSE(delete_if_empty());
    ASSERT_EQ(receive().size(), 1U);
    EXPECT_TRUE(delete_if_empty());
}

TEST_P(HiddenMessagesTest, IfEmptyCountsDelayedMessages) {
    delay_sends();
    send("a");
    EXPECT_FALSE(delete_if_empty());
}

TEST_P(HiddenMessagesTest, IfEmptyIgnoresADelayedExchangeThatOnlySharesItsShard) {
    broker::SimClient& client = nodes_.client(0);
    amqp::ExchangeDeclare exchange{.exchange = "later", .type = "x-delayed-message"};
    exchange.arguments.add_string("x-delayed-type", "direct");
    exchange.arguments.add_string("x-delayed-near-queue", queue_);
    client.call<amqp::ExchangeDeclareOk>(1, exchange);
    client.call<amqp::QueueBindOk>(1, amqp::QueueBind{0, queue_, "later", "near", false, {}});
    const amqp::Table headers = amqp::Table().add_long("x-delay", 5000);
    client.publish_with(
        1, "later", "other", amqp::PropertiesBuilder().set_headers(headers).build(), "a");
    cluster_.advance(100ms);
    const broker::VirtualHost& vhost = *nodes_.node(0).core().topology().find_vhost("/");
    ASSERT_EQ(vhost.find_exchange("later")->messages_delayed(), 1U);
    EXPECT_TRUE(delete_if_empty());
}

TEST_P(HiddenMessagesTest, ADelayedSendFailsWhileItsQueueIsDeletedAsEmpty) {
    delay_sends();
    send("a");
    cluster_.advance(6s);
    remove(receive().at(0));
    nodes_.hold_metadata(0, true);
    ASSERT_FALSE(delete_if_empty());
    EXPECT_FALSE(cluster_.await(start_send("b")).has_value());
}

TEST_P(HiddenMessagesTest, ARetryThatTheEndpointTakesOverCountsAndWaitsOnce) {
    retry_after_five_seconds();
    for (const char* const body : {"a", "b"}) send(body);
    broker::SimClient& client = nodes_.client(0);
    ASSERT_TRUE(client.get(1, queue_, false));
    client.nack(1, 1, false, true);
    cluster_.advance(10ms);
    remove(receive().at(0));
    EXPECT_FALSE(delete_if_empty());
    cluster_.advance(4s);
    EXPECT_EQ(cluster_.counts(1, queue_), "0 1 0");
    cluster_.advance(1s);
    ASSERT_EQ(receive().size(), 1U);
    EXPECT_TRUE(delete_if_empty());
}

TEST_P(HiddenMessagesTest, AMoveLeavesRoomForMessagesInFlightButNotForThoseOfAmqpClients) {
    set_policy(amqp::Table().add_long("max-length-bytes", 4));
    broker::SimClient& client = nodes_.client(0);
    send("aaa");
    ASSERT_TRUE(client.get(1, queue_, false));
    send("b");
    ASSERT_EQ(receive().size(), 1U);
    client.declare_queue(1, "source");
    for (int i = 0; i < 5; ++i) client.publish(1, "", "source", "c");
    cluster_.advance(100ms);
    broker::MoveMessages request;
    request.vhost = "/";
    request.queue = "source";
    request.target = queue_;
    nodes_.node(0).begin(std::move(request));
    cluster_.advance(1s);
    EXPECT_EQ(cluster_.counts(1, "source"), "2 0 0");
}

TEST_P(HiddenMessagesTest, AConsumerTimeoutDoesNotApplyToTheEndpoint) {
    set_policy(amqp::Table().add_long("consumer-timeout", 1000));
    ASSERT_TRUE(receive().empty());
    for (const char* const body : {"a", "b"}) send(body);
    cluster_.advance(3s);
    ASSERT_EQ(cluster_.counts(1, queue_), "2 0 0");
    for (int i = 0; i < 2; ++i) remove(receive().at(0));
    EXPECT_TRUE(delete_if_empty());
}

TEST_P(HiddenMessagesTest, IfEmptyCountsADelayedMessageInAnotherShardAtOnce) {
    delay_sends_at_node(1);
    send("a");
    EXPECT_FALSE(delete_if_empty());
    cluster_.advance(6s);
    remove(receive().at(0));
    send("b");
    for (const std::size_t node : {0, 1, 2}) nodes_.node(node).begin(broker::EmptyQueues{});
    cluster_.advance(2s);
    EXPECT_TRUE(delete_if_empty());
}

TEST_P(HiddenMessagesTest, IfEmptyCountsADueMessageThatIsOnItsWay) {
    delay_sends_at_node(1);
    // Node 0 follows the delay queue's shard, and does not learn of the message there.
    nodes_.mute(1, 0);
    send("a");
    cluster_.advance(4900ms);
    nodes_.stall(1, 0);
    cluster_.advance(200ms);
    ASSERT_FALSE(delete_if_empty());
    nodes_.unstall_all();
    cluster_.advance(100ms);
    remove(receive().at(0));
    EXPECT_TRUE(delete_if_empty());
}

TEST_P(HiddenMessagesTest, IfEmptyIgnoresADelayedMessageThatHasArrived) {
    delay_sends_at_node(1);
    send("a");
    cluster_.advance(4800ms);
    // Another queue, which is not replicated, does not matter.
    change(broker::PutQueue{"/", "other", {}, true, false, false, {}, cluster::NodeId(1)});
    // Node 0's replica of the delay queue keeps the message.
    nodes_.mute(1, 0);
    cluster_.advance(150ms);
    remove(receive().at(0));
    EXPECT_TRUE(delete_if_empty());
}

TEST_P(HiddenMessagesTest, ANewLeaderDoesNotTrustItsLaggingCountOfDelayedMessages) {
    delay_sends_at_node(1);
    delay_sends("60");
    const broker::VirtualHost& vhost = *nodes_.node(2).core().topology().find_vhost("/");
    // Node 2's replica of the delay queue lacks the first message when the second one is sent.
    nodes_.mute(1, 2);
    send("a");
    delay_sends("1");
    nodes_.node(0).begin(broker::HandOverShard{vhost.find_queue(queue_)->home, cluster::NodeId(3)});
    cluster_.advance(500ms);
    ASSERT_TRUE(vhost.find_queue(queue_)->here);
    send("b");
    nodes_.unmute_all();
    cluster_.advance(2s);
    // In a FIFO queue, the second message waits behind the first.
    const boost::json::array got = receive();
    ASSERT_EQ(got.size(), is_fifo(queue_) ? 0U : 1U);
    for (const boost::json::value& one : got) remove(one);
    nodes_.node(2).begin(broker::RemoveQueue{"/", queue_, true, false});
    cluster_.advance(200ms);
    EXPECT_NE(vhost.find_queue(queue_), nullptr);
}

TEST_P(HiddenMessagesTest, AFullQueueTakesItsDelayedMessages) {
    set_policy(amqp::Table().add_long("max-length", 1).add_string("overflow", "reject-publish"));
    delay_sends();
    for (const char* const body : {"a", "b"}) send(body);
    cluster_.advance(6s);
    ASSERT_EQ(cluster_.counts(1, queue_), "2 0 0");
    set_policy(
        amqp::Table().add_long("max-length", 1).add_string("overflow", "reject-publish-dlx"));
    send("c");
    cluster_.advance(6s);
    EXPECT_EQ(cluster_.counts(1, queue_), "3 0 0");
}

TEST_P(HiddenMessagesTest, AQueueDoesNotExpireWhileAClientHasOneOfItsMessages) {
    send("a");
    const boost::json::array got = receive();
    set_policy(amqp::Table().add_long("expires", 2000));
    cluster_.advance(10s);
    cluster_.crash(0);
    cluster_.advance(10s);
    nodes_.expel(0);
    ASSERT_EQ(cluster_.counts(1, queue_), "0 1 0");
    remove(got.at(0));
    cluster_.advance(1900ms);
    ASSERT_EQ(cluster_.counts(1, queue_), "0 0 0");
    cluster_.advance(20s);
    EXPECT_EQ(nodes_.node(1).core().topology().find_vhost("/")->find_queue(queue_), nullptr);
}

TEST_P(HiddenMessagesTest, TheExpiryStartsWhenAMessageReturns) {
    send("a");
    ASSERT_EQ(receive().size(), 1U);
    set_policy(amqp::Table().add_long("expires", 8000));
    // The visibility timeout is 30 s.
    cluster_.advance(37s);
    EXPECT_EQ(receive().size(), 1U);
}

TEST_P(HiddenMessagesTest, TheExpiryStartsWhenAMessageReturnsToTheNextLeader) {
    send("a");
    ASSERT_EQ(receive().size(), 1U);
    set_policy(amqp::Table().add_long("expires", 8000));
    cluster_.crash(0);
    cluster_.advance(37s);
    EXPECT_EQ(receive().size(), 1U);
}

TEST_P(HiddenMessagesTest, AnAbandonedQueueWithABacklogExpires) {
    // The backlog is larger than a FIFO queue's window.
    for (int job = 0; job < 40; ++job) send(std::to_string(job), std::string(200'000, 'x'));
    ASSERT_EQ(receive().size(), 1U);
    set_policy(amqp::Table().add_long("expires", 2000));
    cluster_.advance(60s);
    EXPECT_EQ(nodes_.node(1).core().topology().find_vhost("/")->find_queue(queue_), nullptr);
}

TEST_P(HiddenMessagesTest, AnOperatorsPurgeLeavesOnlyTheMessagesInFlight) {
    for (const char* const body : {"a", "b", "c"}) send(body);
    ASSERT_EQ(receive().size(), 1U);
    cluster_.advance(31s);
    const boost::json::array got = receive();
    nodes_.node(0).begin(broker::PurgeQueue{"/", queue_});
    cluster_.advance(100ms);
    EXPECT_EQ(cluster_.counts(1, queue_), "0 1 0");
    remove(got.at(0));
    send("d");
    EXPECT_EQ(receive().at(0).at("Body"), "d");
    EXPECT_TRUE(delete_if_empty());
}

TEST(LateDelete, LeavesAnIdenticalMessageAlone) {
    SqsCluster cluster{SqsCluster::Options()};
    broker::SimClient& client = cluster.nodes().client(0);
    amqp::QueueDeclare queue{.queue = "q", .durable = true};
    queue.arguments.add_string("x-queue-type", "quorum");
    client.call<amqp::QueueDeclareOk>(1, queue);
    amqp::PropertiesBuilder properties;
    properties.set_text(amqp::property::kMessageId, "0f8fad5b-d9cb-469f-a165-70867728950e");
    for (int i = 0; i < 2; ++i) client.publish_with(1, "", "q", properties.build(), "a");
    cluster.advance(100ms);
    const boost::json::array got = SqsCluster::messages(
        cluster.call(0, "ReceiveMessage", {{"QueueUrl", "q"}, {"MaxNumberOfMessages", 10}}));
    cluster.advance(31s);
    client.send(1, amqp::BasicGet{.queue = "q", .no_ack = true});
    cluster.advance(100ms);
    cluster.call(
        0, "DeleteMessage", {{"QueueUrl", "q"}, {"ReceiptHandle", got.at(0).at("ReceiptHandle")}});
    EXPECT_EQ(cluster.counts(0, "q"), "1 0 0");
}

TEST(LateDelete, TellsMessagesWithTheSameIdApart) {
    SqsCluster cluster{SqsCluster::Options()};
    broker::SimClient& client = cluster.nodes().client(0);
    amqp::QueueDeclare queue{.queue = "q", .durable = true};
    queue.arguments.add_string("x-queue-type", "quorum");
    client.call<amqp::QueueDeclareOk>(1, queue);
    for (const auto& [body, step] : {std::pair{"a", 1}, {"b", 2}, {"b", 3}}) {
        const amqp::Table headers = amqp::Table().add_long("step", step);
        amqp::PropertiesBuilder properties;
        properties.set_text(amqp::property::kMessageId, "0f8fad5b-d9cb-469f-a165-70867728950e");
        client.publish_with(1, "", "q", properties.set_headers(headers).build(), body);
    }
    cluster.advance(100ms);
    const auto receive = [&] {
        return SqsCluster::messages(cluster.call(
            0,
            "ReceiveMessage",
            {{"QueueUrl", "q"},
             {"MaxNumberOfMessages", 10},
             {"MessageAttributeNames", boost::json::array{"All"}}}));
    };
    const boost::json::array first = receive();
    cluster.advance(31s);
    cluster.call(
        0,
        "DeleteMessage",
        {{"QueueUrl", "q"}, {"ReceiptHandle", first.at(2).at("ReceiptHandle")}});
    const boost::json::array left = receive();
    ASSERT_EQ(left.size(), 2U);
    for (const std::size_t at : {0, 1})
        EXPECT_EQ(left.at(at).at("MessageAttributes"), first.at(at).at("MessageAttributes"));
}

TEST(PreparedMessages, AFailoverIsNoReceive) {
    SqsCluster cluster{SqsCluster::Options()};
    amqp::QueueDeclare queue{.queue = "q.fifo", .durable = true};
    queue.arguments.add_string("x-queue-type", "quorum");
    cluster.nodes().client(0).call<amqp::QueueDeclareOk>(1, queue);
    const auto call = [&](const char* action, boost::json::object fields) {
        fields["QueueUrl"] = "q.fifo";
        return cluster.call(1, action, fields);
    };
    const auto receive = [&] {
        return SqsCluster::messages(call(
            "ReceiveMessage",
            {{"MaxNumberOfMessages", 2},
             {"VisibilityTimeout", 300},
             {"AttributeNames", boost::json::array{"All"}}}));
    };
    for (const char* const body : {"a", "b"})
        call(
            "SendMessage",
            {{"MessageBody", body}, {"MessageGroupId", "g"}, {"MessageDeduplicationId", body}});
    const boost::json::array got = receive();
    call(
        "ChangeMessageVisibility",
        {{"ReceiptHandle", got.at(1).at("ReceiptHandle")}, {"VisibilityTimeout", 0}});
    for (int failover = 0; failover < 2; ++failover) {
        ASSERT_TRUE(receive().empty());
        cluster.advance(1s);
        const broker::Topology& topology = cluster.nodes().node(1).core().topology();
        cluster.crash(topology.find_vhost("/")->find_queue("q.fifo")->server.value() - 1);
        cluster.advance(3s);
        cluster.heal();
        cluster.advance(3s);
    }
    call("DeleteMessage", {{"ReceiptHandle", got.at(0).at("ReceiptHandle")}});
    EXPECT_EQ(receive().at(0).at("Attributes").at("ApproximateReceiveCount"), "2");
}

}  // namespace
}  // namespace lvt::sqs
