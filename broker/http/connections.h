// Connections: the clients of one Server: how many may stay, who goes first, and what each of them has to be done with by when.
#pragma once

#include "broker/http/server.h"
#include "broker/net/io/event_loop.h"

#include <list>
#include <memory>

namespace lvt::http {

class Connection;

/// The loop's thread only. Everything that its handlers hold on to.
class Connections : public std::enable_shared_from_this<Connections> {
public:
    using List = std::list<std::shared_ptr<Connection>>;

    Connections(
        broker::EventLoop& loop, const Clock& clock, ServerOptions options, Handler& handler);

    void adopt(OwnedFd socket, Peer peer, std::unique_ptr<broker::TlsStream> tls);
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
    void make_room();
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
