// These parts of Session handle input, effects and timers.
#include "broker/mqtt/session/session.h"

#include "broker/auth/backend_outage.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker::mqtt {
namespace {

/// A connection that has not been accepted yet reads so much while its will is stored.
constexpr std::size_t kEarlyInputBytes = 4096;
constexpr std::size_t kLookAheadBytesMax = std::size_t{1024} * 1024;
constexpr Milliseconds kSearchInterval{1'000};
/// The core may send no more confirms after it has ended the session, and a stop is waiting.
constexpr Milliseconds kDismissalTimeout{1'000};
/// This suffices to handle the input that has waited, while the next connection still waits.
constexpr Milliseconds kEvictionDelay = kClaimTimeout / 2;
/// An evicted connection has no more input in its socket if nothing happens for this long.
constexpr Milliseconds kEvictionSilence{200};

}  // namespace

Session::Session(SessionParts parts, const MqttConfig& config, Host& host)
    : SocketSession(context_), context_(std::move(parts), config, host) {}

// Input.

void Session::take_input(ByteView input) {
    last_received_ = context_.now.monotonic;
    if (state_ > State::running) return;
    verify_after_pause();
    if (input_.empty()) {
        input_ = read_packets(input);
    } else {
        input_.append(input);
        read_buffered();
    }
    finish_event();
}

bool Session::accepts_input() const {
    if (state_ >= State::claiming && state_ < State::running && handshake_->listens_for_end)
        return input_.size() < kLookAheadBytesMax;
    // The will of an attempt that has failed must precede the client's next connection.
    if (state_ == State::storing_will && handshake_->is_slow && context_.host.is_clustered())
        return input_.size() < kEarlyInputBytes && !has_waiting_disconnect_;
    if (!looks_ahead()) return takes_packets() && !is_throttled_ && !inbox_.is_full();
    // The end of the socket would discard the publishes before a DISCONNECT.
    return state_ == State::running && !has_waiting_disconnect_ &&
           input_.size() < kLookAheadBytesMax;
}

void Session::scan_for_disconnect() {
    while (scanned_bytes_ < input_.size() && !has_waiting_disconnect_) {
        const auto header = read_fixed_header(ByteView(input_).substr(scanned_bytes_));
        if (!header || header->header_size == 0) return;
        has_waiting_disconnect_ = header->type == PacketType::disconnect;
        scanned_bytes_ += header->packet_size();
    }
}

void Session::verify_after_pause() {
    const Milliseconds now = context_.now.monotonic;
    if (context_.epoch == 0 || state_ != State::running || context_.is_busy ||
        !context_.host.has_paused(verified_at_, now))
        return;
    context_.is_busy = true;
    queues_.verify_epoch([this, now] {
        verified_at_ = now;
        context_.is_busy = false;
    });
}

std::size_t Session::packet_bytes_max() const {
    const MqttConfig& config = context_.config;
    if (state_ == State::connecting) return config.connect_bytes_max;
    return std::min<std::uint64_t>(config.packet_bytes_max, context_.options.max_message_size);
}

ByteView Session::read_packets(ByteView input) {
    while (!input.empty() && takes_packets()) {
        const std::optional<FixedHeader> header = read_fixed_header(input);
        if (header && header->header_size == 0) break;
        if (!header) {
            context_.fail(Reason::malformed_packet, "the size of a packet is malformed");
        } else if ((header->type == PacketType::connect) != (state_ == State::connecting)) {
            context_.fail(
                Reason::protocol_error, "CONNECT must be the first packet, and only that");
        } else if (header->packet_size() > packet_bytes_max()) {
            context_.fail(
                Reason::packet_too_large,
                fmt::format(
                    "a packet has {} bytes, and the limit is {}",
                    header->packet_size(),
                    packet_bytes_max()));
        } else if (header->packet_size() > input.size()) {
            break;
        } else {
            const ByteView body = input.substr(header->header_size, header->body_size);
            input.remove_prefix(header->packet_size());
            ClientPacket packet = decode_packet(*header, body, context_.version);
            std::visit([this](auto& one) { handle(one); }, packet);
        }
    }
    has_waiting_input_ = !input.empty() && !takes_packets();
    return input;
}

void Session::read_buffered() {
    const ByteView rest = read_packets(input_);
    if (rest.size() == input_.size()) return;
    Bytes(rest).swap(input_);
    scanned_bytes_ = 0;
    has_waiting_disconnect_ = false;
}

void Session::finish_event() {
    if (needs_rebinding_ && may_deliver()) {
        needs_rebinding_ = false;
        queues_.rebind();
    }
    if (looks_ahead() || state_ == State::storing_will) scan_for_disconnect();
    if (has_waiting_input_ && takes_packets()) {
        last_received_ = context_.now.monotonic;
        read_buffered();
    }
    if (context_.failure && state_ <= State::running) report_failure();
    if (has_lost_socket_) {
        if (state_ == State::running && !context_.is_busy) end();
        context_.output.clear();
        lingers_ = false;
    }
    if (state_ == State::running && evicted_at_) {
        const Milliseconds wait = context_.is_busy ? kEvictionDelay : kEvictionSilence;
        context_.deadline = std::min(*evicted_at_ + kEvictionDelay, context_.now.monotonic + wait);
    }
    if (state_ == State::draining && !awaits_answers()) close_in_core();
    if (state_ > State::running) Bytes().swap(input_);
    // A subscriber must get in while blocked publishers hold all credit.
    const auto next = input_.empty() ? std::nullopt : read_fixed_header(input_);
    const bool is_charged = (next && next->type == PacketType::publish) || looks_ahead() ||
                            input_.size() > context_.config.connect_bytes_max;
    context_.bodies.set(is_charged ? input_.size() : 0);
}

void Session::handle(Failure& failure) { context_.fail(failure.reason, std::move(failure.text)); }

void Session::handle(const AckPacket& packet) {
    packet.type == PacketType::pubrel ? inbox_.on_release(packet.id) : outbox_.on_ack(packet);
}

void Session::handle(SubscribePacket& packet) {
    // A bridge must not get back what it has forwarded, and passes the retain flag on.
    for (SubscribePacket::Entry& entry : packet.entries) {
        if (!is_bridge_ || entry.filter.starts_with("$share/")) continue;
        entry.options.no_local = entry.options.retain_as_published = true;
    }
    queues_.subscribe(packet);
}

void Session::handle(const PingPacket& /*packet*/) { context_.answer(kPingResponse); }

void Session::handle(const DisconnectPacket& packet) {
    if (is_transient_ && packet.session_expiry_s.value_or(0) > 0)
        return context_.fail(Reason::protocol_error, "DISCONNECT extends a session without expiry");
    if (packet.session_expiry_s) queues_.set_expiry_s(*packet.session_expiry_s);
    if (packet.reason == Reason::success) will_.reset();
    has_disconnected_ = true;
    end();
}

// Effects.

void Session::take_deliveries(std::span<LaneEffect> deliveries) {
    for (LaneEffect& effect : deliveries) {
        if (state_ == State::ended) return;
        auto& delivery = std::get<Deliver>(effect);
        if (delivery.slot != kTableSlot || state_ >= State::running) {
            outbox_.on_delivery(std::move(delivery));
            continue;
        }
        if (queues_.is_reading()) queues_.on_entry(*delivery.message);
        finish_event();
    }
}

void Session::take_effect(const LaneEffect& effect) {
    if (const auto* const closed = std::get_if<SessionClosed>(&effect))
        on_closed_in_core(*closed);
    else if (state_ < State::ended)
        std::visit([this](const auto& one) { apply(one); }, effect);
    else if (Will::is_refusal(effect))
        will_.reset();
    finish_event();
}

void Session::apply(const Confirm& confirm) {
    if (confirm.channel == ChannelId(0))
        on_notice(static_cast<Notice>(confirm.first));
    else if (confirm.channel == kPublishChannel)
        inbox_.on_confirm(confirm);
    else if (state_ <= State::running)
        context_.link.on_confirm(confirm);
}

void Session::apply(const Reply& reply) {
    if (state_ > State::running) return;
    if (state_ == State::opening) renew_deadline();
    context_.link.on_reply(reply);
}

void Session::apply(const Throttle& throttle) {
    last_received_ = context_.now.monotonic;
    // The session applies the throttle in accepts_input(), because of looks_ahead().
    is_throttled_ = throttle.on;
    context_.core.observe(Throttle{throttle.session, false});
}

void Session::on_notice(Notice notice) {
    switch (notice) {
        case Notice::may_claim:
            if (state_ == State::claiming && !std::exchange(handshake_->may_claim, true))
                continue_claim();
            return;
        case Notice::foreign_client_id:
            return on_foreign_client_id();
        case Notice::table_unavailable:
            return context_.fail(Reason::server_unavailable, "the stored session cannot be read");
        case Notice::admitted:
            if (state_ == State::claiming) continue_claim();
            return;
        case Notice::evicted:
            if (!evicted_at_) evicted_at_ = context_.now.monotonic;
            // The input that has waited is still handled, and may end with a DISCONNECT.
            if (state_ == State::running && queues_.stop_ending_groups()) return;
            if (!holds_input()) return evict();
            return accept_before_end();
        case Notice::will_stored:
        case Notice::will_not_stored:
            if (!will_) return;
            will_->is_being_stored = false;
            will_->is_stored = notice == Notice::will_stored;
            if (state_ != State::storing_will) return;
            if (will_->is_stored) return accept();
            state_ = State::opening;
            return context_.fail(
                Reason::server_unavailable,
                "the will cannot be stored: memory or disk is full, or the cluster is unavailable");
        case Notice::will_confirmed:
            will_check_ = WillCheck::confirmed;
            return;
        case Notice::will_in_doubt:
            will_check_ = WillCheck::in_doubt;
            return;
        case Notice::node_was_lost:
            return context_.fail(
                Reason::unspecified_error,
                "the cluster had lost this node, so the will is published");
        case Notice::exchange_recreated:
            needs_rebinding_ = true;
            return;
        case Notice::group_is_kept:
        case Notice::group_is_abandoned:
            if (state_ == State::running) queues_.on_group(notice == Notice::group_is_abandoned);
            return;
    }
}

bool Session::holds_input() const {
    const bool waits =
        state_ == State::storing_will || (state_ == State::running && context_.is_busy);
    // A change of subscriptions, or input from before a pause, could reach the next connection's
    // session.
    return waits && !queues_.is_changing() &&
           !context_.host.has_paused(verified_at_, context_.now.monotonic);
}

void Session::evict() {
    context_.fail(Reason::session_taken_over, "another connection has the same client ID");
}

void Session::apply(const ChannelFailed& failed) {
    if (failed.channel == kPublishChannel) {
        inbox_.abandon();
        outbox_.on_publish_lost();
    }
    if (failed.channel == kConsumeChannel) outbox_.on_channel_failed();
    const CoreLink::Done done = context_.link.on_failure(failed.channel);
    if (state_ > State::running) return;
    // After a refusal, a session starts without its queue or drops a stored subscription. The
    // failure of a login backend must do neither.
    if (is_backend_outage(failed.error->text)) {
        context_.fail(Reason::server_unavailable, failed.error->reply_text());
        if (state_ < State::running) return;
    }
    if (done) done(&*failed.error);
    if (!done || (failed.channel == kConsumeChannel && state_ == State::running))
        context_.fail(*failed.error);
}

void Session::apply(const SessionFailed& failed) {
    if (state_ == State::logging_in) return refuse_vhost(*failed.error);
    context_.fail(*failed.error);
    const bool is_forced = failed.error->code == amqp::ReplyCode::connection_forced;
    // After any other error the core drops the session's commands, so no publish can finish.
    if (!is_forced) inbox_.abandon();
    if (state_ <= State::running) report_failure();
    if (state_ != State::draining) return;
    if (!failed.is_dismissal && !is_forced) return close_in_core();
    context_.deadline = context_.now.monotonic + kDismissalTimeout;
}

void Session::apply(const ConsumerCancelled& /*cancelled*/) {
    context_.fail(Reason::unspecified_error, "a queue of the session is deleted or unavailable");
}

// Output.

void Session::flush() {
    if (state_ > State::running) return;
    if (may_deliver()) {
        outbox_.erase_completed();
        outbox_.send();
        if (!next_search_ && outbox_.awaits_earlier())
            next_search_ = context_.now.monotonic + kSearchInterval;
        context_.link.close_idle_channels();
    }
}

// Timers.

void Session::on_deadline() {
    if (state_ < State::running) {
        on_handshake_timer();
    } else if (state_ == State::running && evicted_at_) {
        evict();
    } else if (state_ == State::running) {
        has_lost_socket_ ? end() : check_keep_alive();
    } else if (state_ == State::draining) {
        close_in_core();
    } else if (std::exchange(lingers_, false)) {
        context_.deadline = context_.now.monotonic + context_.options.close_timeout;
    } else {
        on_disconnect();
    }
    finish_event();
}

void Session::on_tick() {
    if (!next_search_ || context_.now.monotonic < *next_search_) return;
    next_search_.reset();
    if (may_deliver() && outbox_.awaits_earlier()) queues_.find_missing_deliveries();
}

void Session::check_keep_alive() {
    const Milliseconds now = context_.now.monotonic;
    // Silence means nothing while the broker has its own reason not to read.
    if (!wants_read() && context_.unread_answers <= context_.unread_answers_max)
        last_received_ = now;
    context_.deadline = last_received_ + Milliseconds(keep_alive_s_ * 1500);
    if (*context_.deadline <= now)
        context_.fail(Reason::keep_alive_timeout, "the keep-alive has timed out");
}

}  // namespace lvt::broker::mqtt
