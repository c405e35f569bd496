// Queues of other nodes: what is refused, what is lost, and what is not.
#include "tests/broker/core/support/remote_queue_fixture.h"

namespace lvt::broker {
namespace {

using RemoteLoss = RemoteQueueTest;

INSTANTIATE_TEST_SUITE_P(Modes, RemoteLoss, remote_modes(), name_of_mode);

TEST_P(RemoteLoss, NacksWhatIsRefusedThere) {
    SimClient& home = cluster.client(0);
    SimClient& away = cluster.client(1);
    amqp::Table arguments;
    arguments.add_long("x-max-length", 5);
    arguments.add_string("x-overflow", "reject-publish");
    declare(home, "q", arguments);
    confirm_mode(away);
    publish_numbers(away, "q", 0, 8);
    std::vector<std::uint64_t> nacked;
    std::uint64_t acked = 0;
    for (const Received& one : away.take_all()) {
        if (const auto* const nack = std::get_if<amqp::BasicNack>(&one.method))
            nacked.push_back(nack->delivery_tag);
        if (const auto* const ack = std::get_if<amqp::BasicAck>(&one.method))
            acked = std::max(acked, ack->delivery_tag);
    }
    EXPECT_EQ(nacked, (std::vector<std::uint64_t>{6, 7, 8}));
    EXPECT_EQ(acked, 5u);
    EXPECT_EQ(cluster.node(0).queue("q").messages_ready, 5u);
}

TEST_P(RemoteLoss, AJobSurvivesIfAFullQueueRejectsItsResult) {
    SimClient& home = cluster.client(0);
    amqp::Table arguments;
    arguments.add_long("x-max-length", 0);
    arguments.add_string("x-overflow", "reject-publish");
    declare(home, "results", arguments);
    home.declare_queue(1, "jobs");
    publish_numbers(home, "jobs", 0, 1);
    for (const std::size_t node : {0, 1}) {
        SimClient& worker = cluster.client(node);
        worker.call<amqp::TxSelectOk>(1, amqp::TxSelect{});
        ASSERT_TRUE(worker.get(1, "jobs", false).has_value());
        worker.publish(1, "", "results", "result");
        worker.ack(1, 1);
        worker.call<amqp::ChannelClose>(1, amqp::TxCommit{});
        worker.send(1, amqp::ChannelCloseOk{});
        cluster.run();
        EXPECT_EQ(cluster.node(0).queue("jobs").messages_ready, 1u) << node;
    }
}

TEST_P(RemoteLoss, LostNodeCancelsNacksAndIsNotFound) {
    SimClient& home = cluster.client(0);
    SimClient& away = cluster.client(1);
    home.declare_queue(1, "q");
    publish_numbers(home, "q", 0, 3);
    qos(away, 10);
    away.consume(1, "q");
    EXPECT_EQ(away.take_bodies().size(), 3u);
    confirm_mode(away);
    cluster.node(0).set_auto_sync(false);
    publish_numbers(away, "q", 10, 2);
    cluster.run();
    EXPECT_EQ(away.take_bodies(), numbers(10, 2));
    cluster.cut(0, 1);
    std::size_t cancels = 0;
    std::uint64_t nacks = 0;
    for (const Received& one : away.take_all()) {
        cancels += std::holds_alternative<amqp::BasicCancel>(one.method);
        nacks += std::holds_alternative<amqp::BasicNack>(one.method);
    }
    EXPECT_EQ(cancels, 1u);
    EXPECT_EQ(nacks, 2u);
    publish_numbers(away, "q", 20, 1);
    away.expect<amqp::BasicNack>();
    amqp::BasicGet get;
    get.queue = "q";
    const auto close = away.call<amqp::ChannelClose>(1, get);
    EXPECT_EQ(
        close.reply_text,
        "NOT_FOUND - home node 'rabbit@node0' of durable queue 'q' in vhost '/' is down or "
        "inaccessible");
    away.send(1, amqp::ChannelCloseOk{});
    cluster.node(0).set_auto_sync(true);
    cluster.run();
    EXPECT_EQ(cluster.node(0).queue("q").messages_ready, 5u);
    cluster.join(0, 1);
    away.open_channel(1);
    const auto got = away.get(1, "q", true);
    ASSERT_TRUE(got);
    EXPECT_EQ(got->body, "0");
    EXPECT_TRUE(std::get<amqp::BasicGetOk>(got->method).redelivered);
}

TEST_P(RemoteLoss, AnswerThatIsLostEndsTheWaiting) {
    SimClient& home = cluster.client(0);
    SimClient& away = cluster.client(1);
    home.declare_queue(1, "q");
    publish_numbers(home, "q", 0, 1);
    away.consume(1, "q");
    cluster.run();
    amqp::BasicCancel cancel;
    cancel.consumer_tag = "ctag";
    away.send(1, cancel);
    amqp::BasicGet get;
    get.queue = "q";
    away.send(1, get);
    cluster.node(1).run(3);
    cluster.cut(0, 1);
    bool failed = false;
    for (const Received& one : away.take_all())
        failed |= std::holds_alternative<amqp::ChannelClose>(one.method);
    EXPECT_TRUE(failed);
    away.send(1, amqp::ChannelCloseOk{});
    cluster.join(0, 1);
    away.open_channel(1);
    EXPECT_TRUE(away.get(1, "q", true));
}

TEST_P(RemoteLoss, CrashOfTheHomeLosesNothingConfirmed) {
    SimClient& home = cluster.client(0);
    SimClient& away = cluster.client(1);
    home.declare_queue(1, "q");
    confirm_mode(away);
    publish_numbers(away, "q", 0, 20);
    cluster.node(1).run(10);
    const std::uint64_t acked = confirms(away).first;
    cluster.crash(0);
    cluster.run();
    cluster.join(0, 1);
    cluster.run();
    EXPECT_GE(cluster.node(0).queue("q").messages_ready, acked);
    SimClient& again = cluster.client(1);
    again.consume(1, "q", true);
    EXPECT_GE(again.take_bodies().size(), acked);
}

TEST_P(RemoteLoss, CloseOkIsDeniedIfUnconfirmedPublishesMayBeLost) {
    SimClient& stored = cluster.client(1);
    SimClient& unsynced = cluster.client(1);
    SimClient& too_late = cluster.client(1);
    SimClient& transient = cluster.client(1);
    cluster.client(0).declare_queue(1, "q");
    publish_numbers(stored, "q", 0, 1);
    cluster.advance(Milliseconds{100});
    cluster.node(0).set_auto_sync(false);
    publish_numbers(unsynced, "q", 1, 1);
    unsynced.send(0, amqp::ConnectionClose{});
    cluster.run();
    cluster.crash(0);
    publish_numbers(too_late, "q", 2, 1);
    transient.publish(1, "", "q", "3", false);
    EXPECT_EQ(unsynced.expect<amqp::ConnectionClose>().reply_code, 320);
    EXPECT_EQ(too_late.call<amqp::ConnectionClose>(1, amqp::ChannelClose{}).reply_code, 320);
    stored.call<amqp::ChannelCloseOk>(1, amqp::ChannelClose{});
    transient.call<amqp::ChannelCloseOk>(1, amqp::ChannelClose{});
}

TEST_P(RemoteLoss, CloseOkIsDeniedIfAcksMayBeLost) {
    SimClient& home = cluster.client(0);
    SimClient& stored = cluster.client(1);
    SimClient& unsynced = cluster.client(1);
    SimClient& too_late = cluster.client(1);
    home.declare_queue(1, "q");
    publish_numbers(home, "q", 0, 3);
    cluster.advance(Milliseconds{100});
    ASSERT_TRUE(stored.get(1, "q", false) && too_late.get(1, "q", false));
    unsynced.consume(1, "q");
    ASSERT_EQ(deliveries(unsynced).size(), 1u);
    stored.ack(1, 1);
    cluster.advance(Milliseconds{300});
    unsynced.ack(1, 1);
    cluster.run();
    cluster.crash(0);
    unsynced.expect<amqp::BasicCancel>();
    too_late.ack(1, 1);
    EXPECT_EQ(unsynced.call<amqp::ConnectionClose>(1, amqp::ChannelClose{}).reply_code, 320);
    EXPECT_EQ(too_late.call<amqp::ConnectionClose>(0, amqp::ConnectionClose{}).reply_code, 320);
    stored.call<amqp::ChannelCloseOk>(1, amqp::ChannelClose{});
    EXPECT_EQ(cluster.node(0).queue("q").messages_ready, 2u);
}

TEST_P(RemoteLoss, DeadLettersGoElsewhere) {
    SimClient& home = cluster.client(0);
    SimClient& away = cluster.client(1);
    away.declare_queue(1, "dead");
    amqp::Table arguments;
    arguments.add_string("x-dead-letter-exchange", "");
    arguments.add_string("x-dead-letter-routing-key", "dead");
    declare(home, "q", arguments);
    publish_numbers(home, "q", 0, 3);
    for (int i = 0; i < 3; ++i) {
        ASSERT_TRUE(home.get(1, "q", false));
        if (i == 1) cluster.cut(0, 1);
        home.nack(1, static_cast<std::uint64_t>(i) + 1, false, false);
        cluster.run();
    }
    EXPECT_EQ(cluster.node(1).queue("dead").messages_ready, 1u);
    cluster.join(0, 1);
    cluster.run();
    EXPECT_EQ(cluster.node(1).queue("dead").messages_ready, 3u);
    cluster.advance(Milliseconds(500));
    cluster.crash(0);
    EXPECT_EQ(cluster.node(0).queue("q").messages_ready, 0u);
}

TEST_P(RemoteLoss, MovedMessagesComeBackIfTheNodeOfTheirTargetIsForgotten) {
    SimClient& home = cluster.client(0);
    cluster.client(1).declare_queue(1, "target");
    declare(home, "q", {});
    publish_numbers(home, "q", 0, 3);
    cluster.run();
    cluster.node(1).set_auto_sync(false);
    MoveMessages request;
    request.vhost = "/";
    request.queue = "q";
    request.target = "target";
    cluster.node(0).begin(std::move(request));
    cluster.run();
    cluster.cut(0, 1);
    EXPECT_EQ(cluster.node(0).queue("q").messages_ready, 0u);
    amqp::QueueDelete if_empty;
    if_empty.queue = "q";
    if_empty.if_empty = true;
    home.call<amqp::ChannelClose>(1, if_empty);
    cluster.node(0).begin(ChangeDefinitions{{ForgetNode{cluster::NodeId(2)}}, {}});
    cluster.run();
    EXPECT_EQ(cluster.node(0).queue("q").messages_ready, 3u);
}

/// This much data would take minutes in the modes that cut links.
using LargeRemoteLoss = RemoteQueueTest;

INSTANTIATE_TEST_SUITE_P(Modes, LargeRemoteLoss, testing::Values(RemoteMode{0, 1}), name_of_mode);

TEST_P(LargeRemoteLoss, ExpiredMessagesStayInTheirQueueWhileTheirTargetIsDown) {
    SimClient& home = cluster.client(0);
    cluster.client(1).declare_queue(1, "dead");
    amqp::Table arguments;
    arguments.add_long("x-message-ttl", 50).add_long("x-expires", 100);
    arguments.add_string("x-dead-letter-exchange", "");
    declare(home, "q", arguments.add_string("x-dead-letter-routing-key", "dead"));
    cluster.cut(0, 1);
    for (int i = 0; i < 80; ++i) home.publish(1, "", "q", Bytes(1'000'000, 'x'));
    cluster.run();
    cluster.advance(Milliseconds(2000));
    EXPECT_GT(cluster.node(0).queue("q").messages_ready, 10u);
    cluster.join(0, 1);
    cluster.advance(Milliseconds(2000));
    EXPECT_EQ(cluster.node(1).queue("dead").messages_ready, 80u);
    home.call<amqp::ChannelClose>(1, amqp::QueueDeclare{.queue = "q", .passive = true});
}

TEST_P(LargeRemoteLoss, AMoveWaitsForItsTargetAndEndsIfThatDoesNotReply) {
    SimClient& home = cluster.client(0);
    cluster.client(1).declare_queue(1, "target");
    declare(home, "q", {});
    for (int i = 0; i < 60; ++i) home.publish(1, "", "q", Bytes(100'000, 'x'));
    cluster.run();
    cluster.stall(0, 1);
    const AdminReply reply =
        cluster.node(0).administer(MoveMessages{.vhost = "/", .queue = "q", .target = "target"});
    EXPECT_EQ(reply.outcome, AdminOutcome::unavailable);
    EXPECT_EQ(reply.text, "0 moved and 60 left, because the node of a target does not reply");
    EXPECT_EQ(std::pair(reply.count, reply.left), std::pair(0ul, 60ul));
    const AdminReply repeated = cluster.node(0).administer(
        MoveMessages{.vhost = "/", .queue = "q", .to = MoveMessages::To::nowhere});
    EXPECT_GT(repeated.count, 30u);
    EXPECT_EQ(repeated.left, 60 - repeated.count);
    cluster.unstall_all();
    cluster.run();
    EXPECT_EQ(cluster.node(1).queue("target").messages_ready, 60 - repeated.count);
}

TEST_P(LargeRemoteLoss, APurgeSparesAStoredMessageThatIsBeingMoved) {
    SimClient& home = cluster.client(0);
    cluster.client(1).declare_queue(1, "target");
    declare(home, "q", {});
    for (int i = 0; i < 60; ++i) home.publish(1, "", "q", Bytes(100'000, 'x'));
    cluster.advance(Milliseconds(500));
    cluster.stop(0);
    cluster.join(0, 1);
    SimClient& client = cluster.client(0);
    cluster.stall(0, 1);
    MoveMessages request{.vhost = "/", .queue = "q", .target = "target"};
    request.positions = {50};
    cluster.node(0).begin(request);
    cluster.run();
    EXPECT_EQ(
        client.call<amqp::QueuePurgeOk>(1, amqp::QueuePurge{.queue = "q"}).message_count, 59u);
    cluster.advance(Milliseconds(500));
    cluster.crash(0);
    EXPECT_EQ(cluster.node(0).queue("q").messages_ready, 1u);
}

TEST_P(RemoteLoss, AnAbsentNodeDoesNotStopTheDeadLettersForOtherQueues) {
    SimClient& home = cluster.client(0);
    cluster.client(1).declare_queue(1, "away");
    declare(home, "near", {});
    amqp::Table arguments;
    arguments.add_long("x-message-ttl", 50).add_string("x-dead-letter-exchange", "");
    declare(home, "retry", arguments);
    home.call<amqp::QueueBindOk>(1, amqp::QueueBind{.queue = "retry", .exchange = "amq.fanout"});
    cluster.cut(0, 1);
    for (int i = 0; i < 30; ++i) home.publish(1, "amq.fanout", "away", Bytes(100'000, 'x'));
    home.publish(1, "amq.fanout", "near", "last");
    cluster.run();
    cluster.advance(Milliseconds(200));
    EXPECT_EQ(cluster.node(0).queue("near").messages_ready, 1u);
}

TEST_P(RemoteLoss, AMoveLeavesTheMessagesIfTheNodeOfItsTargetIsDown) {
    SimClient& home = cluster.client(0);
    cluster.client(1).declare_queue(1, "target");
    declare(home, "q", {});
    publish_numbers(home, "q", 0, 3);
    cluster.run();
    cluster.cut(0, 1);
    MoveMessages request;
    request.vhost = "/";
    request.queue = "q";
    request.target = "target";
    const AdminReply reply = cluster.node(0).administer(std::move(request));
    EXPECT_EQ(reply.left, 3u);
    EXPECT_EQ(reply.outcome, AdminOutcome::unavailable);
    EXPECT_EQ(reply.text, "0 moved and 3 left, because the node of queue 'target' is down");
    EXPECT_EQ(cluster.node(0).queue("q").messages_ready, 3u);
}

TEST_P(RemoteLoss, DeadLettersOnTheirWaySurviveACrash) {
    SimClient& home = cluster.client(0);
    SimClient& away = cluster.client(1);
    away.declare_queue(1, "dead");
    amqp::Table arguments;
    arguments.add_string("x-dead-letter-exchange", "");
    arguments.add_string("x-dead-letter-routing-key", "dead");
    declare(home, "q", arguments);
    publish_numbers(home, "q", 0, 1);
    ASSERT_TRUE(home.get(1, "q", false));
    cluster.cut(0, 1);
    home.nack(1, 1, false, false);
    cluster.run();
    cluster.advance(Milliseconds(500));
    cluster.crash(0);
    EXPECT_EQ(cluster.node(0).queue("q").messages_ready, 1u);
}

TEST_P(RemoteLoss, WhatIsSentToAFullQueueElsewhereComesBack) {
    SimClient& home = cluster.client(0);
    SimClient& away = cluster.client(1);
    amqp::Table arguments;
    arguments.add_long("x-max-length", 2).add_string("x-overflow", "reject-publish");
    declare(away, "small", arguments);
    declare(home, "q", {});
    publish_numbers(home, "q", 0, 5);
    cluster.run();
    MoveMessages request;
    request.vhost = "/";
    request.queue = "q";
    request.target = "small";
    const AdminReply reply = cluster.node(0).administer(std::move(request));
    EXPECT_EQ(reply.outcome, AdminOutcome::done);
    EXPECT_EQ(std::pair(reply.count, reply.left), std::pair(2ul, 3ul));
    EXPECT_EQ(reply.text, "queue 'small' is full");
    cluster.run();
    EXPECT_EQ(cluster.node(1).queue("small").messages_ready, 2u);
    home.consume(1, "q", true);
    EXPECT_EQ(home.take_bodies(), numbers(2, 3));
}

TEST_P(RemoteLoss, AFullQueueElsewhereDoesNotDeadLetterAMovedMessageThatComesBack) {
    SimClient& home = cluster.client(0);
    amqp::Table full;
    full.add_long("x-max-length", 2).add_string("x-overflow", "reject-publish-dlx");
    full.add_string("x-dead-letter-exchange", "").add_string("x-dead-letter-routing-key", "q");
    declare(cluster.client(1), "small", full);
    declare(home, "q", {});
    publish_numbers(home, "q", 0, 5);
    cluster.run();
    const MoveMessages request{.vhost = "/", .queue = "q", .target = "small"};
    EXPECT_EQ(cluster.node(0).administer(request).count, 2u);
    home.consume(1, "q", true);
    EXPECT_EQ(home.take_bodies(), numbers(2, 3));
}

TEST_P(RemoteLoss, NonsenseEndsTheStream) {
    SimClient& home = cluster.client(0);
    SimClient& away = cluster.client(1);
    home.declare_queue(1, "q");
    away.consume(1, "q");
    EXPECT_TRUE(cluster.feed(1, 0, "nonsense").has_error());
    away.expect<amqp::BasicCancel>();
}

TEST_P(RemoteLoss, AlarmsHoldPublishersEverywhere) {
    SimClient& home = cluster.client(0);
    SimClient& away = cluster.client(1);
    home.declare_queue(1, "q");
    cluster.run();
    cluster.node(0).core().on_alarm({true, false}, cluster.node(0).clock().now());
    cluster.node(0).core().end_turn(cluster.node(0).clock().now());
    home.get(1, "q");  // a turn
    publish_numbers(away, "q", 0, 1);
    away.expect<amqp::ConnectionBlocked>();
    cluster.node(0).core().on_alarm({}, cluster.node(0).clock().now());
    home.get(1, "q");
    away.expect<amqp::ConnectionUnblocked>();
}

TEST_P(RemoteLoss, AWorkerFinishesItsJobsDuringTheAlarmOfAnotherNode) {
    SimClient& home = cluster.client(0);
    SimClient& away = cluster.client(1);
    home.declare_queue(1, "jobs");
    home.declare_queue(1, "results");
    publish_numbers(home, "jobs", 0, 6);
    cluster.run();
    qos(away, 2);
    away.consume(1, "jobs");
    cluster.run();
    cluster.node(0).core().on_alarm(
        {.memory = true, .spares_workers = true}, cluster.node(0).clock().now());
    home.get(1, "results");  // This ends the turn.
    for (int first = 0; first < 6; first += 2) {
        cluster.run();
        ASSERT_EQ(deliveries(away).size(), 2U);
        publish_numbers(away, "results", first, 2);
        away.ack(1, first + 2, true);
    }
    cluster.run();
    EXPECT_EQ(cluster.node(0).queue("results").messages_ready, 6U);
    publish_numbers(away, "results", 6, 1);
    away.expect<amqp::ConnectionBlocked>();
}

TEST_P(RemoteLoss, ALateCancelOfTheBrokerDoesNotHitTheNextConsumer) {
    SimClient& client = cluster.client(0);
    SimClient& other = cluster.client(0);
    client.declare_queue(1, "gone");
    client.declare_queue(1, "next", false);
    client.consume(1, "gone");
    cluster.node(0).set_auto_sync(false);
    other.send(1, amqp::QueueDelete{.queue = "gone"});
    cluster.run();
    client.call<amqp::BasicCancelOk>(1, amqp::BasicCancel{"ctag", false});
    client.consume(1, "next");
    cluster.node(0).set_auto_sync(true);
    cluster.advance(Milliseconds{300});
    EXPECT_TRUE(client.take_all().empty());
}

}  // namespace
}  // namespace lvt::broker
