#include "broker/net/io/event_loop.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <csignal>
#include <functional>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace lvt::broker {
namespace {

class CountingEvents final : public SocketEvents {
public:
    explicit CountingEvents(EventLoop& loop) : loop_(loop) {}
    void on_readable() override {
        ++readable;
        loop_.stop();
    }
    void on_writable() override {
        ++writable;
        loop_.stop();
    }
    int readable = 0;
    int writable = 0;

private:
    EventLoop& loop_;
};

TEST(EventLoop, RunsWhatIsPostedInOrder) {
    EventLoop loop;
    std::vector<int> seen;
    for (int i = 0; i < 3; ++i) loop.post([&seen, i] { seen.push_back(i); });
    loop.post([&loop] { loop.stop(); });
    loop.run();
    EXPECT_EQ(seen, (std::vector<int>{0, 1, 2}));
}

TEST(EventLoop, TakesPostsFromOtherThreads) {
    EventLoop loop;
    int seen = 0;
    std::thread poster([&] {
        for (int i = 0; i < 1000; ++i) loop.post([&seen] { ++seen; });
        loop.post([&loop] { loop.stop(); });
    });
    loop.run();
    poster.join();
    EXPECT_EQ(seen, 1000);
}

TEST(EventLoop, KeepsItsOwnPostAheadOfALaterOneFromAnotherThread) {
    EventLoop loop;
    std::vector<int> seen;
    loop.post([&] {
        loop.post([&seen] { seen.push_back(1); });
        std::thread([&] { loop.post([&seen] { seen.push_back(2); }); }).join();
    });
    loop.run_until([&seen] { return seen.size() == 2; });
    EXPECT_EQ(seen, (std::vector<int>{1, 2}));
}

TEST(EventLoop, RunsAgainAfterRunUntil) {
    EventLoop loop;
    int seen = 0;
    for (int i = 0; i < 2; ++i) loop.post([&seen] { ++seen; });
    loop.run_until([&seen] { return seen == 1; });
    EXPECT_EQ(seen, 1);
    loop.run_until([&seen] { return seen == 2; });
    EXPECT_EQ(seen, 2);
}

TEST(EventLoop, ReportsAnExceptionAsFatal) {
    EventLoop loop;
    loop.post([] { throw std::runtime_error("broken"); });
    std::string reported;
    run_guarded(loop, [&reported](const Error& error) { reported = error.message; });
    EXPECT_EQ(reported, "internal error: broken");
}

/// Owns a socket, never reads it, and waits again each time it is readable.
struct Rewaiting final : SocketEvents, std::enable_shared_from_this<Rewaiting> {
    Rewaiting(EventLoop& loop, int fd) : socket(loop, fd) {}
    void on_readable() override {
        ++calls;
        socket.wait_readable(shared_from_this());
    }
    void on_writable() override {}

