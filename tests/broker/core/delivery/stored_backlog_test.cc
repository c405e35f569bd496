// Every kind of queue reads its persistent messages back from the store, in portions.
#include "broker/core/topology/topology.h"
#include "protocol/amqp/properties.h"
#include "tests/broker/core/support/sim_broker.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>

namespace lvt::broker {
namespace {

/// The parameter is the size of the journal. With 0, no message ever leaves it.
class PagedBacklog : public testing::TestWithParam<std::uint64_t> {
protected:
    static constexpr int kCount = 2000;
    static constexpr std::uint64_t kBodyBytes = 8000;
    /// Each of five priorities may keep a head and nearly a page, and one read is on its way. The
    /// whole backlog has three times this size.
    static constexpr std::uint64_t kPeakBytesMax = (5UL * (256 + 512) + 1024) * 1024;

    static SimOptions options() {
        SimOptions options;
        options.journal_bytes_max = GetParam();
        options.core.resident_bytes_max = 512UL * 1024;
        options.core.unacked_bytes_max = 1024UL * 1024;
        return options;
    }

    PagedBacklog() {
        broker_.on_turn = [this](const TurnOutput& output) {
            peak_bytes_ = std::max(peak_bytes_, broker_.core().status().resident_bytes);
            for (const StoreRequest& request : output.store) {
                if (const auto* const write = std::get_if<WritePageRequest>(&request))
                    scratch_bytes_ += write->bytes.size();
            }
        };
        broker_.store().alter_reads = [this](const storage::ColdBatch& batch) {
            read_messages_ += batch.messages.size();
        };
        connect();
    }

    void connect() {
        client_ = &broker_.connect();
        client_->open_channel(1);
    }
    void restart() {
        broker_.restart();
        connect();
    }
    void declare(ByteView name, const amqp::Table& arguments = {}) {
        amqp::QueueDeclare declare;
        declare.queue = name;
        declare.durable = true;
        declare.arguments = arguments;
        client_->call<amqp::QueueDeclareOk>(1, declare);
    }
    void bind(ByteView queue, ByteView exchange) {
        amqp::QueueBind bind;
        bind.queue = queue;
        bind.exchange = exchange;
        client_->call<amqp::QueueBindOk>(1, bind);
    }
    void declare_delayed_exchange() {
        amqp::ExchangeDeclare declare;
        declare.exchange = "later";
        declare.type = "x-delayed-message";
        declare.durable = true;
        declare.arguments.add_string("x-delayed-type", "fanout");
        client_->call<amqp::ExchangeDeclareOk>(1, declare);
        bind("q", "later");
    }

    /// Calls adjust(amqp::PropertiesBuilder&, number) for each message.
    template <class Adjust>
    void fill(ByteView exchange, int from, int to, Adjust adjust) {
        for (int i = from; i < to; ++i) {
            amqp::PropertiesBuilder properties;
            properties.set_delivery_mode(amqp::kPersistent);
            adjust(properties, i);
            const Bytes body = std::to_string(i) + Bytes(kBodyBytes, ' ');
            client_->publish_with(1, exchange, "q", properties.build(), body);
            if (i % 20 == 19) broker_.advance(Milliseconds{30});
        }
        broker_.advance(Milliseconds{300});
    }
    void fill_priorities(int from, int to) {
        fill("", from, to, [](amqp::PropertiesBuilder& properties, int i) {
            properties.set_priority(static_cast<std::uint8_t>(i % 5));
        });
    }

    /// Takes `count` messages, and lets time pass between them.
    std::vector<int> take(ByteView queue, int count) {
        std::vector<int> numbers;
        for (int i = 0; i < count; ++i) {
            const std::optional<Received> got = client_->get(1, queue);
            if (!got) break;
            numbers.push_back(std::stoi(got->body));
            if (i % 20 == 19) broker_.advance(Milliseconds{30});
        }
        return numbers;
    }
    template <class Key>
    static std::vector<int> sorted_by(int count, Key key) {
        std::vector<int> numbers(static_cast<std::size_t>(count));
        std::ranges::iota(numbers, 0);
        std::ranges::stable_sort(numbers, {}, key);
        return numbers;
    }
    static std::vector<int> in_order(int count) { return sorted_by(count, std::identity()); }
    static std::vector<int> by_priority(int count) {
        return sorted_by(count, [](int i) { return -(i % 5); });
    }
    void expect_flat() const {
        EXPECT_EQ(scratch_bytes_, 0U);
        EXPECT_LT(peak_bytes_, kPeakBytesMax);
    }

