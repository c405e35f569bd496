// Connections enforces the limits on the clients of one Server: their number, the order in which
// they are evicted, and their deadlines.
#pragma once

#include "broker/http/server_options.h"
#include "broker/net/io/event_loop.h"
#include "protocol/http/message.h"

#include <list>
#include <memory>
#include <optional>

namespace lvt::http {

/// What Connections needs in order to enforce its limits on one connection.
class ListedConnection {
public:
    /// While memory is short, a connection that stalls for this many checks in a row is closed.
    static constexpr int kIdleChecksMax = 3;

    /// Closes the socket at once, and removes the connection from its list.
    virtual void close() = 0;
    /// Returns the time at which the connection is to be closed, if it waits for its client.
    virtual std::optional<Milliseconds> deadline() const = 0;
    /// Returns whether it holds memory while it waits. If others need that, a stalled one closes.
    virtual bool check_stall(bool memory_is_wanted) = 0;

protected:
    ~ListedConnection() = default;
};

/// Holds the state that a Server's connections share. Only the loop's thread may use it.
class Connections : public std::enable_shared_from_this<Connections> {
public:
    using List = std::list<std::shared_ptr<ListedConnection>>;

    Connections(
        broker::EventLoop& loop, const Clock& clock, ServerOptions options, Handler& handler);

    /// Closes the oldest connection if the limit allows no further one.
    void evict_if_full();
    void close();

    /// Starts the periodic check for stalls. A connection calls it when it waits for its client.
    void watch_memory();
    /// Makes sure that deadlines are checked when `time` has passed, or sooner. Returns that
    /// monotonic time.
    Milliseconds call_after(Milliseconds time);

    broker::EventLoop& loop;
    const ServerOptions options;
    /// It is null after close().
    Handler* handler;
    /// A connection moves from the first list to the second with its first successful response.
    /// Each list is ordered by the start of the latest request, the oldest first.
    List unauthenticated;
    List known;

private:
    void check_stalls();
    void end_late_ones();

    const Clock& clock_;
    broker::LoopTimer late_ones_;
    broker::LoopTimer stall_timer_;
    bool watches_memory_ = false;
    std::uint64_t refusals_seen_ = 0;
    /// After a refusal, memory counts as short for this many more checks, because the client may
    /// retry.
    int shortage_checks_ = 0;
};

}  // namespace lvt::http