    WatchedSocket socket;
    int calls = 0;
};

/// Returns a waiting socket that stays readable, because its other end is closed.
std::shared_ptr<Rewaiting> always_readable(EventLoop& loop) {
    int ends[2];
    EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
    ::close(ends[1]);
    auto owner = std::make_shared<Rewaiting>(loop, ends[0]);
    owner->socket.wait_readable(owner);
    return owner;
}

TEST(EventLoop, ServesBusySocketsAndPostsInTurn) {
    EventLoop loop;
    const std::shared_ptr<Rewaiting> first = always_readable(loop);
    const std::shared_ptr<Rewaiting> second = always_readable(loop);
    int posts = 0;
    std::function<void()> again = [&] {
        ++posts;
        loop.post(again);
    };
    loop.post(again);
    loop.run_until([&] { return first->calls == 100; });
    EXPECT_NEAR(second->calls, 100, 2);
    EXPECT_NEAR(posts, 100, 2);
}

TEST(EventLoop, ReleasesTheOwnersOfPendingWaitsWhenDestroyed) {
    std::weak_ptr<Rewaiting> owner;
    {
        EventLoop loop;
        owner = always_readable(loop);
        EXPECT_FALSE(owner.expired());
    }
    EXPECT_TRUE(owner.expired());
}

TEST(SignalWatch, ReportsEachSignalOnTheLoop) {
    EventLoop loop;
    std::vector<int> seen;
    const SignalWatch watch(loop, {SIGUSR1, SIGUSR2}, [&seen](int one) { seen.push_back(one); });
    ASSERT_EQ(std::raise(SIGUSR2), 0);
    loop.run_until([&seen] { return seen.size() == 1; });
    ASSERT_EQ(std::raise(SIGUSR1), 0);
    loop.run_until([&seen] { return seen.size() == 2; });
    EXPECT_EQ(seen, (std::vector<int>{SIGUSR2, SIGUSR1}));
}

TEST(WatchedSocket, ReportsReadableOnceForEachWait) {
    int ends[2];
    ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
    EventLoop loop;
    auto events = std::make_shared<CountingEvents>(loop);
    WatchedSocket socket(loop, ends[0]);
    ASSERT_EQ(::send(ends[1], "x", 1, MSG_NOSIGNAL), 1);
    socket.wait_readable(events);
    loop.run();
    EXPECT_EQ(events->readable, 1);
    EXPECT_EQ(events->writable, 0);
    ::close(ends[1]);
}

TEST(WatchedSocket, ReportsWhatWasReadyBeforeTheWait) {
    // Input that was left unread at an earlier wake-up is told again: flow control stops and goes on.
    int ends[2];
    ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
    int waits = 0;
    EventLoop loop;
    class Again final : public SocketEvents {
    public:
        Again(EventLoop& loop, WatchedSocket& socket, int& waits)
            : loop_(loop), socket_(socket), waits_(waits) {}
        void on_readable() override {
            if (++waits_ == 3) return loop_.stop();
            socket_.wait_readable(self.lock());
        }
        void on_writable() override {}
        std::weak_ptr<SocketEvents> self;

    private:
        EventLoop& loop_;
        WatchedSocket& socket_;
        int& waits_;
    };
    WatchedSocket socket(loop, ends[0]);
    auto again = std::make_shared<Again>(loop, socket, waits);
    again->self = again;
    ASSERT_EQ(::send(ends[1], "x", 1, MSG_NOSIGNAL), 1);
    socket.wait_readable(again);
    loop.run();
    EXPECT_EQ(waits, 3);
    ::close(ends[1]);
}

TEST(WatchedSocket, DropsItsWaitsWhenClosed) {
    int ends[2];
    ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
    EventLoop loop;
    auto events = std::make_shared<CountingEvents>(loop);
    WatchedSocket socket(loop, ends[0]);
    socket.wait_readable(events);
    socket.close();
    EXPECT_EQ(socket.fd(), -1);
    loop.post([&loop] { loop.post([&loop] { loop.stop(); }); });
    loop.run();
    EXPECT_EQ(events->readable, 0);
    ::close(ends[1]);
}

/// Does what a test wants when its socket is ready.
class Acting final : public SocketEvents {
public:
    explicit Acting(std::function<void()> action) : action_(std::move(action)) {}
    void on_readable() override { action_(); }
    void on_writable() override { action_(); }

private:
    std::function<void()> action_;
};

TEST(WatchedSocket, TellsNothingOfOneThatIsClosedWhileItWasReady) {
    // Both are reported together; whoever comes first closes the other, and its number is used again.
    int first[2];
    int second[2];
    ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, first), 0);
    ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, second), 0);
    EventLoop loop;
    int told = 0;
    WatchedSocket one(loop, first[0]);
    WatchedSocket other(loop, second[0]);
    std::unique_ptr<WatchedSocket> next;
    // The new socket may get a spurious call, but never the handler of the closed one.
    const auto ignore = std::make_shared<Acting>([] {});
    const auto close = [&](WatchedSocket& closed) {
        return std::make_shared<Acting>([&] {
            ++told;
            closed.close();
            int ends[2];
            ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
            next = std::make_unique<WatchedSocket>(loop, ends[0]);
            next->wait_readable(ignore);
            loop.post([&loop, end = ends[1]] {
                loop.post([&loop, end] {
                    loop.stop();
                    ::close(end);
                });
            });
        });
    };
    for (const int end : {first[1], second[1]}) ASSERT_EQ(::send(end, "x", 1, MSG_NOSIGNAL), 1);
    one.wait_readable(close(other));
    other.wait_readable(close(one));
    loop.run();
    EXPECT_EQ(told, 1);
    ::close(first[1]);
    ::close(second[1]);
}

