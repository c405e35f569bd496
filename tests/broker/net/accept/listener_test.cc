#include "broker/net/accept/listener.h"

#include "broker/net/io/socket_address.h"
#include "tests/broker/net/client_socket.h"

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include <condition_variable>
#include <future>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

namespace lvt::broker {
namespace {

class LineCounts final : public LogSink {
public:
    void write(LogLevel, std::string_view line) override {
        const std::lock_guard lock(mutex_);
        text_ += line;
    }
    bool enabled(LogLevel) const override { return true; }
    int count(const std::string& what) {
        const std::lock_guard lock(mutex_);
        int found = 0;
        for (auto at = text_.find(what); at != std::string::npos; at = text_.find(what, at + 1))
            ++found;
        return found;
    }

private:
    std::mutex mutex_;
    std::string text_;
};

/// A loop on a thread, and what its listeners accepted.
class ListenerTest : public testing::Test {
protected:
    ~ListenerTest() override {
        loop_.stop();
        if (thread_.joinable()) thread_.join();
        for (const int fd : accepted_) ::close(fd);
    }

    std::shared_ptr<Listener> listen(const std::string& host) {
        return listen(ListenerOptions{.host = host});
    }
    std::shared_ptr<Listener> listen(const ListenerOptions& options) {
        auto listener = Listener::bind(options, loop_, clock_, log_);
        EXPECT_TRUE(listener.has_value());
        loop_.post(
            [this, listener = *listener] { listener->start([this](int fd) { on_accepted(fd); }); });
        if (!thread_.joinable()) thread_ = std::thread([this] { loop_.run(); });
        return listeners_.emplace_back(*listener);
    }

    void on_accepted(int fd) {
        const std::lock_guard lock(mutex_);
        accepted_.push_back(fd);
        changed_.notify_all();
    }

    bool wait_for_accepted(std::size_t count) {
        std::unique_lock lock(mutex_);
        return changed_.wait_for(
            lock, std::chrono::seconds(20), [&] { return accepted_.size() >= count; });
    }

    SystemClock clock_;
    LineCounts log_;
    EventLoop loop_;
    /// The loop uses the listeners until it has stopped, which is after the test's body.
    std::vector<std::shared_ptr<Listener>> listeners_;
    std::thread thread_;
    std::mutex mutex_;
    std::condition_variable changed_;
    std::vector<int> accepted_;
};

TEST_F(ListenerTest, NamesThePortThatTheSystemChose) {
    const auto listener = listen("127.0.0.1");
    EXPECT_NE(listener->port(), 0);
    EXPECT_EQ(listener->name(), "127.0.0.1:" + std::to_string(listener->port()));
}

TEST_F(ListenerTest, AcceptsManyConnections) {
    const auto listener = listen("127.0.0.1");
    std::vector<ClientSocket> clients;
    for (int i = 0; i < 200; ++i) clients.emplace_back(listener->port());
    EXPECT_TRUE(wait_for_accepted(200));
}

TEST_F(ListenerTest, AnyAddressTakesIpv4Clients) {
    const auto listener = listen("::");
    const ClientSocket client(listener->port());
    ASSERT_TRUE(wait_for_accepted(1));
    const SocketEnd remote = remote_end(accepted_.front());
    EXPECT_EQ(remote.address, "127.0.0.1");
    EXPECT_TRUE(remote.loopback);
}

TEST_F(ListenerTest, AcceptedSocketsHaveTheirOptions) {
    const auto listener =
        listen(ListenerOptions{.host = "127.0.0.1", .sockets = SocketOptions{.nodelay = true}});
    const ClientSocket client(listener->port());
    ASSERT_TRUE(wait_for_accepted(1));
    using Option = std::pair<int, int>;
    for (const auto& [level, name] :
         {Option{IPPROTO_TCP, TCP_NODELAY}, Option{SOL_SOCKET, SO_KEEPALIVE}}) {
        int value = 0;
        socklen_t size = sizeof value;
        ASSERT_EQ(::getsockopt(accepted_.front(), level, name, &value, &size), 0);
        EXPECT_NE(value, 0);
    }
}

TEST_F(ListenerTest, ClosedListenerRefuses) {
    const auto listener = listen("127.0.0.1");
    std::promise<void> closed;
    loop_.post([&] {
        listener->close();
        closed.set_value();
    });
    closed.get_future().wait();
    EXPECT_THROW(ClientSocket{listener->port()}, std::runtime_error);
}

TEST_F(ListenerTest, TakenPortIsNamed) {
    const auto first = listen("127.0.0.1");
    const auto second = Listener::bind({"127.0.0.1", first->port()}, loop_, clock_, log_);
    ASSERT_TRUE(second.has_error());
    const std::string& said = second.error().message;
    EXPECT_TRUE(
        said.starts_with("cannot listen on " + first->name() + ": Address already in use by "))
        << said;
    EXPECT_NE(said.find("(process " + std::to_string(::getpid()) + ") of user "), std::string::npos)
        << said;
}

TEST_F(ListenerTest, GoesOnWhenDescriptorsAreFreeAgain) {
    const auto listener = listen("127.0.0.1");
    rlimit limit{};
    ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &limit), 0);
    const ClientSocket probe(listener->port());
    ASSERT_TRUE(wait_for_accepted(1));
    // Room for the client's end and for nothing else.
    std::vector<int> fillers;
    rlimit small = limit;
    small.rlim_cur = 64;
    ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &small), 0);
    for (int fd = ::dup(0); fd >= 0; fd = ::dup(0)) fillers.push_back(fd);
    ASSERT_FALSE(fillers.empty());
    ::close(fillers.back());
    fillers.pop_back();
    ClientSocket waiting(listener->port());
    for (const int fd : fillers) ::close(fd);
    EXPECT_TRUE(wait_for_accepted(2));
    ::setrlimit(RLIMIT_NOFILE, &limit);
}

TEST_F(ListenerTest, RefusesWhatWouldTakeOthersDescriptors) {
    // The loop opens its own with the first listener. Descriptors have the lowest free number.
    const auto first = listen("127.0.0.1");
    const int next = ::dup(0);
    ::close(next);
    constexpr int kClients = 4;
    // The listener's socket, two ends each, and the first one too many.
    const int end = next + 1 + 2 * kClients + 1;
    const auto listener = listen(ListenerOptions{.host = "127.0.0.1", .descriptors_end = end});
    std::vector<ClientSocket> clients;
    for (int i = 0; i < kClients; ++i) {
        clients.emplace_back(listener->port());
        ASSERT_TRUE(wait_for_accepted(clients.size()));
    }
    for (int i = 0; i < 3; ++i) EXPECT_EQ(ClientSocket(listener->port()).receive(), "");
    EXPECT_EQ(accepted_.size(), std::size_t{kClients});
    EXPECT_EQ(log_.count("connections are refused"), 1);
}

TEST(SocketAddress, PutsIpv6InBrackets) {
    EXPECT_EQ(host_and_port("::1", 5672), "[::1]:5672");
    EXPECT_EQ(host_and_port("10.0.0.1", 5672), "10.0.0.1:5672");
}

}  // namespace
}  // namespace lvt::broker
