// PeerTransport: the connections between this node and its peers, on one loop. A message is sent to an address, which is dialled where need be, or
// back on the link where a question came from. Whatever is sent may get lost: with a connection, or because too much waits for a slow peer.
#pragma once

#include "broker/net/accept/listener.h"
#include "broker/net/io/dial.h"
#include "broker/net/io/event_loop.h"
#include "broker/net/peer/link_driver.h"
#include "broker/net/peer/links.h"
#include "broker/net/peer/unauthenticated_links.h"
#include "cluster/transport/peer_link.h"
#include "protocol/base/random.h"
#include "storage/spread.h"

#include <map>
#include <optional>

namespace lvt::broker {

/// All calls on the loop's thread, but for what Listener allows. The loop must have stopped before it goes.
class PeerTransport final : public Links {
public:
    /// Connections that others have opened and that have not proved to be peers; for one more another one goes.
    static constexpr std::size_t kStrangersMax = 256;

    struct Options {
        std::string cluster_name;
        std::string secret;
        Milliseconds handshake_timeout{5000};
        Milliseconds dial_timeout{5000};
        /// Between two dials of an address that fails.
        Milliseconds redial_min{200};
        Milliseconds redial_max{2000};
        LinkTls tls = {};
    };
    struct Hooks {
        std::function<void(std::uint64_t link, cluster::LinkFrame frame)> on_frame;
        Dial::Resolve resolve;
        /// What open() has asked for is there. May be empty.
        std::function<void(std::uint64_t link)> on_open;
        /// The link is no more, whoever made it; one that open() has asked for may never have been. May be empty.
        std::function<void(std::uint64_t link)> on_closed;
        /// Nobody listens where it was dialled, at none of its addresses: the process that did is gone. May be empty.
        std::function<void(const std::string& host, std::uint16_t port)> on_refused;
        /// See is_backed_up(). May be empty.
        std::function<void(std::uint64_t link)> on_drained = {};
    };

    using Address = std::pair<std::string, std::uint16_t>;

    PeerTransport(
        Options options, Hooks hooks, EventLoop& loop, const Clock& clock, Random& random,
        LogSink& log);
    PeerTransport(const PeerTransport&) = delete;
    PeerTransport& operator=(const PeerTransport&) = delete;
    ~PeerTransport();

    /// A connected socket of the listener.
    void adopt(int fd);
    void send(
        const std::string& host, std::uint16_t port, cluster::FrameType type,
        storage::Spread payload);
    /// Sends on an existing link. The frame is dropped if the link is gone or too much waits for it.
    void reply(std::uint64_t link, cluster::FrameType type, const storage::Spread& payload);
    /// What was dialled for this link; an empty host: nothing.
    Address dialled(std::uint64_t link) const;
    std::uint64_t open(const std::string& host, std::uint16_t port) override;
    void write(
        std::uint64_t link, cluster::FrameType type, ByteView payload, ByteView rest) override;
    bool is_backed_up(std::uint64_t link) const override;
    void drop(std::uint64_t link, const std::string& reason) override;
    void close();
    /// While it is isolated, the node has no links, as behind a cut cable. A call with `false`
    /// also ends the waits between dials.
    void set_isolated(bool isolated);
    bool is_isolated() const { return isolated_; }

    /// Within on_frame(): whether another node dialled the link and this is its first frame.
    bool is_new(std::uint64_t link) const;
    /// Gives up a link for another loop, within on_open() or the on_frame() of an accepted link.
    /// No hook is called for it afterwards.
    [[nodiscard]] DetachedLink detach(std::uint64_t link);
    /// Takes over an authenticated link, which counts as accepted and gets a new number.
    void attach(DetachedLink detached);
    /// Any thread may call it.
    EventLoop& loop() { return loop_; }

private:
    struct Connection;
    struct Route;
    /// A link that this node has asked for, until it is authenticated or has failed.
    struct Dialling {
        std::shared_ptr<Dial> dial;
        Address address;
        /// open() has asked for it, so it belongs to no route.
        bool alone = false;
        /// Unless it is empty, the next connection is made without TLS for this reason.
        std::string plain_because = {};
    };

    DetachedLink new_link(int fd, LinkStream::Side side, std::shared_ptr<TlsContext> tls);
    /// Returns the number of the future link.
    std::uint64_t dial(const Address& address, bool alone);
    void on_dialled(std::uint64_t number, Dial::Outcome outcome);
    /// Ends a dial that has no connection.
    void fail_dial(std::uint64_t number, const std::string& reason);
    /// Dials once more without TLS, under the same number. `reason`: why there can be none.
    void fall_back(const std::shared_ptr<Connection>& failed, const std::string& reason);
    void complain(const Address& address, Route& route, std::string reason);
    void make_room(Milliseconds now);
    /// Once in a while for each peer and fault, whatever else it says.
    bool may_complain(const std::string& peer, cluster::LinkFault fault);
    void complain_of_dialer(Connection& connection, cluster::LinkFault fault);
    void tell_plain(const Connection& connection);
    void on_ready(const std::shared_ptr<Connection>& connection);
    void on_closed(const std::shared_ptr<Connection>& connection, const std::string& reason);
    void look_at_time();

    Options options_;
    Hooks hooks_;
    EventLoop& loop_;
    const Clock& clock_;
    Random& random_;
    LogSink& log_;
    LoopTimer timer_;
    std::uint64_t next_link_ = 1;
    std::map<std::uint64_t, std::shared_ptr<Connection>> links_;
    std::map<std::uint64_t, Dialling> dials_;
    std::map<Address, Route> routes_;
    UnauthenticatedLinks unauthenticated_{kStrangersMax};
    /// Closed to make room, and when that was last told.
    std::uint64_t crowded_out_ = 0;
    std::optional<Milliseconds> crowd_told_at_;
    /// By peer (of those who dial the host alone) and fault: when it was last told.
    std::map<std::pair<std::string, cluster::LinkFault>, Milliseconds> complaints_;
    bool closed_ = false;
    bool isolated_ = false;
};

}  // namespace lvt::broker
