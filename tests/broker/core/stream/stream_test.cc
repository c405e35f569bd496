// Tests streams on one node: starts, filters, remembered offsets, retention and memory.
#include "broker/core/message/message_preview.h"
#include "broker/core/topology/topology.h"
#include "protocol/amqp/properties.h"
#include "tests/broker/core/support/stored_damage.h"
#include "tests/broker/core/support/stream_work.h"

#include <gtest/gtest.h>

#include <numeric>
#include <string>
#include <vector>

namespace lvt::broker {
namespace {

class StreamTest : public testing::Test {
protected:
    using Offsets = std::vector<std::int64_t>;

    static Offsets from_to(std::int64_t first, std::int64_t end) {
        Offsets out(static_cast<std::size_t>(end - first));
        std::iota(out.begin(), out.end(), first);
        return out;
    }
    static amqp::Table start_at(ByteView text) {
        return amqp::Table().add_string("x-stream-offset", text);
    }
    static amqp::Table start_at(std::int64_t offset) {
        return amqp::Table().add_long("x-stream-offset", offset);
    }
    static amqp::Table tracked() {
        return start_at("first").add_bool("x-stream-automatic-offset-tracking", true);
    }
    static Offsets offsets(SimClient& consumer) {
        Offsets out;
        for (const Received& one : consumer.take_all())
            if (std::holds_alternative<amqp::BasicDeliver>(one.method))
                out.push_back(offset_of(one));
        return out;
    }
    SimClient& client() {
        SimClient& out = broker.connect();
        out.open_channel(1);
        return out;
    }
    SimClient& reader(const amqp::Table& arguments, std::uint16_t prefetch = 10'000) {
        SimClient& out = client();
        consume_stream(out, "s", arguments, prefetch);
        broker.run();
        return out;
    }
    Offsets read(const amqp::Table& arguments) {
        SimClient& consumer = reader(arguments);
        Offsets out = offsets(consumer);
        consumer.drop();
        return out;
    }
    /// Appends transient messages, and lets `pause` pass after each.
    void append(int count, std::size_t bytes = 10, Milliseconds pause = Milliseconds{0}) {
        SimClient& publisher = client();
        for (int i = 0; i < count; ++i) {
            publisher.publish(1, "", "s", Bytes(bytes, 'x'), false);
            if (pause.count() == 0) continue;
            broker.run();
            broker.advance(pause);
        }
        publisher.call<amqp::ChannelCloseOk>(1, amqp::ChannelClose{});
    }
    void retire() {
        broker.store().retire_early();
        broker.advance(Milliseconds{1});
    }
    const Queue& stream() {
        return *broker.core().topology().find_vhost("/")->find_queue("s")->here;
    }

