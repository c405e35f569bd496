#include "broker/session/socket_session.h"

#include <algorithm>
#include <tuple>

namespace lvt::broker {

SocketContext::SocketContext(SessionParts parts, std::optional<Milliseconds> login_timeout)
    : options(parts.options),
      pool(parts.pool),
      random(parts.random),
      log(parts.log),
      peer(std::move(parts.peer)),
      lane(parts.lane),
      now(parts.now),
      core(parts.id, parts.commands),
      bodies(options.bodies) {
    const Milliseconds timeout = login_timeout.value_or(options.handshake_timeout);
    if (timeout > Milliseconds(0)) deadline = now.monotonic + timeout;
}

void SocketContext::log_in(LoginRequest request) {
    request.peer = peer.address;
    request.local = peer.local_address;
    request.loopback = peer.loopback;
    request.stats = stats;
    Bytes().swap(peer.authorization);
    core.log_in(std::move(request));
}

void SocketContext::open_vhost(VhostRequest request) {
    request.tls = peer.tls;
    core.open_vhost(std::move(request));
}

void SocketContext::answer(ByteView bytes) {
    if (output.size() > kOutputAheadBytes) unread_answers += bytes.size();
    if (!bytes.empty()) output.append(bytes);
}

std::size_t SocketSession::reserve_input(std::size_t wanted) {
    if (discards_input()) return wanted;
    return socket_.bodies.reserve(wanted, [this] { return has_unacked(); });
}

void SocketSession::on_bytes(ByteView input, Time now) {
    socket_.now = now;
    ConnectionStats::add(socket_.stats->recv_oct, input.size());
    ConnectionStats::add(socket_.stats->recv_cnt, 1);
    take_input(input);
}

std::size_t SocketSession::on_effects(std::span<LaneEffect> effects, Time now) {
    socket_.now = now;
    CoreClient& core = socket_.core;
    const Deliver* const first = std::get_if<Deliver>(&effects.front());
    if (!first) {
        const bool was_open = core.is_open();
        core.observe(effects.front());
        if (core.is_open() && !was_open) {
            socket_.peer.admission.reset();
            socket_.deadline.reset();
        }
        take_effect(effects.front());
        return 1;
    }
    const auto consumer = std::tuple(first->session, first->channel, first->slot);
    std::size_t count = 0;
    for (const LaneEffect& effect : effects) {
        const Deliver* const one = std::get_if<Deliver>(&effect);
        if (!one || std::tie(one->session, one->channel, one->slot) != consumer) break;
        core.observe(*one);
        ++count;
    }
    take_deliveries(effects.first(count));
    return count;
}

bool SocketSession::skip_delivery(const Deliver& delivery) {
    if (!skip(delivery)) return false;
    socket_.core.observe(delivery);
    return true;
}

void SocketSession::end_of_turn(Time now) {
    socket_.now = now;
    socket_.bodies.settle();
    if (socket_.bodies.has_credit()) close_if_stalled();
    flush();
    socket_.stats->send_pend.store(socket_.output.size(), std::memory_order_relaxed);
    // A protocol closes the session itself if it has unsent deliveries to report.
    if (socket_.core.is_active() && has_ended()) socket_.core.close({});
    socket_.core.end_of_turn();
}

void SocketSession::close_if_stalled() {
    const CoreClient& core = socket_.core;
    if (!core.is_active() ||
        !socket_.bodies.must_close(wants_read() && core.blocked_reason().empty()))
        return;
    close_with(
        ChannelId(0),
        {amqp::ReplyCode::resource_error,
         "low on memory, and a body or a transaction is not completed"});
    socket_.bodies.settle();
}

void SocketSession::on_timer(Time now) {
    socket_.now = now;
    socket_.deadline && *socket_.deadline <= now.monotonic ? on_deadline() : on_tick();
}

void SocketSession::on_deadline() {
    socket_.deadline.reset();
    on_disconnect();
}

void SocketSession::on_socket_closed(Time now) {
    socket_.now = now;
    on_disconnect();
}

void SocketSession::consume_output(std::size_t size, Time now) {
    if (size == 0) return;
    socket_.now = now;
    ConnectionStats::add(socket_.stats->send_oct, size);
    ConnectionStats::add(socket_.stats->send_cnt, 1);
    on_sent();
    socket_.output.consume(size);
    if (socket_.has_room()) socket_.unread_answers = 0;
    socket_.stats->send_pend.store(socket_.output.size(), std::memory_order_relaxed);
}

bool SocketSession::wants_read() {
    if (socket_.unread_answers > socket_.unread_answers_max) return false;
    if (discards_input()) return true;
    return accepts_input() && !socket_.core.is_throttled() &&
           socket_.bodies.can_read([this] { return has_unacked(); });
}

std::optional<Milliseconds> SocketSession::next_deadline() const {
    const std::optional<Milliseconds> tick = next_tick();
    if (!tick || !socket_.deadline) return tick ? tick : socket_.deadline;
    return std::min(*tick, *socket_.deadline);
}

}  // namespace lvt::broker
