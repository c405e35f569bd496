#include "broker/net/peer/shard_links.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

using cluster::NodeId;

/// Links are numbered as they are dialled, from 1.
class NotedLinks final : public Links {
public:
    std::uint64_t open(const std::string& host, std::uint16_t /*port*/) override {
        dialled.push_back(host);
        return dialled.size();
    }
    void write(
        std::uint64_t /*link*/, cluster::FrameType /*type*/, ByteView /*payload*/,
        ByteView /*rest*/) override {}
    bool is_backed_up(std::uint64_t /*link*/) const override { return false; }
    void drop(std::uint64_t link, const std::string& /*reason*/) override {
        dropped.push_back(link);
    }

    std::vector<std::string> dialled;
    std::vector<std::uint64_t> dropped;
};

class ShardLinksTest : public testing::Test {
protected:
    static constexpr NodeId kLower{1};
    static constexpr NodeId kSelf{2};
    static constexpr NodeId kHigher{3};

    ShardLinksTest() { shards.look(peers); }

    void connect_higher() {
        EXPECT_EQ(shards.link_to(kHigher), 0U);
        shards.look(peers);
        EXPECT_TRUE(shards.on_open(links.dialled.size()));
    }

    std::vector<cluster::Peer> peers{
        {kLower, "l", "lower", 1, 1}, {kSelf, "s", "self", 1, 1}, {kHigher, "h", "higher", 1, 1}};
    NotedLinks links;
    ShardLinks shards{kSelf, links};
};

TEST_F(ShardLinksTest, DialsAHigherNodeOnceWhenThereIsSomethingToSay) {
    shards.look(peers);
    EXPECT_TRUE(links.dialled.empty());
    for (int i = 0; i < 2; ++i) {
        EXPECT_EQ(shards.link_to(kHigher), 0U);
        shards.look(peers);
    }
    EXPECT_EQ(links.dialled, std::vector<std::string>{"higher"});
    EXPECT_FALSE(shards.on_open(2));
    EXPECT_TRUE(shards.on_open(1));
    EXPECT_EQ(shards.link_to(kHigher), 1U);
}

TEST_F(ShardLinksTest, AnswersALowerNodeWhereItHasSpokenLast) {
    EXPECT_EQ(shards.link_to(kLower), 0U);
    shards.look(peers);
    EXPECT_TRUE(links.dialled.empty());
    shards.on_message(7, kLower);
    shards.on_message(8, kLower);
    shards.on_closed(7);
    EXPECT_EQ(shards.link_to(kLower), 8U);
    shards.on_closed(8);
    EXPECT_EQ(shards.link_to(kLower), 0U);
}

TEST_F(ShardLinksTest, KeepsItsOwnLinkWhereAHigherNodeSpeaksOnAnother) {
    connect_higher();
    shards.on_message(7, kHigher);
    EXPECT_EQ(shards.link_to(kHigher), 1U);
}

TEST_F(ShardLinksTest, DialsAgainWhenTheLinkIsGone) {
    connect_higher();
    shards.on_closed(1);
    connect_higher();
    EXPECT_EQ(shards.link_to(kHigher), 2U);
}

TEST_F(ShardLinksTest, GivesUpLinksToProcessesThatAreNoMore) {
    connect_higher();
    shards.on_message(7, kLower);
    peers.front().starts = 2;
    peers.back() = {kHigher, "h", "elsewhere", 1, 2};
    shards.look(peers);
    EXPECT_EQ(links.dropped, std::vector<std::uint64_t>{1});
    EXPECT_EQ(shards.link_to(kLower), 0U);
    connect_higher();
    EXPECT_EQ(links.dialled.back(), "elsewhere");
}

TEST_F(ShardLinksTest, KnowsNoLinkToWhoIsNoMember) {
    shards.on_message(7, NodeId{9});
    EXPECT_EQ(shards.link_to(NodeId{9}), 0U);
    shards.look(peers);
    EXPECT_TRUE(links.dialled.empty());
}

}  // namespace
}  // namespace lvt::broker