    SimBroker broker;
};

TEST_F(StreamTest, AConsumerStartsWhereItAsks) {
    declare_stream(client(), "s");
    append(6);
    retire();
    append(4);
    for (int life = 0; life < 2; ++life, broker.crash()) {
        EXPECT_EQ(read(start_at("first")), from_to(0, 10));
        EXPECT_EQ(read(start_at("last")), Offsets{9});
        EXPECT_EQ(read(start_at(4)), from_to(4, 10));
        EXPECT_EQ(read(start_at(-3)), from_to(7, 10));
        EXPECT_EQ(read(start_at(INT64_MIN)), from_to(0, 10));
        EXPECT_EQ(read(start_at(INT64_MAX)), Offsets{});
    }
    SimClient& next = reader({});
    SimClient& future = reader(amqp::Table().add_timestamp("x-stream-offset", UINT64_MAX));
    SimClient& ahead = reader(start_at(11));
    append(3);
    EXPECT_EQ(offsets(next), from_to(10, 13));
    EXPECT_EQ(offsets(future), from_to(10, 13));
    EXPECT_EQ(offsets(ahead), from_to(11, 13));
}

TEST_F(StreamTest, ASeekByTimeReadsFewMessages) {
    declare_stream(client(), "s");
    append(3000, 10, Milliseconds{10});
    retire();
    broker.restart();
    const std::uint64_t reads = broker.core().counters().disk_reads;
    // Message 2800 has become older than 2 s in the millisecond that retire() took.
    EXPECT_EQ(read(start_at("2s")), from_to(2801, 3000));
    EXPECT_LT(broker.core().counters().disk_reads - reads, 250u);
}

TEST_F(StreamTest, AMessageIsDeliveredOnlyWhenItIsDurable) {
    declare_stream(client(), "s");
    SimClient& consumer = reader({});
    broker.set_auto_sync(false);
    consumer.publish(1, "", "s", "x");
    EXPECT_EQ(offsets(consumer), Offsets{});
    broker.sync();
    EXPECT_EQ(offsets(consumer), Offsets{0});
    EXPECT_EQ(broker.core().topology().resident_bytes(), 0u);
}

TEST_F(StreamTest, FiltersAreExactAndHeadersKeepTheirBytes) {
    SimClient& publisher = client();
    declare_stream(publisher, "s");
    const auto properties = [](const amqp::Table& headers) {
        amqp::PropertiesBuilder builder;
        builder.set_text(amqp::property::kContentType, "text").set_headers(headers).set_priority(3);
        return builder.build();
    };
    amqp::Table red;
    red.add_table("z", amqp::Table().add_int("a", 1)).add_string("x-stream-filter-value", "red");
    publisher.publish_with(
        1, "", "s", properties(amqp::Table().add_string("x-stream-filter-value", "blue")), "");
    publisher.publish_with(
        1, "", "s", properties(amqp::Table(red).add_int("x-stream-offset", 7)), "");
    append(1);
    amqp::Table filter = start_at("first").add_string("x-stream-filter", "red");
    const std::vector<Received> received = reader(filter).take_all();
    EXPECT_EQ(received.back().properties, properties(red.add_long("x-stream-offset", 1)));
    EXPECT_EQ(read(filter), Offsets{1});
    EXPECT_EQ(read(filter.add_bool("x-stream-match-unfiltered", true)), from_to(1, 3));
}

TEST_F(StreamTest, AReplayHasTheSameBytesAsALiveDelivery) {
    SimClient& publisher = client();
    declare_stream(publisher, "s");
    SimClient& live = reader({});
    amqp::Table headers;
    headers.add_value("BCC", {'A', ""}).add_int("x-stream-offset", 7).add_int("z", 1);
    publisher.publish_with(1, "", "s", amqp::PropertiesBuilder().set_headers(headers).build(), "b");
    publisher.call<amqp::ChannelCloseOk>(1, amqp::ChannelClose{});
    const Bytes properties = live.take_all().back().properties;
    EXPECT_EQ(
        amqp::Properties(properties).headers(),
        amqp::Table().add_int("z", 1).add_long("x-stream-offset", 0).bytes());
    broker.crash();
    EXPECT_EQ(reader(start_at("first")).take_all().back().properties, properties);
}

TEST_F(StreamTest, TheRememberedOffsetIsTheOldestUnacknowledgedOne) {
    declare_stream(client(), "s");
    append(10);
    SimClient& first = reader(tracked());
    first.ack(1, 3, true);
    first.ack(1, 5);
    broker.run();
    broker.advance(Milliseconds{300});
    broker.crash();
    SimClient& second = reader(tracked());
    EXPECT_EQ(offsets(second), from_to(3, 10));
    second.nack(1, 1, false, false);
    second.nack(1, 3, false, true);
    second.ack(1, 7, true);
    second.call<amqp::ChannelCloseOk>(1, amqp::ChannelClose{});
    retire();
    broker.crash();
    EXPECT_EQ(read(tracked()), from_to(5, 10));
    EXPECT_EQ(broker.administer(ForgetStreamOffset{"/", "s", "c"}).outcome, AdminOutcome::done);
    broker.crash();
    EXPECT_EQ(read(tracked()), from_to(0, 10));
}

TEST_F(StreamTest, RetentionBySizeFreesTheStore) {
    amqp::Table limits;
    limits.add_long("x-max-length-bytes", 20'000).add_long("x-stream-max-segment-size-bytes", 5000);
    declare_stream(client(), "s", limits);
    append(15, 1000);
    retire();
    EXPECT_EQ(broker.store().cold_messages(), 15u);
    append(85, 1000);
    broker.advance(Milliseconds{300});
    EXPECT_EQ(broker.store().cold_messages(), 0u);
    broker.crash();
    EXPECT_EQ(read(start_at(3)), from_to(85, 100));
    EXPECT_EQ(broker.queue("s").messages_ready, 15u);
}

TEST_F(StreamTest, NothingOutlivesTheAgeLimit) {
    declare_stream(client(), "s", amqp::Table().add_string("x-max-age", "1h"));
    append(10, 10, Milliseconds{1000});
    broker.advance(Milliseconds{3'593'500});
    EXPECT_EQ(read(start_at("first")), from_to(4, 10));
    broker.advance(Milliseconds{10'000});
    EXPECT_EQ(broker.queue("s").messages_ready, 0u);
    broker.restart();
    append(1);
    EXPECT_EQ(read(start_at("first")), Offsets{10});
}

TEST_F(StreamTest, MemoryDoesNotGrowWithTheStream) {
    declare_stream(client(), "s", amqp::Table().add_long("x-stream-max-segment-size-bytes", 1));
    SimClient& slow = reader({}, 1);
    append(1200, 5000);
    EXPECT_LT(broker.core().topology().resident_bytes(), 5'000'000u);
    EXPECT_EQ(stream().record.stream()->segments().size(), StreamRecord::kSegmentsMax);
    slow.ack(1, 1);
    EXPECT_EQ(offsets(slow), from_to(0, 2));
}

TEST_F(StreamTest, BrowsingStartsAtAnOffsetOrATime) {
    declare_stream(client(), "s");
    append(5, 10, Milliseconds{1000});
    PeekMessages peek{"/", "s", 2, 1, {}};
    EXPECT_EQ(broker.administer(peek).seen->next, 3u);
    peek.from_time_ms = static_cast<std::uint64_t>(broker.clock().now().wall.count()) - 1500;
    const AdminReply reply = broker.administer(peek);
    ASSERT_EQ(reply.count, 1u);
    EXPECT_EQ(reply.seen->messages.front().position, 4u);
}

TEST_F(StreamTest, AReaderStopsAtDamageUntilItIsDiscarded) {
    declare_stream(client(), "s");
    append(5);
    damage_message(broker.store(), 3, StoredDamage::missing);
    SimClient& consumer = reader(start_at("first"));
    EXPECT_EQ(offsets(consumer), from_to(0, 2));
    EXPECT_EQ(broker.administer(DiscardDamaged{stream().uid}).count, 1u);
    EXPECT_EQ(offsets(consumer), from_to(3, 5));
}

TEST_F(StreamTest, AnOverdueAckClosesTheChannel) {
    declare_stream(client(), "s", amqp::Table().add_long("x-consumer-timeout", 1000));
    append(1);
    SimClient& consumer = reader(start_at("first"));
    EXPECT_EQ(offsets(consumer), Offsets{0});
    broker.advance(Milliseconds{1000});
    EXPECT_EQ(consumer.expect<amqp::ChannelClose>().reply_code, 406);
}

TEST_F(StreamTest, ABrokerWithoutAStoreKeepsTheMessagesInMemory) {
    SimOptions options;
    options.durable = false;
    SimBroker in_memory(options);
    SimClient& user = in_memory.connect();
    user.open_channel(1);
    declare_stream(user, "s");
    user.publish(1, "", "s", "one");
    consume_stream(user, "s", tracked());
    user.publish(1, "", "s", "two");
    EXPECT_EQ(offsets(user), from_to(0, 2));
}

}  // namespace
}  // namespace lvt::broker
