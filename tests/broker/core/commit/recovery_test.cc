// Tests the commits that the core builds, and the state that recovery derives from them.
#include "broker/core/commit/recovery.h"

#include "tests/broker/core/support/queue_components.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

using storage::Lsn;

class RecoveryTest : public ::testing::Test {
protected:
    static CoreOptions durable() {
        CoreOptions options;
        options.durable = true;
        return options;
    }
    /// Returns the pending records as the store would receive them.
    std::vector<std::pair<Lsn, Bytes>> take_records() {
        std::vector<std::pair<Lsn, Bytes>> out;
        for (StoreRequest& request : std::exchange(components_.core.output.store, {})) {
            if (auto* const append = std::get_if<AppendRequest>(&request))
                out.emplace_back(append->lsn, std::move(append->record).take().join());
        }
        return out;
    }
    /// Recovers a second broker with the same definitions from these records.
    void start(const std::vector<std::pair<Lsn, Bytes>>& records) {
        for (const MetadataCommand& command : components_.core.topology.durable_commands())
            ASSERT_TRUE(topology_.apply(command).has_value());
        for (const auto& [lsn, record] : records)
            ASSERT_TRUE(recovery_.on_commit(lsn, record).has_value());
    }

    QueueComponents components_{durable()};
    NullLogSink log_;
    Topology topology_;
    CommitBuilder commits_{true};
    Recovery recovery_{topology_, commits_, log_};
};

TEST_F(RecoveryTest, ARecordMatchesItsCommits) {
    Queue& queue = components_.declare("q", {}, true);
    const Consumer& consumer = components_.consume(queue, 3);
    for (const char* const body : {"1", "22", "333", "4444"})
        components_.publish(queue, body, true);
    components_.publish(queue, "transient");
    (void)components_.turn();
    components_.settlement.settle(components_.channel, {{}, {}, consumer.slot, Outcome::ack, 1, 1});
    (void)components_.turn();
    start(take_records());
    const QueueRecord& found = topology_.find_queue(queue.uid)->record;
    EXPECT_TRUE(found.state(queue.uid) == queue.record.state(queue.uid));
    EXPECT_EQ(found.count(), 3u);
    EXPECT_EQ(found.body_bytes(), 8u);
}

TEST_F(RecoveryTest, WhatIsSettledBeforeItsCommitIsNotWritten) {
    Queue& queue = components_.declare("q", {}, true);
    components_.publish(queue, "gone", true);
    components_.publish(queue, "there", true);
    EXPECT_EQ(queue.order.take()->message->body(), "gone");
    const MessagePtr gone =
        MessageBuilder::build(components_.core.pool, {"", "", "\0\0", 4, 0, true}, "gone");
    components_.core.settle(queue, 1, *gone);
    (void)components_.turn();
    std::size_t messages = 0;
    for (const auto& [lsn, record] : take_records()) {
        const auto look = [&](const storage::RecordEntry& entry) -> Result<void> {
            messages += std::holds_alternative<storage::MessageEntry>(entry);
            return {};
        };
        ASSERT_TRUE(storage::for_each_entry(record, look).has_value());
    }
    EXPECT_EQ(messages, 1u);
    EXPECT_FALSE(queue.record.lives(1));
    EXPECT_TRUE(queue.record.lives(2));
}

TEST_F(RecoveryTest, ASnapshotHoldsWhatIsDurable) {
    Queue& queue = components_.declare("q", {}, true);
    components_.publish(queue, "durable", true);
    (void)components_.turn();
    components_.publish(queue, "on its way", true);
    ASSERT_TRUE(
        recovery_
            .on_snapshot(make_snapshot(components_.core.topology, components_.core.commits, false))
            .has_value());
    Queue& found = *topology_.find_queue(queue.uid);
    EXPECT_EQ(found.record.count(), 1u);
    found.restore();
    EXPECT_EQ(found.order.ready(), 1u);
    EXPECT_EQ(found.order.next_seq(), 2u);
}

}  // namespace
}  // namespace lvt::broker
