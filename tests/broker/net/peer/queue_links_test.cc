// Tests QueueLinks with real sockets. The transports run on a second thread.
#include "broker/net/peer/queue_links.h"

#include "tests/broker/net/peer/peer_node.h"
#include "tests/broker/net/tls/test_certificates.h"

#include <gtest/gtest.h>

#include <thread>

namespace lvt::broker {
namespace {

using cluster::FrameType;
using cluster::LinkFrame;
using cluster::NodeId;

constexpr cluster::GroupId kShard{77};

/// Its term tells it from others.
GroupMessage message_for(cluster::GroupId group, NodeId from, NodeId to, std::uint64_t term) {
    const cluster::Message message{
        group, from, to, cluster::Term{term}, {}, cluster::RequestVoteResult{}};
    return {to, cluster::encode_message(message)};
}

/// Wires a transport and its queue links as the application does.
struct LinkedNode {
    LinkedNode(EventLoop& cluster_loop, EventLoop& loop, std::uint64_t id, LinkTls tls)
        : listener(Listener::bind({"127.0.0.1", 0}, cluster_loop, clock, log).value()),
          self{NodeId(id), "n" + std::to_string(id), "127.0.0.1", listener->port(), 1},
          transport(
              {.cluster_name = "orders", .secret = "s", .tls = std::move(tls)},
              transport_hooks(loop), cluster_loop, clock, random, log),
          links(self, loop, transport, queue_hooks(), clock, log) {
        listener->start([this](int fd) { transport.adopt(fd); });
    }

    PeerTransport::Hooks transport_hooks(EventLoop& loop) {
        PeerTransport::Hooks hooks;
        hooks.on_frame = [this, &loop](std::uint64_t link, LinkFrame frame) {
            if (links.take_frame(link, frame)) return;
            if (frame.payload == "question")
                transport.reply(link, FrameType::formation, Bytes("answer"));
            loop.post([this, frame] { other_frames.push_back(frame.payload); });
        };
        hooks.on_open = [this](std::uint64_t link) { links.take_opened(link); };
        hooks.on_closed = [this](std::uint64_t link) { links.take_closed(link); };
        hooks.on_refused = [this](const std::string& host, std::uint16_t port) {
            links.note_refused(host, port);
        };
        return hooks;
    }
    QueueLinks::Hooks queue_hooks() {
        QueueLinks::Hooks hooks;
        hooks.streams.on_begin = [this](NodeId, std::uint64_t number, auto&) { stream = number; };
        hooks.streams.on_end = [this](NodeId, std::uint64_t, bool gone) { peer_is_gone = gone; };
        hooks.streams.on_name = [](NodeId, auto&) {};
        hooks.streams.on_batch = [this](NodeId, std::uint64_t, const SharedBytes& batch) {
            batches.emplace_back(batch);
        };
        hooks.on_group_message = [this](const cluster::Message& message) {
            terms.push_back(message.term.value());
        };
        hooks.on_link_lost = [] {};
        hooks.send_otherwise = [this](const GroupMessage&) { ++sent_otherwise; };
        return hooks;
    }
    /// Over the transport's own link, one behind the other.
    void send_plainly(const LinkedNode& to, const std::vector<LinkFrame>& frames) {
        for (const LinkFrame& one : frames)
            transport.send("127.0.0.1", to.self.port, one.type, one.payload);
    }

    SystemClock clock;
    SystemRandom random;
    NullLogSink log;
    std::shared_ptr<Listener> listener;
    const cluster::Peer self;
    PeerTransport transport;
    QueueLinks links;
    std::uint64_t stream = 0;
    bool peer_is_gone = false;
    std::vector<Bytes> batches;
    std::vector<std::uint64_t> terms;
    std::vector<Bytes> other_frames;
    int sent_otherwise = 0;
};

/// With TLS, or without.
class QueueLinksTest : public testing::TestWithParam<bool> {
protected:
    LinkTls tls(const std::string& name) {
        if (!GetParam()) return {};
        authority.issue(name);
        TlsConfig config;
        config.identity.certfile = authority.certificate(name);
        config.identity.keyfile = authority.key(name);
        config.between_nodes = true;
        return {LinkTlsMode::required, TlsContext::load(config, clock, log).value()};
    }

