// The tables of api/tables.h, on one node and through failovers.
#include "broker/core/api/tables.h"
#include "broker/core/topology/topology.h"
#include "protocol/amqp/properties.h"
#include "tests/broker/core/support/remote_queue_fixture.h"

#include <map>
#include <random>

namespace lvt::broker {
namespace {

using TableContents = std::map<Bytes, Bytes>;

SimClient& table_client(SimBroker& broker) {
    SimClient& client = broker.connect_as_mqtt();
    client.call<amqp::ConfirmSelectOk>(1, amqp::ConfirmSelect{});
    return client;
}

void retain(SimClient& client, const TableContents& entries) {
    for (const auto& [key, value] : entries) {
        client.publish(1, kRetainedTable, key, value, false);
        client.expect<amqp::BasicAck>();
    }
}

void send_state(
    SimClient& client, ByteView owner, ByteView key, ByteView value, std::uint64_t stamp = 0) {
    amqp::PropertiesBuilder properties;
    if (stamp != 0) properties.set_timestamp(stamp);
    properties.set_text(amqp::property::kReplyTo, ShortView::asserted(owner));
    client.publish_with(1, kSessionTable, key, properties.build(), value);
}

TableContents read_entries(
    SimClient& client, ByteView filter = "#", ByteView table = kRetainedTable,
    ByteView owner = {}) {
    client.send(1, *read_table(table, "read", filter, owner));
    TableContents out;
    for (Received one = client.next("basic.deliver"); !one.body.empty();
         one = client.next("basic.deliver"))
        EXPECT_TRUE(
            out.emplace(std::get<amqp::BasicDeliver>(one.method).routing_key, one.body).second);
    client.call<amqp::BasicCancelOk>(1, amqp::BasicCancel{"read", false});
    return out;
}

const QueueRecord& retained_record(SimBroker& broker) {
    return broker.core().topology().find_vhost("/")->find_queue(kRetainedTable)->here->record;
}

TEST(Tables, AKeyHasItsLastValueAndAnEmptyBodyErasesIt) {
    SimBroker broker;
    SimClient& client = table_client(broker);
    EXPECT_TRUE(read_entries(client).empty());
    retain(client, {{"a", "1"}, {"b", "2"}, {"c", "3"}});
    retain(client, {{"a", "4"}, {"b", ""}, {"unknown", ""}});
    const TableContents expected{{"a", "4"}, {"c", "3"}};
    EXPECT_EQ(read_entries(client), expected);
    broker.crash();
    EXPECT_EQ(read_entries(table_client(broker)), expected);
}

TEST(Tables, AFilterMatchesAsABindingDoes) {
    const std::vector<Bytes> keys{
        "",
        ".",
        "a",
        "a.",
        ".a",
        "ab",
        "a.b",
        "a..b",
        "a.b.c",
        "b.a",
        "a!",
        "a!.b",
        "a.b!",
        "a.b!.c",
        "a/b",
        "b.a.c",
        "b.b",
        "b.b.b.c"};
    SimBroker broker;
    SimClient& client = table_client(broker);
    for (const Bytes& key : keys) retain(client, {{key, "value"}});
    SimClient& amqp = broker.connect();
    amqp.open_channel(1);
    for (const ByteView filter :
         {"",   "#",     "*",  "a",   "a.#",   "a.*",   "*.a",   "#.b", "a.*.#", "*.*",
          ".#", "a.#.c", "a*", "*.b", "*.b.c", "*.*.c", "*.b.#", "*.",  "a.*.c", "*.b!.*"}) {
        const Bytes queue = "for " + Bytes(filter);
        amqp.declare_queue(1, queue);
        amqp.call<amqp::QueueBindOk>(
            1,
            amqp::QueueBind{.queue = queue, .exchange = "amq.topic", .routing_key = Bytes(filter)});
        for (const Bytes& key : keys) amqp.publish(1, "amq.topic", key, key);
        TableContents routed;
        while (const auto got = amqp.get(1, queue)) routed[got->body] = "value";
        EXPECT_EQ(read_entries(client, filter), routed) << filter;
    }
}

TEST(Tables, AReadLargerThanTheDeliveryWindowIsComplete) {
    SimBroker broker;
    TableContents entries;
    for (const Bytes& key : numbers(0, 300)) entries[key] = key + Bytes(10'000, 'x');
    retain(table_client(broker), entries);
    broker.restart();
    EXPECT_TRUE(read_entries(table_client(broker)) == entries);
}

TEST(Tables, AnEntryExpiresAlsoAcrossARestart) {
    SimBroker broker;
    SimClient& client = table_client(broker);
    amqp::PropertiesBuilder properties;
    properties.set_text(amqp::property::kExpiration, "1000");
    retain(client, {{"a", "old"}});
    client.publish_with(1, kRetainedTable, "a", properties.build(), "brief");
    client.expect<amqp::BasicAck>();
    broker.advance(Milliseconds(500));
    broker.restart();
    SimClient& again = table_client(broker);
    EXPECT_EQ(read_entries(again), (TableContents{{"a", "brief"}}));
    broker.advance(Milliseconds(500));
    EXPECT_TRUE(read_entries(again).empty());
}

TEST(Tables, EveryConfirmedWriteSurvivesCrashes) {
    std::mt19937 random(1);
    SimOptions options;
    options.journal_bytes_max = 4000;
    SimBroker broker(options);
    TableContents model;
    for (int round = 0; round < 20; ++round) {
        SimClient& client = table_client(broker);
        ASSERT_EQ(read_entries(client), model) << round;
        for (const Bytes& number : numbers(round * 100, 30)) {
            const Bytes key = std::to_string(random() % 12);
            const Bytes value = random() % 4 == 0 ? "" : number;
            client.publish(1, kRetainedTable, key, value);
            model[key] = value;
            if (random() % 3 == 0) broker.run();
        }
        (void)client.take_all();
        std::erase_if(model, [](const auto& entry) { return entry.second.empty(); });
        broker.crash();
    }
}

TEST(Tables, AnOldEntryDoesNotKeepTheStoreFromReclaimingNewerOnes) {
    SimBroker broker;
    SimClient& client = table_client(broker);
    retain(client, {{"old", "value"}});
    for (const Bytes& value : numbers(0, 5000)) client.publish(1, kRetainedTable, "busy", value);
    (void)client.take_all();
    broker.advance(Milliseconds(500));
    EXPECT_GT(retained_record(broker).settled().floor(), 4000u);
    EXPECT_EQ(retained_record(broker).count(), 2u);
    broker.crash();
    EXPECT_EQ(
        read_entries(table_client(broker)), (TableContents{{"busy", "4999"}, {"old", "value"}}));
}

TEST(Tables, AFullTableNacksNewKeysButAcceptsUpdatesAndErasures) {
    SimOptions options;
    options.core.pinned_bytes_max = 256 * 1024;
    SimBroker broker(options);
    SimClient& client = table_client(broker);
    const Bytes large(50'000, 'x');
    retain(client, {{"a", large}, {"b", large}});
    client.publish(1, kRetainedTable, "c", large);
    client.expect<amqp::BasicNack>();
    retain(client, {{"a", large}, {"b", ""}, {"c", large}});
    EXPECT_EQ(read_entries(client).size(), 2u);
}

TEST(Tables, AFullTableLetsAStoredSessionGoOn) {
    SimOptions options;
    options.core.pinned_bytes_max = 256 * 1024;
    SimBroker broker(options);
    SimClient& client = table_client(broker);
    client.declare_queue(1, "owner");
    const auto fits = [&](ByteView key, std::size_t size) {
        send_state(client, "owner", key, Bytes(size, 'x'));
        return std::holds_alternative<amqp::BasicAck>(client.next("a confirm").method);
    };
    ASSERT_TRUE(fits(kSessionRecordKey, 1) && fits("sub.a", 1));
    std::size_t filled = 0;
    for (std::size_t step = std::size_t{128} * 1024; step > 0; step /= 2)
        if (fits("filler", filled + step)) filled += step;
    EXPECT_FALSE(fits("sub.a", 2));
    EXPECT_TRUE(fits(kSessionRecordKey, 9));
    EXPECT_TRUE(fits(kIdentitiesKey, 27));
    // The record gains its user.
    EXPECT_TRUE(fits(kSessionRecordKey, 20));
    EXPECT_FALSE(fits("sub.b", 1));
    EXPECT_FALSE(fits(kIdentitiesKey, 1000));
    EXPECT_TRUE(fits("in.1", 9));
    EXPECT_TRUE(fits("out.1", 13));
    EXPECT_FALSE(fits("in.2", options.core.pinned_bytes_max / 8));
}

TEST(Tables, AnAlarmDoesNotBeginToBlockAtARetainedCopy) {
    SimBroker broker;
    SimClient& client = table_client(broker);
    broker.core().on_alarm({true, false}, broker.clock().now());
    retain(client, {{"a", "1"}});
    EXPECT_EQ(read_entries(client).size(), 1u);
}

TEST(Tables, AFullVolumeTakesANewWillOnlyIfItsConnectionHasEnded) {
    SimBroker broker;
    SimClient& client = table_client(broker);
    const auto takes = [&](ByteView key, ByteView value) {
        send_state(client, "", key, value, 1);
        return std::holds_alternative<amqp::BasicAck>(client.next("a confirm").method);
    };
    ASSERT_TRUE(takes("will.old", "x"));
    broker.leave_unreserved(0);
    EXPECT_FALSE(takes("will.new", "x"));
    EXPECT_TRUE(takes("will.old", ""));
    amqp::PropertiesBuilder ended;
    ended.set_timestamp(1);
    ended.set_text(amqp::property::kType, kEndedWillType);
    client.publish_with(1, kSessionTable, "will.new", ended.build(), "x");
    client.expect<amqp::BasicAck>();
}

TEST(Tables, SessionStateIsSeparateForEachQueueAndEndsWithIt) {
    SimBroker broker;
    SimClient& client = table_client(broker);
    for (const ByteView owner : {"one", "two"}) {
        client.declare_queue(1, owner);
        send_state(client, owner, "in.7", owner);
        client.expect<amqp::BasicAck>();
    }
    client.call<amqp::QueueDeleteOk>(1, amqp::QueueDelete{.queue = "one"});
    client.declare_queue(1, "one");
    broker.crash();
    SimClient& again = table_client(broker);
    EXPECT_TRUE(read_entries(again, "#", kSessionTable, "one").empty());
    EXPECT_EQ(read_entries(again, "#", kSessionTable, "two"), (TableContents{{"in.7", "two"}}));
}

TEST(Tables, ASubscriptionOfAnyOwnerIsFoundUntilTheLastOneHasGone) {
    SimBroker broker;
    const auto find = [&] {
        Bytes values;
        for (const auto& [key, value] :
             read_entries(table_client(broker), "sub.b", kSessionTable, kAnyOwner))
            values += value;
        return values;
    };
    const auto write = [&](ByteView owner, ByteView key, ByteView value) {
        SimClient& client = table_client(broker);
        send_state(client, owner, key, value);
        client.expect<amqp::BasicAck>();
    };
    EXPECT_EQ(find(), "");
    for (const ByteView owner : {"one", "two", "three"}) {
        table_client(broker).declare_queue(1, owner);
        for (const ByteView key : {"sub.a", "sub.b", "sub.bb"}) write(owner, key, owner);
    }
    EXPECT_EQ(find(), "one");
    table_client(broker).call<amqp::QueueDeleteOk>(1, amqp::QueueDelete{.queue = "one"});
    EXPECT_EQ(find(), "two");
    write("two", "sub.b", "");
    write("three", "sub.b", "again");
    EXPECT_EQ(find(), "again");
    broker.crash();
    EXPECT_EQ(find(), "again");
    write("three", "sub.b", "");
    EXPECT_EQ(find(), "");
}

TEST(Tables, APublishAndTheFollowingStateShareACommit) {
    for (std::size_t kept = 0; kept < 3; ++kept) {
        SimBroker broker;
        SimClient& client = table_client(broker);
        client.declare_queue(1, "q");
        broker.set_auto_sync(false);
        client.publish(1, "", "q", "message");
        send_state(client, "q", "in.1", "received");
        broker.run();
        broker.crash(std::min<std::size_t>(kept, broker.store().unsynced()));
        broker.set_auto_sync(true);
        const std::size_t stored = kept == 0 ? 0 : 1;
        EXPECT_EQ(broker.queue("q").messages_ready, stored);
        EXPECT_EQ(read_entries(table_client(broker), "#", kSessionTable, "q").size(), stored);
    }
}

TEST(Tables, AnAmqpClientCanOnlyPurgeThem) {
    SimBroker broker;
    SimClient& mqtt = table_client(broker);
    retain(mqtt, {{"a", "1"}});
    const auto refusal = [&](const std::function<void(SimClient&)>& act) {
        SimClient& client = broker.connect();
        client.open_channel(1);
        act(client);
        return client.expect<amqp::ChannelClose>().reply_code;
    };
    EXPECT_EQ(refusal([](SimClient& c) { c.send(1, *read_table(kRetainedTable, "t", "#")); }), 403);
    EXPECT_EQ(
        refusal([](SimClient& c) { c.send(1, amqp::BasicGet{.queue = Bytes(kRetainedTable)}); }),
        403);
    EXPECT_EQ(refusal([](SimClient& c) { c.publish(1, kRetainedTable, "a", "2"); }), 404);
    SimClient& client = broker.connect();
    client.open_channel(1);
    client.publish(1, "", kRetainedTable, "3");
    EXPECT_EQ(read_entries(mqtt), (TableContents{{"a", "1"}}));
    const amqp::QueuePurge purge{.queue = Bytes(kRetainedTable)};
    EXPECT_EQ(client.call<amqp::QueuePurgeOk>(1, purge).message_count, 1u);
    broker.restart();
    EXPECT_TRUE(read_entries(table_client(broker)).empty());
}

class ReplicatedTableTest : public RemoteQueueTest {
protected:
    /// Returns the numbers of acks and nacks.
    auto retain_at(std::size_t node, const TableContents& entries) {
        SimClient& client = table_client(nodes.node(node));
        for (const auto& [key, value] : entries) client.publish(1, kRetainedTable, key, value);
        nodes.advance(Milliseconds{100});
        return confirms(client);
    }
    TableContents read_at(std::size_t node) { return read_entries(table_client(nodes.node(node))); }

    SimCluster nodes{replicating_options()};
};

INSTANTIATE_TEST_SUITE_P(
    Modes, ReplicatedTableTest, testing::Values(RemoteMode{0, 1}, RemoteMode{3, 5, 20}),
    name_of_mode);

TEST_P(ReplicatedTableTest, EveryNodeReadsAndWritesAlsoAfterAFailover) {
    EXPECT_EQ(retain_at(0, {{"a", "1"}, {"b", "2"}, {"c", "3"}}).first, 3u);
    EXPECT_EQ(retain_at(1, {{"a", "4"}, {"b", ""}}).first, 2u);
    TableContents expected{{"a", "4"}, {"c", "3"}};
    for (std::size_t node = 0; node < 3; ++node) EXPECT_EQ(read_at(node), expected) << node;
    nodes.crash(0);
    nodes.advance(Milliseconds{4000});
    EXPECT_EQ(retain_at(2, {{"d", "5"}}).first, 1u);
    expected["d"] = "5";
    for (std::size_t node = 1; node < 3; ++node) EXPECT_EQ(read_at(node), expected) << node;
}

TEST_P(ReplicatedTableTest, NoNewWillIsStoredWhileTheVolumeOfAnyNodeIsFull) {
    SimClient& client = table_client(nodes.node(1));
    const auto stores_will = [&](std::size_t node, std::uint64_t unreserved_bytes) {
        nodes.node(node).leave_unreserved(unreserved_bytes);
        nodes.advance(Milliseconds{100});
        send_state(client, "", fmt::format("will.{}", node), "x", 1);
        nodes.advance(Milliseconds{100});
        return confirms(client).first == 1;
    };
    for (std::size_t node = 0; node < 3; ++node) {
        EXPECT_FALSE(stores_will(node, 0)) << node;
        EXPECT_TRUE(stores_will(node, 1'000'000)) << node;
    }
}

TEST_P(ReplicatedTableTest, AReadAtAFollowerMayExceedTheDeliveryWindow) {
    TableContents entries;
    for (const Bytes& key : numbers(0, 150)) entries[key] = key + Bytes(10'000, 'x');
    ASSERT_EQ(retain_at(0, entries).first, entries.size());
    EXPECT_TRUE(read_at(1) == entries);
}

TEST_P(ReplicatedTableTest, AReadThatMeetsAFailoverEndsAtTheNextLeader) {
    ASSERT_EQ(retain_at(0, {{"a", "1"}}).first, 1u);
    SimClient& client = table_client(nodes.node(1));
    nodes.stall(0, 1);
    client.send(1, *read_table(kRetainedTable, "read", "#"));
    nodes.run();
    nodes.crash(0);
    nodes.unstall_all();
    nodes.advance(Milliseconds{4000});
    EXPECT_EQ(client.take_bodies(), (std::vector<Bytes>{"1", ""}));
}

}  // namespace
}  // namespace lvt::broker
