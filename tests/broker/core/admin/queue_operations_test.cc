// Tests browsing, searching, moving, pausing and tailing messages, inline and with three lanes.
#include "broker/core/topology/topology.h"
#include "protocol/amqp/properties.h"
#include "tests/broker/core/admin/queue_operations_fixture.h"

#include <set>

namespace lvt::broker {
namespace {

INSTANTIATE_TEST_SUITE_P(Lanes, OperateQueues, testing::Values(0, 3), [](const auto& info) {
    return info.param ? "ThreeLanes" : "Inline";
});

TEST_P(OperateQueues, PeekingChangesNothing) {
    declare("q");
    fill("q", 5);
    const MessagePreviews first = peek("q", 2);
    ASSERT_EQ(first.messages.size(), 2u);
    EXPECT_EQ(first.messages[0].message->body(), "0");
    EXPECT_TRUE(first.next);
    EXPECT_EQ(peek_all("q", 2), numbers(0, 5));
    EXPECT_FALSE(peek("q", 5).next);
    const auto got = client_.get(1, "q");
    ASSERT_TRUE(got);
    EXPECT_FALSE(std::get<amqp::BasicGetOk>(got->method).redelivered);
    EXPECT_EQ(ready("q"), 4u);
    EXPECT_EQ(
        broker_.administer(PeekMessages{"/", "other", 1, 0, {}}).outcome, AdminOutcome::not_found);
}

TEST_P(OperateQueues, PeekingReadsWhatIsOnDiskAndLeavesItThere) {
    for (const bool persistent : {false, true}) {
        declare("q");
        fill("q", 3000, 1000, persistent);
        const std::uint64_t cold = broker_.queue("q").messages_paged_out;
        EXPECT_GT(cold, 1000u);
        EXPECT_EQ(peek_all("q", 700), numbers(0, 3000));
        EXPECT_EQ(broker_.queue("q").messages_paged_out, cold);
        if (!persistent) {
            EXPECT_EQ(drain("q"), numbers(0, 3000));
        }
    }
    const MessagePreviews found = peek("q", 10, 0, "2717 ");
    ASSERT_EQ(found.messages.size(), 1u);
    EXPECT_EQ(number_of(found.messages[0].message->body()), "2717");
    EXPECT_EQ(found.scanned, 3000u);
    broker_.crash();
    SimClient& other = broker_.connect();
    other.open_channel(1);
    EXPECT_EQ(peek_all("q", 1000), numbers(0, 3000));
}

TEST_P(OperateQueues, MovesAllInOrderWhereverTheyAre) {
    for (const bool persistent : {true, false}) {
        declare("from");
        declare("to");
        fill("from", 3000, 1000, persistent);
        const AdminReply reply = move("from", To::queue, "to");
        EXPECT_EQ(reply.outcome, AdminOutcome::done) << reply.text;
        EXPECT_EQ(reply.count, 3000u);
        EXPECT_EQ(reply.left, 0u) << reply.text;
        EXPECT_EQ(ready("from"), 0u);
        EXPECT_EQ(drain("to"), numbers(0, 3000));
        EXPECT_EQ(drain("from"), Bodies());
    }
}

TEST_P(OperateQueues, MovesSelectedOnesOverARestart) {
    declare("from");
    declare("to");
    fill("from", 3000, 1000);
    // After the restart all messages are in the store, and few are in memory.
    broker_.restart();
    for (int life = 0; life < 2; ++life) {
        std::vector<storage::Seq> at;
        const Bodies before = peek_all("from", 1000, &at);
        ASSERT_EQ(before.size(), at.size());
        // The test chooses an early message, one that is only on disk, the last, and a missing one.
        const std::vector<storage::Seq> chosen{at[2], at[at.size() / 2], at.back(), at.back() + 7};
        const AdminReply reply = move("from", To::queue, "to", chosen);
        EXPECT_EQ(reply.count, 3u);
        EXPECT_EQ(reply.left, 1u);
        EXPECT_NE(reply.text, "");
        EXPECT_EQ(ready("from"), before.size() - 3);
        broker_.crash();
        EXPECT_EQ(ready("from"), before.size() - 3);
        EXPECT_EQ(ready("to"), 3u * (life + 1));
        EXPECT_EQ(peek_all("from", 1000).size(), before.size() - 3);
    }
    SimClient& last = broker_.connect();
    last.open_channel(1);
    std::set<Bytes> there;
    for (const ByteView queue : {"from", "to"}) {
        while (auto got = last.get(1, queue)) {
            EXPECT_TRUE(there.insert(number_of(got->body)).second) << number_of(got->body);
        }
    }
    EXPECT_EQ(there.size(), 3000u);
    EXPECT_EQ(ready("from"), 0u);
}

TEST_P(OperateQueues, MovesSelectedOnesOutOfPages) {
    for (const std::int64_t priorities : {0, 2}) {
        SCOPED_TRACE(priorities);
        const Bytes from = "from " + std::to_string(priorities);
        amqp::Table arguments;
        if (priorities) arguments.add_long("x-max-priority", priorities);
        declare(from, arguments);
        declare("to");
        // The messages are transient, so the store does not have them.
        fill(from, 3000, 1000, false);
        const std::uint64_t paged = broker_.queue(from).messages_paged_out;
        EXPECT_GT(paged, 1000u);
        std::vector<storage::Seq> at;
        const Bodies before = peek_all(from, 1000, &at);
        ASSERT_EQ(at.size(), 3000u);
        std::vector<storage::Seq> chosen{at[1]};
        for (std::size_t i = 600; i < 2900; i += 23) chosen.push_back(at[i]);
        // A contiguous range empties whole pages.
        for (std::size_t i = 1500; i < 1900; ++i) chosen.push_back(at[i]);
        chosen.push_back(at.back() + 1);
        const std::set<storage::Seq> all(chosen.begin(), chosen.end());
        const AdminReply reply = move(from, To::queue, "to", chosen);
        EXPECT_EQ(reply.count, all.size() - 1);
        EXPECT_EQ(reply.left, 1u);
        EXPECT_EQ(reply.text, "some are not in the queue any more");
        // The other messages have stayed in their pages, and in order.
        EXPECT_GT(broker_.queue(from).messages_paged_out, paged / 2);
        Bodies moved;
        Bodies stayed;
        for (std::size_t i = 0; i < at.size(); ++i)
            (all.contains(at[i]) ? moved : stayed).push_back(before[i]);
        EXPECT_EQ(drain("to"), moved);
        EXPECT_EQ(peek_all(from, 1000), stayed);
        EXPECT_EQ(drain(from), stayed);
        EXPECT_EQ(broker_.queue(from).messages_paged_out, 0u);
    }
}

TEST_P(OperateQueues, TakesOutOfQueuesWithPriorities) {
    declare("q", amqp::Table().add_long("x-max-priority", 3));
    declare("to");
    for (int i = 0; i < 30; ++i) {
        client_.publish_with(
            1,
            "",
            "q",
            amqp::PropertiesBuilder().set_priority(i % 4).set_delivery_mode(2).build(),
            std::to_string(i));
    }
    broker_.run();
    std::vector<storage::Seq> at;
    EXPECT_EQ(peek_all("q", 7, &at), numbers(0, 30));
    EXPECT_EQ(move("q", To::queue, "to", {at[3], at[8], at[29]}).count, 3u);
    EXPECT_EQ(drain("to"), (Bodies{"3", "8", "29"}));
    EXPECT_EQ(ready("q"), 27u);
    EXPECT_EQ(drain("q").front(), "7");
    EXPECT_EQ(ready("q"), 0u);
}

TEST_P(OperateQueues, DeadLettersGoBackWhereTheyDiedAndMayDieAgain) {
    declare("dead");
    amqp::Table arguments;
    arguments.add_string("x-dead-letter-exchange", "")
        .add_string("x-dead-letter-routing-key", "dead");
    declare("jobs", arguments);
    for (int round = 0; round < 3; ++round) {
        if (round == 0) fill("jobs", 2);
        SCOPED_TRACE(round);
        for (int i = 0; i < 2; ++i) {
            const auto got = client_.get(1, "jobs", false);
            ASSERT_TRUE(got);
            EXPECT_EQ(std::get<amqp::BasicGetOk>(got->method).routing_key, "jobs");
            client_.nack(1, std::get<amqp::BasicGetOk>(got->method).delivery_tag, false, false);
        }
        broker_.run();
        EXPECT_EQ(ready("dead"), 2u);
        const AdminReply reply = move("dead", To::where_it_died);
        EXPECT_EQ(reply.count, 2u) << reply.text;
        EXPECT_EQ(ready("jobs"), 2u);
    }
    client_.publish(1, "", "dead", "never alive");
    broker_.run();
    const AdminReply reply = move("dead", To::where_it_died);
    EXPECT_EQ(reply.count, 0u);
    EXPECT_EQ(reply.left, 1u);
    EXPECT_EQ(reply.text, "not all are dead letters");
    EXPECT_EQ(move("dead", To::nowhere).count, 1u);
    EXPECT_EQ(ready("dead"), 0u);
}

TEST_P(OperateQueues, ARetryDoesNotPageInTheMessagesThatItLeaves) {
    const auto arguments = amqp::Table().add_string("x-dead-letter-exchange", "");
    declare("jobs", amqp::Table(arguments).add_string("x-dead-letter-routing-key", "dead"));
    declare("dead");
    // Transient messages are in pages, and persistent ones are in the store after the restart.
    for (const bool persistent : {false, true}) {
        for (int i = 0; i < 12; ++i) {
            fill("dead", 100, 10'000, persistent);
            client_.publish(1, "", "jobs", std::to_string(i), persistent);
            const auto got = client_.get(1, "jobs", false);
            client_.nack(1, std::get<amqp::BasicGetOk>(got->method).delivery_tag, false, false);
        }
        broker_.run();
        if (persistent) broker_.restart();
        const AdminReply reply = move("dead", To::where_it_died);
        EXPECT_EQ(std::pair(reply.count, reply.left), std::pair(12ul, 1200ul));
        EXPECT_LT(broker_.core().topology().resident_bytes(), 3'000'000u);
        EXPECT_EQ(peek_all("jobs", 100), numbers(0, 12));
        EXPECT_EQ(move("jobs", To::nowhere).count, 12u);
        EXPECT_EQ(move("dead", To::nowhere).count, 1200u);
        EXPECT_EQ(ready("dead"), 0u);
    }
}

TEST_P(OperateQueues, AMoveWaitsForTheDisk) {
    declare("from");
    declare("to");
    fill("from", 150, 100'000);
    broker_.set_auto_sync(false);
    broker_.begin(MoveMessages{.vhost = "/", .queue = "from", .target = "to"});
    broker_.advance(Milliseconds{2000});
    EXPECT_GT(ready("from"), 50u);
    broker_.set_auto_sync(true);
    broker_.advance(Milliseconds{2000});
    EXPECT_EQ(ready("to"), 150u);
}

TEST_P(OperateQueues, AMoveMakesNoFullQueueDropItsHead) {
    declare("small", amqp::Table().add_long("x-max-length", 2));
    declare("q");
    fill("q", 5);
    EXPECT_EQ(move("q", To::queue, "small").text, "queue 'small' is full");
    EXPECT_EQ(drain("small"), numbers(0, 2));
    EXPECT_EQ(drain("q"), numbers(2, 5));
}

TEST_P(OperateQueues, AMoveLeavesNoRoomForWhatClientsHaveTakenFromItsTarget) {
    declare("small", amqp::Table().add_long("x-max-length", 2));
    declare("q");
    fill("small", 1);
    ASSERT_TRUE(client_.get(1, "small", false));
    fill("q", 2);
    EXPECT_EQ(move("q", To::queue, "small").count, 2U);
}

TEST_P(OperateQueues, StaysWhereTheTargetIsFullMissingOrForbidden) {
    amqp::Table arguments;
    arguments.add_long("x-max-length", 2).add_string("x-overflow", "reject-publish");
    declare("small", arguments);
    declare("q");
    fill("q", 5);
    const AdminReply full = move("q", To::queue, "small");
    EXPECT_EQ(full.count, 2u);
    EXPECT_EQ(full.left, 3u);
    EXPECT_EQ(full.text, "queue 'small' is full");
    EXPECT_EQ(move("q", To::queue, "none").outcome, AdminOutcome::invalid);
    EXPECT_EQ(move("q", To::queue, "q").outcome, AdminOutcome::invalid);
    MoveMessages request;
    request.vhost = "/";
    request.queue = "q";
    request.target = "small";
    request.principal = Principal{"nobody"};
    EXPECT_EQ(broker_.administer(std::move(request)).outcome, AdminOutcome::invalid);
    EXPECT_EQ(drain("q"), numbers(2, 5));
}

TEST_P(OperateQueues, AMovedDeadLetterMayDieInTheSameQueuesAgain) {
    declare("dead");
    for (const auto& [queue, next] : {std::pair("second", "dead"), std::pair("first", "second")}) {
        amqp::Table arguments;
        arguments.add_long("x-message-ttl", 10);
        arguments.add_string("x-dead-letter-exchange", "");
        arguments.add_string("x-dead-letter-routing-key", next);
        declare(queue, arguments);
    }
    fill("first", 3);
    for (int round = 0; round < 2; ++round) {
        for (int step = 0; step < 5; ++step) broker_.advance(Milliseconds{100});
        EXPECT_EQ(ready("dead"), 3u);
        EXPECT_EQ(move("dead", To::queue, "first").outcome, AdminOutcome::done);
    }
}

TEST_P(OperateQueues, APausedQueueGivesNothingUntilItIsResumed) {
    declare("q");
    client_.consume(1, "q", true);
    EXPECT_EQ(broker_.administer(PauseQueue{"/", "q", true}).outcome, AdminOutcome::done);
    client_.publish(1, "", "q", "1");
    EXPECT_EQ(client_.take_bodies(), Bodies());
    broker_.advance(Milliseconds{100});
    broker_.crash();
    SimClient& client = broker_.connect();
    client.open_channel(1);
    client.consume(1, "q", true);
    client.publish(1, "", "q", "2");
    EXPECT_EQ(client.take_bodies(), Bodies());
    EXPECT_TRUE(broker_.core().topology().find_vhost("/")->find_queue("q")->here->paused);
    EXPECT_EQ(broker_.administer(PauseQueue{"/", "q", false}).outcome, AdminOutcome::done);
    EXPECT_EQ(client.take_bodies(), (Bodies{"1", "2"}));
    broker_.crash();
    EXPECT_FALSE(broker_.core().topology().find_vhost("/")->find_queue("q")->here->paused);
}

TEST_P(OperateQueues, AQueueKnowsWhoDeclaredIt) {
    declare("q");
    declare("gone");
    const auto maker = [&] {
        return broker_.core().topology().find_vhost("/")->find_queue("q")->here->maker;
    };
    EXPECT_EQ(maker(), "guest");
    broker_.administer(RemoveQueue{"/", "gone"});
    broker_.advance(Milliseconds{100});
    broker_.crash();
    EXPECT_EQ(maker(), "guest");
    // The deleted queue has left no parameter behind.
    EXPECT_EQ(broker_.core().topology().global_parameters().size(), 1u);
}

TEST_P(OperateQueues, ATailCollectsMessagesWhileItIsPolled) {
    declare("q");
    const auto tail = [&](storage::Seq after) {
        const AdminReply reply = broker_.administer(TailQueue{"/", "q", after});
        EXPECT_EQ(reply.outcome, AdminOutcome::done);
        return *reply.seen;
    };
    client_.publish(1, "", "q", "before");
    broker_.run();
    MessagePreviews seen = tail(0);
    EXPECT_TRUE(seen.messages.empty());
    client_.consume(1, "q", true);
    client_.publish(1, "", "q", "one");
    client_.publish(1, "", "q", Bytes(200'000, 'x'));
    broker_.run();
    seen = tail(*seen.next);
    ASSERT_EQ(seen.messages.size(), 2u);
    EXPECT_EQ(seen.messages[0].message->body(), "one");
    EXPECT_EQ(seen.messages[1].body_bytes, 200'000u);
    EXPECT_LT(seen.messages[1].message->body().size(), 100'000u);
    EXPECT_TRUE(tail(*seen.next).messages.empty());
    const auto& queue = *broker_.core().topology().find_vhost("/")->find_queue("q")->here;
    EXPECT_TRUE(queue.tail);
    broker_.advance(Milliseconds{12'000});
    EXPECT_FALSE(queue.tail);
}

TEST_P(OperateQueues, AMoveLeavesWhatHasArrivedFromAPositionOn) {
    declare("q");
    fill("q", 5);
    MoveMessages request{.vhost = "/", .queue = "q", .to = To::nowhere};
    request.before = peek("q", 5).messages[3].position;
    EXPECT_EQ(broker_.administer(request).count, 3U);
    EXPECT_EQ(drain("q"), numbers(3, 5));
}

TEST_P(OperateQueues, DelayedMessagesAreSeenAndDroppedInMemoryAndInPages) {
    amqp::ExchangeDeclare exchange{.exchange = "later", .type = "x-delayed-message"};
    exchange.durable = true;
    exchange.arguments.add_string("x-delayed-type", "fanout");
    client_.call<amqp::ExchangeDeclareOk>(1, exchange);
    declare("q");
    client_.call<amqp::QueueBindOk>(1, amqp::QueueBind{.queue = "q", .exchange = "later"});
    for (int i = 0; i < 600; ++i) {
        amqp::PropertiesBuilder properties;
        properties.set_headers(amqp::Table().add_long("x-delay", 20'000 << (i % 3)));
        const Bytes body = std::to_string(i) + Bytes(8000, ' ');
        client_.publish_with(1, "later", "", properties.build(), body);
        if (i % 20 == 0) broker_.advance(Milliseconds{20});
    }
    std::map<Bytes, storage::Seq> positions;
    const auto browse = [&](ByteView search) {
        Bodies out;
        for (std::optional<storage::Seq> from = 0; from;) {
            const PeekMessages request{"/", "later", 70, *from, Bytes(search), 0, true};
            const auto seen = broker_.administer(request).seen;
            for (const MessagePreview& one : seen->messages)
                positions[out.emplace_back(number_of(one.message->body()))] = one.position;
            from = seen->next;
        }
        return out;
    };
    const auto drop = [&](MoveMessages request) {
        request.vhost = "/";
        request.queue = "later";
        request.to = To::nowhere;
        request.of_exchange = true;
        const AdminReply reply = broker_.administer(request);
        return std::vector{reply.count, reply.left};
    };
    using Counts = std::vector<std::uint64_t>;
    EXPECT_LT(broker_.core().topology().resident_bytes(), 600U * 8000 / 2);
    EXPECT_EQ(browse(""), numbers(0, 600));
    EXPECT_EQ(browse("599 "), Bodies{"599"});
    EXPECT_EQ(drop({.count = 100}), (Counts{100, 0}));
    EXPECT_EQ(
        drop({.positions = {positions["599"], positions["7"], positions["100"]}}), (Counts{2, 1}));
    EXPECT_EQ(browse(""), numbers(101, 599));
    EXPECT_EQ(drop({.before = positions["596"]}), (Counts{495, 0}));
    for (int i = 0; i < 100; ++i) broker_.advance(Milliseconds{1000});
    EXPECT_EQ(drain("q"), (Bodies{"597", "598", "596"}));
}

}  // namespace
}  // namespace lvt::broker
