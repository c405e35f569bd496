// A large commit lists its messages for the store, so that retirement reads it only if one of them
// is still unsettled.
#include "tests/broker/core/support/sim_broker.h"

#include <gtest/gtest.h>

#include <set>

namespace lvt::broker {
namespace {

class CommitMessages : public testing::Test {
protected:
    using Messages = std::set<std::pair<std::uint64_t, storage::Seq>>;

    CommitMessages() : broker(options()), client(broker.connect()) {
        client.open_channel(1);
        for (const ByteView queue : {"a", "b"}) client.declare_queue(1, queue);
        client.call<amqp::ConfirmSelectOk>(1, amqp::ConfirmSelect{});
        broker.on_turn = [this](const TurnOutput& output) {
            for (const StoreRequest& request : output.store) {
                if (const auto* const append = std::get_if<AppendRequest>(&request)) note(*append);
            }
        };
    }
    SimOptions options() {
        SimOptions options;
        options.on_append = [this](storage::Lsn lsn, ByteView record) {
            const auto take = [&](const storage::RecordEntry& entry) -> Result<void> {
                if (const auto* const message = std::get_if<storage::MessageEntry>(&entry)) {
                    for (const storage::Target& target : message->targets)
                        written[lsn].emplace(target.queue.value(), target.seq);
                }
                return {};
            };
            ASSERT_TRUE(storage::for_each_entry(record, take).has_value());
        };
        return options;
    }
    void note(const AppendRequest& append) {
        if (!append.record.only_for) return;
        is_short_lived = append.record.is_short_lived;
        for (const storage::TargetRun& target : *append.record.only_for) {
            for (storage::Seq seq = target.run.first; seq < target.run.end(); ++seq)
                listed[append.lsn].emplace(target.queue.value(), seq);
        }
    }
    /// Publishes to both queues while a commit is being written.
    void publish(int count) {
        broker.set_auto_sync(false);
        for (int i = 0; i < count; ++i) client.publish(1, "", i % 3 ? "a" : "b", Bytes(200, 'x'));
        broker.run();
        broker.set_auto_sync(true);
        broker.run();
    }

    std::map<storage::Lsn, Messages> listed;
    std::map<storage::Lsn, Messages> written;
    bool is_short_lived = false;
    SimBroker broker;
    SimClient& client;
};

TEST_F(CommitMessages, AreThoseOfItsRecord) {
    publish(3000);
    ASSERT_FALSE(listed.empty());
    for (const auto& [lsn, messages] : listed) EXPECT_EQ(messages, written[lsn]);
}

TEST_F(CommitMessages, OfABacklogAreExpectedToBeRead) {
    publish(3000);
    EXPECT_TRUE(is_short_lived);
    publish(20'000);
    EXPECT_FALSE(is_short_lived);
}

}  // namespace
}  // namespace lvt::broker
