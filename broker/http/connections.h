// Connections: the clients of one Server: how many may stay, who goes first, and what each of them has to be done with by when.
#pragma once

#include "broker/http/message.h"
#include "broker/http/server_options.h"
#include "broker/net/io/event_loop.h"

#include <list>
#include <memory>
#include <optional>

namespace lvt::http {

/// What Connections needs in order to enforce its limits on one connection.
class ListedConnection {
public:
    /// While memory is short, a connection that stalls for this many checks in a row is closed.
    static constexpr int kIdleLooksMax = 3;

    /// Closes the socket at once, and removes the connection from its list.
    virtual void close() = 0;
    /// Returns the time at which the connection is to be closed, if it waits for its client.
    virtual std::optional<Milliseconds> deadline() const = 0;
    /// Returns whether it holds memory while it waits. If others need that, a stalled one closes.
    virtual bool look(bool memory_is_wanted) = 0;

protected:
    ~ListedConnection() = default;
};

/// The loop's thread only. Everything that its handlers hold on to.
class Connections : public std::enable_shared_from_this<Connections> {
public:
    using List = std::list<std::shared_ptr<ListedConnection>>;

    Connections(
        broker::EventLoop& loop, const Clock& clock, ServerOptions options, Handler& handler);

    /// Closes the oldest connection if there is no place for one more.
    void make_room();
    void close();

    /// Somebody holds memory, and waits for its client.
    void watch_memory();
    /// Connection::end_if_late() is called when so much time has passed, or sooner. Answers when that is.
    Milliseconds call_after(Milliseconds time);

    broker::EventLoop& loop;
    const ServerOptions options;
    /// Null once closed.
    Handler* handler;
    /// Who has not been given what it asked for yet, and who has. In each those that wait for a request, the longest first; then
    /// those that have one in hand.
    List strangers;
    List known;

private:
    void look_at_memory();
    void end_late_ones();

    const Clock& clock_;
    broker::LoopTimer late_ones_;
    broker::LoopTimer looks_;
    bool watches_memory_ = false;
    std::uint64_t refusals_seen_ = 0;
    /// Looks for which somebody who was refused may come again.
    int wanted_looks_ = 0;
};

}  // namespace lvt::http