TEST(WatchedSocket, DropsAQueuedWriteEventWhenTheReaderClosesIt) {
    int ends[2];
    ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
    ::close(ends[1]);
    EventLoop loop;
    int calls = 0;
    WatchedSocket socket(loop, ends[0]);
    const auto closing = std::make_shared<Acting>([&] {
        ++calls;
        socket.close();
        loop.post([&loop] { loop.stop(); });
    });
    socket.wait_readable(closing);
    socket.wait_writable(closing);
    loop.run();
    EXPECT_EQ(calls, 1);
}

TEST(WatchedSocket, TellsOfAnEndThatCameWhileNobodyWaited) {
    int ends[2];
    ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
    EventLoop loop;
    int told = 0;
    WatchedSocket socket(loop, ends[0]);
    const auto stop = std::make_shared<Acting>([&] {
        ++told;
        loop.stop();
    });
    const auto leave = std::make_shared<Acting>([&] {
        // Not read, and not waited for.
        ++told;
        ::close(ends[1]);
        loop.post([&] { loop.post([&] { socket.wait_readable(stop); }); });
    });
    ASSERT_EQ(::send(ends[1], "x", 1, MSG_NOSIGNAL), 1);
    socket.wait_readable(leave);
    loop.run();
    EXPECT_EQ(told, 2);
}

TEST(LoopTimer, KeepsTheEarlierOfTwoDeadlines) {
    EventLoop loop;
    int fired = 0;
    LoopTimer timer(loop, [&] {
        ++fired;
        loop.stop();
    });
    const Milliseconds now(1000);
    timer.arm_at_latest(now + Milliseconds(3'600'000), now);
    timer.arm_at_latest(now, now);
    timer.arm_at_latest(now + Milliseconds(1'800'000), now);
    loop.run();
    EXPECT_EQ(fired, 1);
}

TEST(LoopTimer, StaysSilentWhenDestroyedWhileDue) {
    EventLoop loop;
    int fired = 0;
    std::unique_ptr<LoopTimer> timers[2];
    for (auto& timer : timers) {
        timer = std::make_unique<LoopTimer>(loop, [&] {
            ++fired;
            for (auto& one : timers) one.reset();
            loop.post([&loop] { loop.stop(); });
        });
        timer->arm_at_latest(Milliseconds(0), Milliseconds(1000));
    }
    loop.run();
    EXPECT_EQ(fired, 1);
}

TEST(LoopTimer, DoesNotFireForTheLargestDeadline) {
    EventLoop loop;
    LoopTimer never(loop, [] { ADD_FAILURE(); });
    never.arm_at_latest(Milliseconds::max(), Milliseconds(0));
    LoopTimer soon(loop, [&loop] { loop.stop(); });
    soon.arm_at_latest(Milliseconds(2), Milliseconds(0));
    loop.run();
}

TEST(LoopTimer, LeavesOthersTheirTurnWhenItIsDueAgainAtOnce) {
    EventLoop loop;
    bool posted = false;
    std::unique_ptr<LoopTimer> timer;
    timer = std::make_unique<LoopTimer>(loop, [&] {
        if (posted) return loop.stop();
        timer->arm_at_latest(Milliseconds(0), Milliseconds(1000));
    });
    timer->arm_at_latest(Milliseconds(0), Milliseconds(1000));
    loop.post([&] { loop.post([&] { posted = true; }); });
    loop.run();
    EXPECT_TRUE(posted);
}

}  // namespace
}  // namespace lvt::broker