    SimBroker broker_{options()};
    SimClient* client_ = nullptr;
    std::uint64_t peak_bytes_ = 0;
    std::uint64_t scratch_bytes_ = 0;
    std::uint64_t read_messages_ = 0;
};

TEST_P(PagedBacklog, QueuesThatAreDrainedTogetherReadEachMessageAboutOnce) {
    constexpr int kQueues = 8;
    constexpr int kEach = 400;
    for (int queue = 0; queue < kQueues; ++queue) {
        declare(std::to_string(queue));
        bind(std::to_string(queue), "amq.fanout");
    }
    fill("amq.fanout", 0, kEach, [](amqp::PropertiesBuilder&, int) {});
    for (int number = 0; number < kEach; ++number) {
        for (int queue = 0; queue < kQueues; ++queue)
            ASSERT_EQ(take(std::to_string(queue), 1), std::vector{number});
        broker_.advance(Milliseconds{30});
    }
    EXPECT_LT(read_messages_, kQueues * kEach * 5U / 4);
}

TEST_P(PagedBacklog, OnlyTransientMessagesGoToTheScratchFile) {
    declare("q");
    fill("", 0, kCount, [](amqp::PropertiesBuilder& properties, int i) {
        if (i % 10 == 0) properties.set_delivery_mode(1);
    });
    EXPECT_EQ(take("q", kCount + 1), in_order(kCount));
    EXPECT_GT(scratch_bytes_, 0U);
    EXPECT_LT(scratch_bytes_, kCount * kBodyBytes / 9);
    EXPECT_LT(peak_bytes_, kPeakBytesMax);
}

TEST_P(PagedBacklog, AFanoutNeedsNoPages) {
    for (const ByteView name : {"a", "b", "c"}) {
        declare(name);
        bind(name, "amq.fanout");
    }
    fill("amq.fanout", 0, kCount, [](amqp::PropertiesBuilder&, int) {});
    for (const ByteView name : {"a", "b", "c"}) EXPECT_EQ(take(name, kCount + 1), in_order(kCount));
    expect_flat();
}

TEST_P(PagedBacklog, ATransientBodyOfManyQueuesIsWrittenOnce) {
    const std::vector<Bytes> names{"a", "b", "c", "d", "e"};
    for (const Bytes& name : names) {
        declare(name);
        bind(name, "amq.fanout");
        // The queues' pages begin at different messages.
        for (int i = 0; i < 7; ++i) client_->publish(1, "amq.fanout", "", "-1" + Bytes(9000, ' '));
    }
    fill("amq.fanout", 0, kCount, [](amqp::PropertiesBuilder& properties, int) {
        properties.set_delivery_mode(1);
    });
    EXPECT_LT(scratch_bytes_, kCount * kBodyBytes * 11 / 10);
    client_->call<amqp::QueuePurgeOk>(1, amqp::QueuePurge{0, names[0], false});
    for (const Bytes& name : std::span(names).subspan(1)) {
        std::vector<int> got = take(name, 2 * kCount);
        std::erase(got, -1);
        EXPECT_EQ(got, in_order(kCount));
    }
    EXPECT_EQ(broker_.store().pages(), 0U);
}

TEST_P(PagedBacklog, PrioritiesHoldBeforeAndAfterARestart) {
    declare("q", amqp::Table().add_long("x-max-priority", 9));
    fill_priorities(0, kCount / 2);
    restart();
    fill_priorities(kCount / 2, kCount);
    EXPECT_EQ(take("q", kCount + 1), by_priority(kCount));
    expect_flat();
}

TEST_P(PagedBacklog, AStartReadsOnlyTheFrontOfEachPriority) {
    declare("q", amqp::Table().add_long("x-max-priority", 9));
    fill_priorities(0, kCount);
    restart();
    EXPECT_EQ(take("q", 1), std::vector{4});
    EXPECT_GT(broker_.queue("q").messages_paged_out, kCount * 3U / 4);
    EXPECT_LT(read_messages_, kCount / 4U);
}

TEST_P(PagedBacklog, PrioritiesHoldIfTheStoreDoesNotKnowThem) {
    declare("q", amqp::Table().add_long("x-max-priority", 200));
    // The store keeps all these priorities together.
    fill("", 0, kCount, [](amqp::PropertiesBuilder& properties, int i) {
        properties.set_priority(static_cast<std::uint8_t>(100 + i % 5));
    });
    restart();
    EXPECT_EQ(take("q", kCount + 1), by_priority(kCount));
    EXPECT_LT(read_messages_, 8U * kCount);
    expect_flat();
}

TEST_P(PagedBacklog, AMessageOfLowPriorityExpiresBehindABacklog) {
    declare("q", amqp::Table().add_long("x-max-priority", 2));
    fill("", 0, kCount, [](amqp::PropertiesBuilder& properties, int i) {
        i == kCount - 1 ? properties.set_text(amqp::property::kExpiration, "60000")
                        : properties.set_priority(2);
    });
    restart();
    broker_.advance(Milliseconds{61'000});
    EXPECT_EQ(broker_.queue("q").messages_ready, kCount - 1U);
}

TEST_P(PagedBacklog, APurgeOfPrioritiesSparesWhatAClientHolds) {
    declare("q", amqp::Table().add_long("x-max-priority", 9));
    fill_priorities(0, kCount / 2);
    restart();
    fill_priorities(kCount / 2, kCount);
    ASSERT_TRUE(client_->get(1, "q", false));
    const auto purged = client_->call<amqp::QueuePurgeOk>(1, amqp::QueuePurge{0, "q", false});
    EXPECT_EQ(purged.message_count, kCount - 1U);
    restart();
    EXPECT_EQ(take("q", 2), std::vector{4});
}

TEST_P(PagedBacklog, AMissingMessageStopsAQueueWithPriorities) {
    declare("q", amqp::Table().add_long("x-max-priority", 9));
    fill_priorities(0, kCount);
    broker_.store().alter_reads = [](storage::ColdBatch& batch) {
        std::erase_if(batch.messages, [](const auto& one) { return one.seq == 1; });
    };
    restart();
    client_->consume(1, "q", true);
    EXPECT_EQ(client_->take_bodies().size(), kCount * 4U / 5) << "only the higher priorities";
    EXPECT_TRUE(broker_.core().topology().find_vhost("/")->find_queue("q")->here->is_damaged());
}

TEST_P(PagedBacklog, DelayedMessagesComeInTheOrderOfTheirTimes) {
    const auto second_of = [](int i) { return i * 7 % 10; };
    declare("q");
    declare_delayed_exchange();
    const Milliseconds begin = broker_.clock().now().wall + Milliseconds{60'000};
    const auto delay = [&](amqp::PropertiesBuilder& properties, int i) {
        const Milliseconds wait = begin - broker_.clock().now().wall;
        properties.set_headers(
            amqp::Table().add_long("x-delay", wait.count() + 1000L * second_of(i)));
    };
    fill("later", 0, kCount / 2, delay);
    restart();
    fill("later", kCount / 2, kCount, delay);
    EXPECT_EQ(broker_.queue("q").messages_ready, 0U);
    for (int i = 0; i < 3000; ++i) broker_.advance(Milliseconds{25});
    const std::vector<int> got = take("q", kCount + 1);
    EXPECT_TRUE(std::ranges::is_sorted(got, {}, second_of));
    EXPECT_TRUE(std::ranges::is_permutation(got, in_order(kCount)));
    EXPECT_EQ(scratch_bytes_, 0U);
}

INSTANTIATE_TEST_SUITE_P(Journal, PagedBacklog, testing::Values(0, 2 << 20));

}  // namespace
}  // namespace lvt::broker
