#include "broker/net/io/dial.h"

#include "broker/net/io/socket_address.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

class DialTest : public testing::Test {
protected:
    /// All addresses of a test have the same port.
    void listen_at(const std::string& address, int backlog = 8) {
        const SocketAddress own = SocketAddress::of(address, port_).value();
        const int fd = sockets_.emplace_back(::socket(AF_INET, SOCK_STREAM, 0)).get();
        ASSERT_EQ(::bind(fd, own.get(), own.size), 0);
        ASSERT_EQ(::listen(fd, backlog), 0);
        port_ = local_end(fd).port;
    }

    /// Linux ignores a connection while the listener's backlog is full.
    void be_silent_at(const std::string& address) {
        listen_at(address, 0);
        sockets_.push_back(connect_blocking(address, port_).value());
    }

    Dial::Outcome dial(const std::vector<std::string>& addresses, Milliseconds timeout = kNever) {
        dial_ = Dial::start(
            loop_,
            [&](const std::string&, const NameResolver::Resolved& done) { done(addresses); },
            {"name", port_, timeout},
            [this](Dial::Outcome outcome) { outcome_ = std::move(outcome); });
        return next();
    }

    Dial::Outcome next() {
        loop_.run_until([this] { return outcome_.has_value(); });
        return std::exchange(outcome_, {}).value();
    }

    static std::string peer_of(const Dial::Outcome& outcome) {
        return remote_end(outcome.socket.get()).address;
    }

    static constexpr Milliseconds kNever{3'600'000};
    EventLoop loop_;
    std::uint16_t port_ = 0;
    std::vector<OwnedFd> sockets_;
    std::optional<Dial::Outcome> outcome_;
    std::shared_ptr<Dial> dial_;
};

TEST_F(DialTest, PassesAddressesThatRefuseOrAreSilent) {
    be_silent_at("127.77.0.2");
    listen_at("127.77.0.3");
    EXPECT_EQ(peer_of(dial({"127.77.0.1", "127.77.0.2", "127.77.0.3"})), "127.77.0.3");
}

TEST_F(DialTest, ResumesWithTheOtherAddress) {
    listen_at("127.77.0.1");
    listen_at("127.77.0.2");
    const std::string first = peer_of(dial({"127.77.0.1", "127.77.0.2"}));
    ASSERT_TRUE(dial_->resume());
    const std::string second = peer_of(next());
    EXPECT_NE(second, first);
    EXPECT_FALSE(dial_->resume());
    dial_->repeat();
    EXPECT_EQ(peer_of(next()), second);
}

TEST_F(DialTest, IsRefusedOnlyIfNoAddressMayListen) {
    be_silent_at("127.77.0.1");
    const Dial::Outcome silent = dial({"127.77.0.1", "127.77.0.2"}, Milliseconds(20));
    EXPECT_EQ(silent.failure, "it does not answer in time");
    EXPECT_FALSE(silent.is_refused);
    EXPECT_TRUE(dial({"127.77.0.2", "127.77.0.3"}).is_refused);
    EXPECT_EQ(dial({}).failure, "its name has no address");
}

}  // namespace
}  // namespace lvt::broker
