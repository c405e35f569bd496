#include "broker/net/io/event_loop.h"

#include <gtest/gtest.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <functional>
#include <memory>
#include <semaphore>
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

TEST(EventLoop, SaysWhetherSlowWorkKeepsOthersWaiting) {
    EventLoop loop;
    std::vector<bool> alone;
    loop.set_slow_work([&](bool is_alone) {
        alone.push_back(is_alone);
        if (alone.size() == 2) return loop.stop();
        loop.post([&loop] { loop.want_slow_work(); });
    });
    loop.post([&loop] {
        loop.want_slow_work();
        loop.post([] {});
    });
    loop.run();
    EXPECT_EQ(alone, (std::vector<bool>{false, true}));
}

/// Its socket is readable for ever, and each time it wants the slow work.
struct Insatiable final : SocketEvents, std::enable_shared_from_this<Insatiable> {
    explicit Insatiable(EventLoop& on) : loop(on), socket(on, ::eventfd(1, EFD_NONBLOCK)) {}
    void on_readable() override {
        loop.want_slow_work();
        socket.wait_readable(shared_from_this());
    }
    void on_writable() override {}

    EventLoop& loop;
    WatchedSocket socket;
};

TEST(EventLoop, DoesSlowWorkAloneBesideTwoSocketsAndNotBesideThree) {
    for (const int sockets : {2, 3}) {
        EventLoop loop;
        std::vector<std::shared_ptr<Insatiable>> all;
        for (int i = 0; i < sockets; ++i) {
            all.push_back(std::make_shared<Insatiable>(loop));
            all.back()->socket.wait_readable(all.back());
        }
        int works = 0;
        int alone = 0;
        loop.set_slow_work([&](bool is_alone) {
            alone += is_alone ? 1 : 0;
            if (++works == 100) loop.stop();
        });
        loop.run();
        EXPECT_EQ(alone, sockets == 2 ? 100 : 0);
        for (const auto& one : all) one->socket.close();
    }
}

TEST(EventLoop, DoesSlowWorkAloneBesideAnyNumberOfPatientSockets) {
    EventLoop loop;
    std::vector<std::shared_ptr<Insatiable>> all;
    for (int i = 0; i < 5; ++i) {
        all.push_back(std::make_shared<Insatiable>(loop));
        if (i > 0) all.back()->socket.set_patient();
        all.back()->socket.wait_readable(all.back());
    }
    std::vector<bool> alone;
    loop.set_slow_work([&](bool is_alone) {
        alone.push_back(is_alone);
        if (alone.size() == 100) loop.stop();
    });
    loop.run();
    EXPECT_EQ(alone, std::vector<bool>(100, true));
    for (const auto& one : all) one->socket.close();
}

TEST(EventLoop, GoesOnOnAnotherThreadWhileItsOwnIsHeldUp) {
    EventLoop loop;
    std::binary_semaphore begun(0);
    std::binary_semaphore over(0);
    std::thread::id held_up;
    loop.set_slow_work([&](bool) {
        held_up = std::this_thread::get_id();
        begun.release();
        over.acquire();
        loop.post([&loop] { loop.stop(); });
    });
    loop.post([&loop] { loop.want_slow_work(); });
    std::thread other([&] {
        begun.acquire();
        loop.post([&over, self = std::this_thread::get_id()] {
            EXPECT_EQ(std::this_thread::get_id(), self);
            over.release();
        });
        loop.stand_in();
        loop.stand_in();  // there is nothing to stand in for
    });
    loop.run();
    EXPECT_EQ(held_up, std::this_thread::get_id());
    other.join();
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
    const auto never = std::make_shared<Acting>([&] { told += 100; });
    const auto close = [&](WatchedSocket& closed) {
        return std::make_shared<Acting>([&] {
            ++told;
            closed.close();
            int ends[2];
            ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
            next = std::make_unique<WatchedSocket>(loop, ends[0]);
            next->wait_readable(never);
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
