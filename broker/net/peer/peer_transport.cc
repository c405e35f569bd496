#include "broker/net/peer/peer_transport.h"

#include "broker/net/io/socket_address.h"
#include "broker/net/peer/peer_connection.h"
#include "broker/net/peer/peer_socket.h"
#include "protocol/base/assert.h"

#include <cerrno>
#include <cstring>
#include <deque>
#include <ranges>

namespace lvt::broker {
namespace {

using cluster::FrameType;
using cluster::LinkFault;
using cluster::PeerLink;

/// What waits for a connection that is being made.
constexpr std::size_t kWaitingMax = 64;
constexpr Milliseconds kPeerLookInterval{500};
/// A node answers a greeting every second. A route's link that has brought nothing for this long is
/// replaced, in time for the node to renew its lease before it must leave service.
constexpr Milliseconds kRouteSilenceMax{4000};
constexpr std::size_t kComplaintsMax = 200;
constexpr Milliseconds kComplaintInterval{60'000};

}  // namespace

/// To one address: what waits, and when it may be dialled again.
struct PeerTransport::Route {
    std::shared_ptr<Connection> connection;
    /// A link is being made, or is in use.
    bool is_dialled = false;
    std::deque<std::pair<FrameType, storage::Spread>> waiting;
    Milliseconds not_before{0};
    Milliseconds wait{0};
    std::string complaint;
    /// This is the first send since the link had brought `frames` frames.
    Milliseconds unanswered_since{0};
    std::uint64_t frames = 0;

