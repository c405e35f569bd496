#include "broker/core/context/peers.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

class PeersTest : public testing::Test, public PeerListener {
protected:
    static constexpr cluster::NodeId kOther{2};

    Result<void> take(RemoteNode&, PeerItem& item) override {
        taken.push_back(std::get<PeerPublished>(item).up_to);
        return {};
    }
    void on_batch_handled(RemoteNode&) override {}
    void on_stream_ended(RemoteNode&) override { ++ended; }
    template <class... Items>
    Result<void> receive(std::uint64_t number, const Items&... items) {
        Bytes batch;
        begin_peer_batch(batch, number);
        (append_peer_item(batch, items), ...);
        return peers.on_batch(kOther, batch);
    }
    void learn_definitions(std::uint64_t index) {
        ASSERT_TRUE(core.topology.apply(NoteApplied{index, kOther, 1, 1, {}}).has_value());
        peers.resume_held_batches();
    }

    NullLogSink log;
    SeededRandom random{1};
    CoreContext core{{}, random, log};
    Peers peers{core, *this};
    RemoteNode& other = peers.begin_stream(kOther, "rabbit@other");
    std::vector<std::uint64_t> taken;
    int ended = 0;
};

TEST_F(PeersTest, ATurnIsOneBatchAndTheFirstOneGreets) {
    tell(other, PeerPublished{1});
    peers.end_turn();
    peers.end_turn();
    ASSERT_EQ(core.output.peers.size(), 1u);
    PeerBatchReader reader(core.output.peers[0].bytes, core.pool);
    EXPECT_EQ(reader.number().value(), 1u);
    PeerItem item = PeerAlarm{};
    EXPECT_TRUE(reader.next(item).value());
    EXPECT_TRUE(std::holds_alternative<PeerHello>(item));
}

TEST_F(PeersTest, APeerMustIdentifyItself) {
    EXPECT_TRUE(receive(1, PeerPublished{1}).has_error());
    peers.begin_stream(kOther, "rabbit@other");
    EXPECT_TRUE(receive(1, PeerHello{cluster::NodeId{3}, 1}).has_error());
    EXPECT_EQ(ended, 2);
    EXPECT_EQ(peers.reachable(kOther), nullptr);
}

TEST_F(PeersTest, ItemsWaitInOrderForTheirDefinitions) {
    ASSERT_TRUE(receive(1, PeerHello{kOther, 1}, PeerPublished{1}, PeerNeeds{5}, PeerPublished{2}));
    ASSERT_TRUE(receive(2, PeerPublished{3}));
    learn_definitions(4);
    EXPECT_EQ(taken.size(), 1u);
    learn_definitions(5);
    EXPECT_EQ(taken, (std::vector<std::uint64_t>{1, 2, 3}));
}

TEST_F(PeersTest, AGapAmongBatchesThatWaitedEndsTheStream) {
    ASSERT_TRUE(receive(1, PeerHello{kOther, 1}, PeerNeeds{5}));
    ASSERT_TRUE(receive(3, PeerPublished{1}));
    learn_definitions(5);
    EXPECT_EQ(receive(4, PeerPublished{2}).error().message, "batch 3 arrived instead of 2");
    EXPECT_EQ(ended, 1);
    EXPECT_TRUE(taken.empty());
}

}  // namespace
}  // namespace lvt::broker
