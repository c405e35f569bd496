// Platform stands in for the operating system under whole nodes: it has their time, their random
// numbers and their event loops. All handlers run on the test's thread, in an order that the seed
// decides.
#pragma once

#include "broker/net/io/event_loop.h"
#include "protocol/base/random.h"
#include "tests/simulation/platform/disk.h"

#include <fmt/format.h>

#include <condition_variable>
#include <deque>
#include <map>
#include <mutex>
#include <stdexcept>
#include <vector>

namespace lvt::broker::sim {

/// A simulated computer.
struct Host {
    Host(unsigned index, std::filesystem::path directory)
        : number(index), disk(std::move(directory)) {}

    /// Returns the port of the host's listener for `service`. No other host has that port.
    std::uint16_t port(unsigned service) const {
        return static_cast<std::uint16_t>(100 * service + number);
    }

    const unsigned number;
    Disk disk;
    /// The host sees input this much later.
    Milliseconds latency{0};
    /// A sync of its disk takes up to this long.
    Milliseconds sync_time_max{8};
    /// The host gets no processor time before this time.
    Milliseconds paused_until{0};
    /// Nothing passes between this host and the others. Clients still reach it.
    bool is_cut_off = false;
};

/// This is the state of an EventLoop.
struct Loop {
    Host* host = nullptr;
    bool is_stopped = false;
    std::deque<std::move_only_function<void()>> ready;
    std::multimap<Milliseconds, std::function<void()>> later;
};

/// Only one exists at a time.
class Platform {
public:
    struct Socket {
        /// A host is null for a client.
        Host* owner = nullptr;
        Host* remote = nullptr;
        std::uint16_t port = 0;
        /// A listening socket has the origins of the connections that it has not accepted yet.
        std::deque<Host*> callers = {};
    };
    /// A pending wait of a WatchedSocket.
    struct Wait {
        const void* socket = nullptr;
        int fd = -1;
        short events = 0;
        Loop* loop = nullptr;
        std::function<void()> handler;
    };

    explicit Platform(std::uint64_t seed);
    ~Platform();
    Platform(const Platform&) = delete;
    Platform& operator=(const Platform&) = delete;
    /// Returns null outside a simulation.
    static Platform* active();

    /// A test calls the next five functions.
    Host& add_host();
    /// Runs the loops of all hosts. What a handler throws comes out of here.
    void pass(Milliseconds duration);
    /// Runs `start` as the host's process, and waits until the core's thread is parked.
    void start_process(Host& host, const std::function<bool()>& start);
    /// Stops the host's loops, ends their threads, and shuts its sockets down.
    void end_process(Host& host);
    /// Ends the connections between this host and the others.
    void reset_links(const Host& host);

    std::uint64_t below(std::uint64_t limit) { return random.next() % limit; }
    Milliseconds up_to(Milliseconds limit) {
        return Milliseconds(below(static_cast<std::uint64_t>(limit.count())));
    }
    Host& host_with(std::uint16_t port) { return hosts_.at(port % 100); }
    /// Blocks a thread of a node in EventLoop::run() until its process ends.
    void park(const Loop& loop);

    SeededRandom random;
    Milliseconds now{1000};
    /// The code that runs belongs to this host, or to the test if it is null.
    Host* running = nullptr;
    std::vector<Loop*> loops;
    std::vector<Wait> waits;
    /// The key is the descriptor. An entry remains after its socket has been closed.
    std::map<int, Socket> sockets;

private:
    struct Threads {
        std::set<const Loop*> parked;
        bool are_released = false;
    };

    void poll_sockets();
    /// Returns false if no handler was ready.
    bool run_handlers();
    Milliseconds next_event(Milliseconds limit) const;

    std::filesystem::path directory_;
    std::deque<Host> hosts_;
    /// A thread holds it from the end of its loop to its own end.
    std::mutex ending_mutex_;
    std::mutex mutex_;
    std::condition_variable changed_;
    std::map<const Host*, Threads> threads_;  // guarded by mutex_
};

/// Ends the run unless the rule holds.
inline void require(bool holds, std::string_view rule) {
    if (!holds) throw std::runtime_error(fmt::format("violated: {}", rule));
}

/// Returns true if a partition lies between the two hosts.
inline bool are_separated(const Host* one, const Host* other) {
    return one != nullptr && other != nullptr && one != other &&
           (one->is_cut_off || other->is_cut_off);
}

}  // namespace lvt::broker::sim