    /// TCP's own timeout judges a link that is backed up.
    bool is_silent(Milliseconds now) {
        if (frames != connection->frames || connection->is_backed_up()) unanswered_since = now;
        frames = connection->frames;
        return now - unanswered_since >= kRouteSilenceMax;
    }
};

PeerTransport::PeerTransport(
    Options options, Hooks hooks, EventLoop& loop, const Clock& clock, Random& random, LogSink& log)
    : options_(std::move(options)),
      hooks_(std::move(hooks)),
      loop_(loop),
      clock_(clock),
      random_(random),
      log_(log),
      timer_(loop, [this] { look_at_time(); }) {}

PeerTransport::~PeerTransport() = default;

void PeerTransport::close() {
    closed_ = true;
    for (const auto& [number, connection] : links_) connection->close();
    links_.clear();
    dials_.clear();
    routes_.clear();
}

void PeerTransport::set_isolated(bool isolated) {
    isolated_ = isolated;
    if (isolated)
        for (const auto number : dials_ | std::views::keys | std::ranges::to<std::vector>())
            drop(number, "this node is isolated");
    while (isolated && !links_.empty()) drop(links_.begin()->first, "this node is isolated");
    for (auto& [address, route] : routes_) route.not_before = route.wait = Milliseconds{0};
}

bool PeerTransport::is_new(std::uint64_t link) const {
    const Connection& connection = *links_.at(link);
    return !connection.dialer && connection.frames == 1;
}

DetachedLink PeerTransport::new_link(
    int fd, LinkStream::Side side, std::shared_ptr<TlsContext> tls) {
    return {
        OwnedFd(fd),
        LinkStream(fd, side, std::move(tls)),
        PeerLink(
            {side == LinkStream::Side::dials,
             options_.cluster_name,
             options_.secret,
             random_.bytes(PeerLink::kNonceBytes)})};
}

DetachedLink PeerTransport::detach(std::uint64_t link) {
    const auto connection = links_.extract(link);
    ASSERT(connection && (connection.mapped()->alone || !connection.mapped()->dialer));
    return connection.mapped()->detach();
}

void PeerTransport::attach(DetachedLink detached) {
    if (closed_ || isolated_) return;
    const SocketEnd remote = remote_end(detached.socket.get());
    const auto connection = std::make_shared<Connection>(
        *this,
        next_link_++,
        std::move(detached),
        false,
        host_and_port(remote.address, remote.port));
    links_[connection->number] = connection;
    connection->opened = true;
    connection->run();
}

void PeerTransport::adopt(int fd) {
    const SocketEnd remote = remote_end(fd);
    if (closed_ || isolated_) {
        ::close(fd);
        return;
    }
    enable_peer_keepalive(fd);
    auto connection = std::make_shared<Connection>(
        *this,
        next_link_++,
        new_link(fd, LinkStream::Side::accepts, options_.tls.context),
        false,
        host_and_port(remote.address, remote.port));
    const Milliseconds now = clock_.now().monotonic;
    connection->due = now + options_.handshake_timeout;
    links_[connection->number] = connection;
    unauthenticated_.add(connection->number, remote.address);
    make_room(now);
    timer_.arm_at_latest(now + kPeerLookInterval, now);
    connection->open();
}

/// Who has not proved to be a peer keeps none of them out.
void PeerTransport::make_room(Milliseconds now) {
    const std::optional<std::uint64_t> one = unauthenticated_.link_to_evict();
    if (!one) return;
    const std::string peer = links_.at(*one)->peer;
    drop(*one, "there are too many");
    ++crowded_out_;
    if (crowd_told_at_ && now - *crowd_told_at_ < kComplaintInterval) return;
    crowd_told_at_ = now;
    log_.log(
        LogLevel::warning,
        "cluster: more than {} connections have not proved to be peers: {} closed to make room, "
        "the "
        "last of {}",
        kStrangersMax,
        std::exchange(crowded_out_, 0),
        peer);
}

void PeerTransport::send(
    const std::string& host, std::uint16_t port, FrameType type, storage::Spread payload) {
    if (closed_) return;
    const Address address{host, port};
    Route& route = routes_[address];
    if (route.connection && route.connection->link().ready()) {
        if (!route.is_silent(clock_.now().monotonic)) return route.connection->send(type, payload);
        return drop(route.connection->number, "the link is silent");
    }
    if (route.waiting.size() >= kWaitingMax) route.waiting.pop_front();
    route.waiting.emplace_back(type, std::move(payload));
    if (route.is_dialled) return;
    // The frame would be out of date at the next dial.
    if (clock_.now().monotonic < route.not_before) return route.waiting.clear();
    route.is_dialled = true;
    dial(address, false);
}

void PeerTransport::reply(std::uint64_t link, FrameType type, const storage::Spread& payload) {
    const auto found = links_.find(link);
    if (found == links_.end()) return;
    const auto connection = found->second;
    connection->send(type, payload);
}

PeerTransport::Address PeerTransport::dialled(std::uint64_t link) const {
    const auto found = links_.find(link);
    return found == links_.end() ? Address() : found->second->address;
}

void PeerTransport::write(std::uint64_t link, FrameType type, ByteView payload, ByteView rest) {
    const auto found = links_.find(link);
    if (found == links_.end()) return;
    const auto connection = found->second;
    connection->write(type, payload, rest);
}

bool PeerTransport::is_backed_up(std::uint64_t link) const {
    const auto found = links_.find(link);
    return found != links_.end() && found->second->is_backed_up();
}

void PeerTransport::drop(std::uint64_t link, const std::string& reason) {
    const auto found = links_.find(link);
    if (found == links_.end()) return fail_dial(link, reason);
    dials_.erase(link);
    const auto connection = found->second;
    connection->end(reason);
}

std::uint64_t PeerTransport::open(const std::string& host, std::uint16_t port) {
    return dial({host, port}, true);
}

std::uint64_t PeerTransport::dial(const Address& address, bool alone) {
    const std::uint64_t number = next_link_++;
    if (closed_) return number;
    dials_[number] = {.dial = nullptr, .address = address, .alone = alone};
    if (isolated_)
        loop_.post([this, number] { fail_dial(number, std::strerror(ENETUNREACH)); });
    else
        dials_[number].dial = Dial::start(
            loop_,
            hooks_.resolve,
            {address.first, address.second, options_.dial_timeout},
            [this, number](Dial::Outcome outcome) { on_dialled(number, std::move(outcome)); });
    return number;
}

void PeerTransport::on_dialled(std::uint64_t number, Dial::Outcome outcome) {
    Dialling& dialling = dials_.at(number);
    const Address address = dialling.address;
    if (!outcome.failure.empty()) {
        fail_dial(number, outcome.failure);
        const auto route = routes_.find(address);
        const bool is_connected = route != routes_.end() && route->second.connection;
        if (outcome.is_refused && !is_connected && hooks_.on_refused && !closed_)
            hooks_.on_refused(address.first, address.second);
        return;
    }
    enable_peer_keepalive(outcome.socket.get());
    const auto tls = dialling.plain_because.empty() ? options_.tls.context : nullptr;
    const auto connection = std::make_shared<Connection>(
        *this,
        number,
        new_link(outcome.socket.release(), LinkStream::Side::dials, tls),
        true,
        host_and_port(address.first, address.second));
    connection->address = address;
    connection->alone = dialling.alone;
    connection->plain_because = std::exchange(dialling.plain_because, {});
    const Milliseconds now = clock_.now().monotonic;
    connection->due = now + options_.handshake_timeout;
    links_[number] = connection;
    if (!dialling.alone) routes_[address].connection = connection;
    timer_.arm_at_latest(now + kPeerLookInterval, now);
    connection->open();
}

void PeerTransport::fail_dial(std::uint64_t number, const std::string& reason) {
    const auto entry = dials_.extract(number);
    if (!entry) return;
    const Dialling& dialling = entry.mapped();
    if (!dialling.alone) return complain(dialling.address, routes_[dialling.address], reason);
    if (hooks_.on_closed) hooks_.on_closed(number);
}

void PeerTransport::fall_back(
    const std::shared_ptr<Connection>& failed, const std::string& reason) {
    failed->close();
    links_.erase(failed->number);
    Dialling& dialling = dials_.at(failed->number);
    dialling.plain_because = reason;
    dialling.dial->repeat();
}

/// It cannot be reached now; said once for each reason.
void PeerTransport::complain(const Address& address, Route& route, std::string reason) {
    const Milliseconds now = clock_.now().monotonic;
    route.connection = nullptr;
    route.is_dialled = false;
    route.waiting.clear();
    route.wait = std::clamp(route.wait * 2, options_.redial_min, options_.redial_max);
    route.not_before = now + route.wait;
    if (route.complaint == reason) return;
    route.complaint = std::move(reason);
    log_.log(
        LogLevel::info,
        "cluster: {} cannot be reached: {}",
        host_and_port(address.first, address.second),
        route.complaint);
}

void PeerTransport::on_ready(const std::shared_ptr<Connection>& connection) {
    connection->due = Milliseconds{0};
    unauthenticated_.remove(connection->number);
    if (!connection->dialer) return;
    dials_.erase(connection->number);
    if (!connection->plain_because.empty()) tell_plain(*connection);
    if (connection->alone) {
        if (hooks_.on_open) hooks_.on_open(connection->number);
        return;
    }
    Route& route = routes_[connection->address];
    route.wait = Milliseconds{0};
    route.complaint.clear();
    route.unanswered_since = clock_.now().monotonic;
    log_.log(LogLevel::debug, "cluster: connected to {}", connection->peer);
    for (auto& [type, payload] : std::exchange(route.waiting, {})) connection->send(type, payload);
}

void PeerTransport::on_closed(
    const std::shared_ptr<Connection>& connection, const std::string& reason) {
    if (links_.erase(connection->number) == 0) return;
    unauthenticated_.remove(connection->number);
    const auto fault = connection->link().fault();
    if (fault && !connection->dialer) complain_of_dialer(*connection, *fault);
    const bool is_routed = connection->dialer && !connection->alone;
    if (fault && is_routed &&
        std::exchange(routes_[connection->address].complaint, reason) != reason)
        log_.log(
            LogLevel::warning,
            "cluster: {} is not a peer of this node: {}",
            connection->peer,
            reason);
    // Another address of the name may lead to the peer.
    const auto dialling = dials_.find(connection->number);
    if (dialling != dials_.end() && dialling->second.dial->resume()) return;
    dials_.erase(connection->number);
    if (hooks_.on_closed && !closed_) hooks_.on_closed(connection->number);
    if (is_routed && !closed_) complain(connection->address, routes_[connection->address], reason);
}

bool PeerTransport::may_complain(const std::string& peer, cluster::LinkFault fault) {
    const Milliseconds now = clock_.now().monotonic;
    std::erase_if(
        complaints_, [now](const auto& one) { return now - one.second >= kComplaintInterval; });
    return complaints_.size() < kComplaintsMax &&
           complaints_.try_emplace({peer, fault}, now).second;
}

void PeerTransport::tell_plain(const Connection& connection) {
    if (may_complain(connection.peer, LinkFault::encryption))
        log_.log(
            LogLevel::warning,
            "cluster: links to {} are not encrypted: {}",
            connection.peer,
            connection.plain_because);
}

void PeerTransport::complain_of_dialer(Connection& connection, cluster::LinkFault fault) {
    // The port changes with each try.
    if (!may_complain(connection.peer.substr(0, connection.peer.rfind(':')), fault)) return;
    log_.log(
        LogLevel::warning,
        "cluster: refused a connection from {}: {}",
        connection.peer,
        connection.link().fault_text());
}

/// Handshakes and dials that take too long.
void PeerTransport::look_at_time() {
    const Milliseconds now = clock_.now().monotonic;
    std::vector<std::shared_ptr<Connection>> late;
    bool pending = false;
    for (const auto& [number, connection] : links_) {
        if (connection->due == Milliseconds{0}) continue;
        if (now >= connection->due)
            late.push_back(connection);
        else
            pending = true;
    }
    for (const auto& connection : late) connection->on_lost("it does not answer in time");
    if (pending || !late.empty()) timer_.arm_at_latest(now + kPeerLookInterval, now);
}

}  // namespace lvt::broker
