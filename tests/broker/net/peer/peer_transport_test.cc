#include "tests/broker/net/client_socket.h"
#include "tests/broker/net/peer/peer_node.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

using cluster::FrameType;
using cluster::LinkFrame;

TEST(PeerTransport, AMessageArrivesAndItsAnswerComesBack) {
    EventLoop loop;
    PeerNode a(loop, "orders", "s");
    PeerNode b(loop, "orders", "s");
    std::vector<LinkFrame> seen;
    b.on_frame = [&](std::uint64_t link, LinkFrame frame) {
        seen.push_back(std::move(frame));
        b.transport.reply(link, FrameType::group, Bytes(3'000'000, 'y'));
    };
    a.on_frame = [&](std::uint64_t, LinkFrame frame) {
        seen.push_back(std::move(frame));
        loop.stop();
    };
    loop.post(
        [&] { a.transport.send("127.0.0.1", b.listener->port(), FrameType::formation, hello()); });
    loop.run();
    ASSERT_EQ(seen.size(), 2u);
    EXPECT_EQ(seen[0], (LinkFrame{FrameType::formation, "hello"}));
    EXPECT_EQ(seen[1].payload.size(), 3'000'000u);
}

/// More than a socket takes at once, and what follows comes behind it.
TEST(PeerTransport, PayloadsInTwoPartsArriveWholeAndInOrder) {
    EventLoop loop;
    PeerNode a(loop, "orders", "s");
    PeerNode b(loop, "orders", "s");
    std::vector<LinkFrame> expected;
    std::vector<LinkFrame> seen;
    for (const std::size_t size : {9'000'000u, 20u, 300'000u, 0u, 5000u}) {
        Bytes rest(size, '\0');
        for (std::size_t i = 0; i < size; ++i) rest[i] = static_cast<char>(i * i >> 7);
        expected.push_back({FrameType::stream, "head" + rest});
    }
    b.on_frame = [&](std::uint64_t link, const LinkFrame&) {
        for (const LinkFrame& frame : expected)
            b.transport.write(link, frame.type, "head", ByteView(frame.payload).substr(4));
    };
    a.on_frame = [&](std::uint64_t, LinkFrame frame) {
        seen.push_back(std::move(frame));
        if (seen.size() == expected.size()) loop.stop();
    };
    loop.post(
        [&] { a.transport.send("127.0.0.1", b.listener->port(), FrameType::formation, hello()); });
    loop.run();
    EXPECT_TRUE(seen == expected);
}

TEST(PeerTransport, WhoKnowsAnotherSecretOrClusterIsRefusedAndBothLogsSayWhy) {
    for (const bool secret : {true, false}) {
        EventLoop loop;
        PeerNode a(loop, secret ? "orders" : "billing", secret ? "x" : "s");
        PeerNode b(loop, "orders", "s");
        const std::string_view part = secret ? "cluster.secret" : "cluster 'billing'";
        const std::string_view other = secret ? "cluster.secret" : "cluster 'orders'";
        run_until(
            loop,
            [&] { return a.log.has(other) && b.log.has(part); },
            [&] {
                a.transport.send("127.0.0.1", b.listener->port(), FrameType::formation, hello());
            });
        EXPECT_TRUE(b.log.has("refused a connection from 127.0.0.1"));
    }
}

TEST(PeerTransport, APeerThatWasNotThereIsFoundLater) {
    EventLoop loop;
    PeerNode a(loop, "orders", "s");
    PeerNode b(loop, "orders", "s");
    b.listener->close();
    bool reopened = false;
    bool seen = false;
    b.on_frame = [&](std::uint64_t, const LinkFrame&) { seen = true; };
    run_until(
        loop,
        [&] { return seen; },
        [&] {
            a.transport.send("127.0.0.1", b.listener->port(), FrameType::formation, hello());
            if (reopened || !a.log.has("cannot be reached")) return;
            reopened = true;
            ASSERT_TRUE(b.listener->reopen().has_value());
            b.listener->start([&](int fd) { b.transport.adopt(fd); });
        });
    EXPECT_TRUE(reopened);
}

TEST(PeerTransport, WhoRefusesAtOneOfItsAddressesIsNotGone) {
    EventLoop loop;
    PeerNode a(loop, "orders", "s");
    PeerNode b(loop, "orders", "s");
    a.addresses = {"127.0.0.2", "127.0.0.1"};
    bool seen = false;
    b.on_frame = [&](std::uint64_t, const LinkFrame&) {
        seen = true;
        EXPECT_TRUE(a.refused.empty());
    };
    const auto again = [&] {
        a.transport.send("b.test", b.listener->port(), FrameType::formation, hello());
        if (!seen) return;
        b.listener->close();
        b.transport.close();
    };
    run_until(
        loop, [&] { return !a.refused.empty(); }, [&] { again(); });
    EXPECT_TRUE(seen);
    EXPECT_EQ(a.refused.front(), "b.test");
}

TEST(PeerTransport, ALinkForOneUseTriesEveryAddress) {
    EventLoop loop;
    PeerNode a(loop, "orders", "s");
    PeerNode b(loop, "orders", "s");
    a.addresses = {"127.0.0.2", "127.0.0.1"};
    const std::uint64_t link = a.transport.open("b.test", b.listener->port());
    loop.run_until([&] { return a.opened == link || !a.refused.empty(); });
    EXPECT_EQ(a.opened, link);
}

TEST(PeerTransport, AMemberFindsAPlaceHoweverManyStrangersAreThere) {
    EventLoop loop;
    PeerNode a(loop, "orders", "s");
    PeerNode b(loop, "orders", "s");
    std::vector<ClientSocket> silent;
    for (std::size_t i = 0; i < 2 * PeerTransport::kStrangersMax; ++i)
        silent.emplace_back(b.listener->port());
    bool seen = false;
    b.on_frame = [&](std::uint64_t, const LinkFrame&) { seen = true; };
    run_until(
        loop,
        [&] { return seen; },
        [&] { a.transport.send("127.0.0.1", b.listener->port(), FrameType::formation, hello()); });
    EXPECT_TRUE(b.log.has("more than 256 connections have not proved to be peers"));
}

TEST(PeerTransport, AStrangersNameBeginsNoLineOfTheLogAndFillsItNot) {
    EventLoop loop;
    PeerNode b(loop, "orders", "s");
    const auto said = [&](std::string_view part) {
        return std::ranges::count_if(
            b.log.lines, [&](const auto& one) { return one.find(part) != std::string::npos; });
    };
    const auto greet = [&](const std::string& name) {
        ClientSocket stranger(b.listener->port());
        std::string greeting = "LVRT\x03";
        greeting += '\0';
        greeting += static_cast<char>(name.size());
        stranger.send(greeting + name + std::string(16, 'n'));
        return stranger;
    };
    std::vector<ClientSocket> strangers;
    strangers.push_back(greet("x\n2026-01-01 [error] all is lost"));
    run_until(
        loop,
        [&] { return said("does not speak") == 1; },
        [&] {
            if (strangers.size() > 1 || said("x\\n2026-01-01 [error] all is lost") == 0) return;
            for (int i = 0; i < 50; ++i) strangers.push_back(greet("name" + std::to_string(i)));
            strangers.push_back(ClientSocket(b.listener->port()));
            strangers.back().send("GET / HTTP/1.1");
        });
    EXPECT_EQ(said("refused a connection"), 2);
}

TEST(PeerTransport, ANameWithoutAnAddressIsOneLine) {
    EventLoop loop;
    PeerNode a(loop, "orders", "s");
    run_until(
        loop,
        [&] { return a.log.has("nowhere.invalid:1 cannot be reached: its name has no"); },
        [&] { a.transport.send("nowhere.invalid", 1, FrameType::formation, hello()); });
}

}  // namespace
}  // namespace lvt::broker