    /// Both know each other, and `again` is called until `done`.
    void play(const std::function<bool()>& done, const std::function<void()>& again) {
        for (LinkedNode* const node : {&a, &b}) node->links.set_peers({a.self, b.self});
        std::thread cluster([this] { cluster_loop.run(); });
        run_until(loop, done, again);
        cluster_loop.stop();
        cluster.join();
    }
    LinkFrame group_frame(cluster::GroupId group, std::uint64_t term) const {
        return {FrameType::group, message_for(group, b.self.id, a.self.id, term).bytes.join()};
    }

    SystemClock clock;
    NullLogSink log;
    TestCertificates authority;
    EventLoop cluster_loop;
    EventLoop loop;
    LinkedNode a{cluster_loop, loop, 1, tls("a")};
    LinkedNode b{cluster_loop, loop, 2, tls("b")};
};

TEST_P(QueueLinksTest, StreamsCarryBatchesOfAnySizeBothWays) {
    // More than a socket takes at once.
    const Bytes large(8'000'000, 'x');
    const std::vector<Bytes> batches{"small", large, large, "last"};
    bool sent = false;
    play(
        [&] { return a.batches.size() == batches.size() && b.batches.size() == batches.size(); },
        [&] {
            if (a.stream == 0 || b.stream == 0 || std::exchange(sent, true)) return;
            for (const Bytes& batch : batches) {
                a.links.streams().send(b.self.id, a.stream, batch);
                b.links.streams().send(a.self.id, b.stream, batch);
            }
        });
    EXPECT_TRUE(a.batches == batches);
    EXPECT_TRUE(b.batches == batches);
}

TEST_P(QueueLinksTest, MessagesOfShardsGoAnotherWayUntilTheyHaveTheirLink) {
    std::uint64_t sent = 0;
    play(
        [&] { return a.terms.size() >= 3 && b.terms.size() >= 3; },
        [&] {
            ++sent;
            a.links.send_to_group(message_for(kShard, a.self.id, b.self.id, sent));
            b.links.send_to_group(message_for(kShard, b.self.id, a.self.id, sent));
        });
    for (const auto& [from, to] : {std::pair(&a, &b), std::pair(&b, &a)}) {
        EXPECT_GT(from->sent_otherwise, 0);
        for (std::size_t i = 0; i < to->terms.size(); ++i)
            EXPECT_EQ(to->terms[i], from->sent_otherwise + i + 1);
    }
}

/// As earlier versions have it, and as it is while there is no link for shards.
TEST_P(QueueLinksTest, ALinkThatBeginsWithAShardMayCarryAnythingElse) {
    const LinkFrame of_metadata = group_frame(cluster::kMetadataGroup, 9);
    b.send_plainly(
        a,
        {group_frame(kShard, 1),
         group_frame(kShard, 2),
         {FrameType::formation, "question"},
         group_frame(kShard, 3),
         of_metadata,
         group_frame(kShard, 4)});
    play(
        [&] {
            return a.terms.size() == 4 && a.other_frames.size() == 2 && !b.other_frames.empty();
        },
        [] {});
    EXPECT_EQ(a.terms, (std::vector<std::uint64_t>{1, 2, 3, 4}));
    EXPECT_EQ(a.other_frames, (std::vector<Bytes>{"question", of_metadata.payload}));
    EXPECT_EQ(b.other_frames, std::vector<Bytes>{"answer"});
}

TEST_P(QueueLinksTest, NoticesThatNobodyListensAnyMore) {
    bool closed = false;
    play(
        [&] { return a.peer_is_gone; },
        [&] {
            if (a.stream == 0 || b.stream == 0 || std::exchange(closed, true)) return;
            cluster_loop.post([&] {
                b.listener->close();
                loop.post([&] { b.links.streams().end(a.self.id, b.stream, "it is killed"); });
            });
        });
    EXPECT_TRUE(closed);
}

INSTANTIATE_TEST_SUITE_P(Tls, QueueLinksTest, testing::Bool());

}  // namespace
}  // namespace lvt::broker
