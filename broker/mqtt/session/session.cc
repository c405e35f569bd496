#include "broker/mqtt/session/session.h"

#include "broker/auth/backend_outage.h"
#include "broker/auth/token_text.h"
#include "broker/core/api/tls_peer.h"
#include "broker/mqtt/mapping/names.h"
#include "broker/mqtt/session/traits.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace lvt::broker::mqtt {
namespace {

/// A connection that has not been accepted yet reads so much while its will is stored.
constexpr std::size_t kEarlyInputBytes = 4096;
constexpr std::size_t kLookAheadBytesMax = std::size_t{1024} * 1024;
constexpr Milliseconds kSearchInterval{1'000};
/// The core may send no more confirms after it has ended the session, and a stop is waiting.
constexpr Milliseconds kDismissalTimeout{1'000};
/// This suffices to handle the input that has waited. The next connection waits meanwhile.
constexpr Milliseconds kEvictionDelay{1'500};
/// An evicted connection has no more input in its socket if nothing happens for this long.
constexpr Milliseconds kEvictionSilence{200};

}  // namespace

Session::Session(SessionParts parts, const MqttConfig& config, Host& host)
    : SocketSession(context_), context_(std::move(parts), config, host) {}

// Input.

void Session::take_input(ByteView input) {
    last_received_ = context_.now.monotonic;
    if (state_ > State::running) return;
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
            if (state_ == State::claiming && std::exchange(handshake_->awaits_admission, false))
                continue_claim();
            return;
        case Notice::evicted:
            if (!evicted_at_) evicted_at_ = context_.now.monotonic;
            // The input that has waited is still handled, and may end with a DISCONNECT.
            if (state_ == State::running && queues_.stop_ending_groups()) return;
            if (state_ == State::storing_will) return accept();
            if (state_ != State::running || !context_.is_busy) evict();
            return;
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
        case Notice::exchange_recreated:
            needs_rebinding_ = true;
            return;
        case Notice::group_is_kept:
        case Notice::group_is_abandoned:
            if (state_ == State::running) queues_.on_group(notice == Notice::group_is_abandoned);
            return;
    }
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

// ---- From CONNECT to CONNACK

namespace {

/// A client may give up, and connect again, if its session takes longer than this to start.
constexpr Milliseconds kSlowStart{200};
/// A CONNECT that is read within this time after a pause may have waited during the pause.
constexpr Milliseconds kBacklogTime{10'000};
/// This suffices to read a socket to its end, if the client has closed it.
constexpr Milliseconds kEndOfSocketWait{200};
/// A claim takes longer than this only if a node hangs, and its client may then give up.
constexpr Milliseconds kSlowClaim{2'000};
constexpr Milliseconds kLockedQueueRetry{200};
/// The connection of another user may just be ending, so a claim is tried this often.
constexpr int kForeignClaimsMax = 5;
/// The ID is part of each message of a client that uses No Local.
constexpr std::size_t kClientIdBytesMax = 4096;

ByteView protocol_name(Version version, bool is_websocket) {
    const ByteView name = version == Version::v5     ? "Web MQTT 5-0"
                          : version == Version::v3_1 ? "Web MQTT 3-1-0"
                                                     : "Web MQTT 3-1-1";
    return name.substr(is_websocket ? 0 : 4);
}

amqp::Table client_properties_of(ByteView client_id, const Properties& properties) {
    amqp::Table user_properties;
    properties.for_each([&](const Property& one) {
        if (one.id == PropertyId::user_property)
            user_properties.add_string(ShortView::cut(one.name), one.text);
    });
    amqp::Table out;
    out.add_string("client_id", client_id);
    if (!user_properties.empty()) out.add_table("user_property", user_properties);
    return out;
}

}  // namespace

void Session::handle(const ConnectPacket& packet) {
    const Properties& properties = packet.properties;
    handshake_ = std::make_unique<Handshake>();
    handshake_->deadline = context_.deadline;
    handshake_->checked_at = std::max(context_.now.monotonic - kBacklogTime, Milliseconds(0));
    handshake_->clean_start = packet.clean_start;
    if (properties.text(PropertyId::authentication_method))
        return context_.fail(
            Reason::bad_authentication_method, "extended authentication is not supported");
    if (!accept_client_id(packet)) return;
    if (packet.will) {
        if (!ShortText::key_of(packet.will->topic, context_.config))
            return context_.fail(
                Reason::topic_name_invalid, "the will's topic has more than 255 bytes");
        if (packet.will->properties.bytes().size() > kPropertyBytesMax)
            return context_.fail(
                Reason::packet_too_large, "the will's properties have more than 48 KiB");
        will_ = std::make_unique<Will>(context_.client_id, *packet.will);
    }
    std::optional<LoginRequest> login = credentials_of(packet);
    if (!login)
        return context_.fail(Reason::bad_credentials, "the credentials are missing or incomplete");

    const std::uint32_t v3_expiry_s = packet.clean_start ? 0 : MqttConfig::kNeverExpires;
    handshake_->requested_expiry_s = context_.version == Version::v5
                                         ? properties.number(PropertyId::session_expiry).value_or(0)
                                         : v3_expiry_s;
    is_transient_ = handshake_->requested_expiry_s == 0;
    queues_.set_expiry_s(handshake_->requested_expiry_s);
    outbox_.set_limits(properties);
    is_bridge_ = packet.is_bridge;
    keep_alive_s_ = packet.keep_alive_s;
    handshake_->client_properties = client_properties_of(context_.client_id, properties);
    login->protocol = protocol_name(context_.version, context_.peer.is_websocket);
    login->traits = kMqttTraits;
    login->client_id = context_.client_id;
    login->vhost = handshake_->vhost;
    context_.log_in(std::move(*login));
    state_ = State::logging_in;
}

bool Session::accept_client_id(const ConnectPacket& packet) {
    const TlsPeer* const tls = context_.peer.tls.get();
    const char* problem = nullptr;
    if (packet.client_id.size() > kClientIdBytesMax)
        problem = "the client ID has more than 4096 bytes";
    else if (packet.client_id.empty() && !packet.clean_start && context_.version != Version::v5)
        problem = "a persistent session needs a client ID";
    else if (context_.config.client_id_is_subject && tls && packet.client_id != tls->subject)
        problem = "the client ID is not the subject of the certificate";
    if (problem) {
        context_.fail(Reason::client_id_not_valid, problem);
        return false;
    }
    handshake_->has_generated_id = packet.client_id.empty();
    context_.client_id =
        packet.client_id.empty() ? context_.random.name() : Bytes(packet.client_id);
    return true;
}

/// It also chooses the virtual host.
std::optional<LoginRequest> Session::credentials_of(const ConnectPacket& packet) {
    const MqttConfig& config = context_.config;
    const PeerInfo& peer = context_.peer;
    const SessionOptions& options = context_.options;
    LoginRequest login;
    login.mechanism = "PLAIN";
    if (packet.user && packet.password) {
        login.user = *packet.user;
        login.password = *packet.password;
    } else if (packet.user || packet.password) {
        return std::nullopt;
    } else if (config.certificate_login && peer.tls && !peer.tls->login.empty()) {
        login.user = peer.tls->login;
        login.mechanism = "EXTERNAL";
        login.by_certificate = true;
    } else {
        login.user = config.default_user.value_or(options.anonymous_user);
        login.password = config.default_password.value_or(options.anonymous_password);
        if (!config.allows_anonymous || login.user == "none") return std::nullopt;
    }
    const ByteView port = ByteView(peer.local_address).substr(peer.local_address.rfind(':') + 1);
    std::optional<Bytes> vhost;
    if (login.by_certificate) vhost = context_.host.mapped_vhost(kVhostsByCertificate, login.user);
    if (!vhost) vhost = context_.host.mapped_vhost(kVhostsByPort, port);
    const std::size_t colon = login.user.rfind(':');
    if (colon != Bytes::npos && !config.ignores_colons && !(login.by_certificate && vhost)) {
        vhost = login.user.substr(0, colon);
        login.user.erase(0, colon + 1);
    }
    handshake_->vhost = vhost.value_or(config.vhost);
    return login;
}

void Session::apply(const LoginDecided& decided) {
    if (state_ != State::logging_in) return;
    if (!decided.accepted) {
        return context_.fail(
            decided.is_unavailable ? Reason::server_unavailable : Reason::bad_credentials,
            fmt::format(
                "login of user '{}' refused: {}",
                loggable_user(context_.core.user()),
                *decided.reason));
    }
    VhostRequest request;
    request.vhost = handshake_->vhost;
    request.client_properties = std::move(handshake_->client_properties);
    request.heartbeat_s = keep_alive_s_;
    request.client_id = context_.client_id;
    context_.open_vhost(std::move(request));
}

void Session::refuse_vhost(const amqp::AmqpError& error) {
    const ByteView text = error.text;
    Reason reason = Reason::quota_exceeded;
    if (error.code == amqp::ReplyCode::connection_forced)
        reason = Reason::server_unavailable;
    else if (text.ends_with("not found"))
        reason = Reason::bad_credentials;
    else if (text.find("limit") == ByteView::npos && text.find("refused") != ByteView::npos)
        reason = Reason::not_authorized;
    context_.fail(reason, error.reply_text());
}

void Session::apply(const VhostOpened& /*opened*/) {
    if (state_ != State::logging_in) return;
    context_.write_log(
        LogLevel::info,
        fmt::format("user '{}' opens vhost '{}'", context_.core.user(), handshake_->vhost));
    renew_deadline();
    handshake_->slow_at = context_.now.monotonic + kSlowStart;
    state_ = State::claiming;
    continue_claim();
}

void Session::continue_claim() {
    // The kernel accepts connections for a node that hangs. If their clients have gone elsewhere
    // meanwhile, these connections must not take the sessions back.
    const Milliseconds now = context_.now.monotonic;
    if (context_.host.has_paused(std::exchange(handshake_->checked_at, now), now)) {
        handshake_->listens_for_end = true;
        return wait_at_most(kEndOfSocketWait);
    }
    if (!context_.claimed_key.empty()) return open();
    context_.deadline = handshake_->deadline;
    Bytes key = ClientName{context_.client_id, handshake_->vhost}.key();
    const Bytes& user = context_.core.user();
    if (!handshake_->may_claim && !handshake_->has_generated_id)
        return context_.host.check_user(std::move(key), context_.address(), user);
    context_.claimed_key = key;
    context_.host.claim(std::move(key), context_.address(), user, handshake_->has_generated_id);
    handshake_->awaits_admission = true;
    wait_at_most(kSlowClaim);
}

void Session::on_foreign_client_id() {
    if (state_ != State::claiming || ++handshake_->refusals == kForeignClaimsMax)
        return context_.fail(Reason::not_authorized, Bytes(kForeignClientId));
    if (!context_.claimed_key.empty())
        context_.host.release(std::exchange(context_.claimed_key, {}), context_.address(), {});
    handshake_->may_claim = handshake_->awaits_admission = false;
    wait_at_most(kLockedQueueRetry);
}

void Session::renew_deadline() {
    if (handshake_->deadline)
        handshake_->deadline = context_.now.monotonic + context_.config.login_timeout.value_or(
                                                            context_.options.handshake_timeout);
    context_.deadline = handshake_->deadline;
}

void Session::wait_at_most(Milliseconds time) {
    const Milliseconds at = context_.now.monotonic + time;
    context_.deadline = std::min(at, handshake_->deadline.value_or(at));
}

void Session::on_handshake_timer() {
    if (state_ == State::claiming && context_.deadline != handshake_->deadline) {
        // The client may give up by now. One that has sent packets wants them handled.
        handshake_->listens_for_end |= input_.empty();
        context_.deadline = handshake_->deadline;
        if (!handshake_->awaits_admission) continue_claim();
        return;
    }
    if (state_ == State::storing_will && !std::exchange(handshake_->is_slow, true))
        return renew_deadline();
    // A client that has sent nothing is a probe.
    if (context_.stats->recv_oct == 0) return end();
    if (state_ == State::connecting) {
        context_.write_log(LogLevel::warning, "the CONNECT has timed out");
        return end();
    }
    context_.fail(Reason::server_unavailable, "the login or the session's start has timed out");
}

void Session::open() {
    state_ = State::opening;
    context_.deadline = handshake_->deadline;
    // A generated client ID has no earlier session.
    const auto start = handshake_->has_generated_id ? SessionQueues::Start::first
                       : handshake_->clean_start    ? SessionQueues::Start::clean
                                                    : SessionQueues::Start::resumed;
    queues_.open(start, [this](const StoredSession* stored) {
        if (!stored) {
            state_ = State::claiming;
            return wait_at_most(kLockedQueueRetry);
        }
        handshake_->stored = *stored;
        store_will();
    });
}

void Session::store_will() {
    const auto go_on = [this](bool stores) {
        if (!stores) {
            if (!handshake_->has_generated_id)
                context_.host.cancel_will(context_.claimed_key, context_.address());
            return accept();
        }
        state_ = State::storing_will;
        will_->is_being_stored = true;
        context_.host.store_will(context_.claimed_key, context_.address(), will_->record());
        wait_at_most(std::max(handshake_->slow_at - context_.now.monotonic, Milliseconds(0)));
    };
    will_ ? will_->prepare(context_, queues_.expiry_s(), go_on) : go_on(false);
}

void Session::accept() {
    const StoredSession& stored = handshake_->stored;
    state_ = State::running;
    context_.link.finish_handshake();
    Bytes properties;
    if (handshake_->has_generated_id)
        append_property(properties, {PropertyId::assigned_client_id, 0, context_.client_id});
    if (queues_.expiry_s() != handshake_->requested_expiry_s)
        append_property(properties, {PropertyId::session_expiry, queues_.expiry_s()});
    if (const std::uint16_t aliases = context_.config.topic_aliases_max)
        append_property(properties, {PropertyId::topic_alias_maximum, aliases});
    append_property(properties, {PropertyId::receive_maximum, Inbox::kReceiveMax});
    const auto bytes_max = static_cast<std::uint32_t>(packet_bytes_max());
    append_property(properties, {PropertyId::maximum_packet_size, bytes_max});
    context_.answer(encode_connack(context_.version, Reason::success, stored.exists, properties));
    inbox_.restore(stored);
    outbox_.restore(stored);
    handshake_.reset();
    context_.deadline.reset();
    last_received_ = context_.now.monotonic;
    if (keep_alive_s_ > 0) check_keep_alive();
}

// ---- The end of a connection, and its will

namespace {

constexpr Milliseconds kOversizeLinger{1'000};
constexpr Milliseconds kDrainTimeout{10'000};

}  // namespace

void Session::close_with(ChannelId /*channel*/, const amqp::AmqpError& error) {
    context_.fail(error);
    finish_event();
}

void Session::cancel_consumer(ChannelId /*channel*/, const Bytes& /*tag*/) {
    apply(ConsumerCancelled{});
    finish_event();
}

void Session::accept_before_end() {
    if (state_ == State::storing_will) accept();
}

void Session::report_failure() {
    accept_before_end();
    const auto& [reason, text] = *context_.failure;
    const bool is_orderly =
        reason == Reason::session_taken_over || reason == Reason::server_shutting_down;
    context_.write_log(is_orderly ? LogLevel::info : LogLevel::warning, text);
    context_.report_error(ChannelId(0), amqp_error_of(*context_.failure));
    Milliseconds linger = reason == Reason::packet_too_large ? kOversizeLinger : Milliseconds(0);
    if (state_ == State::running) {
        context_.answer(encode_disconnect(context_.version, reason));
    } else {
        context_.answer(encode_connack(context_.version, connack_reason(reason)));
        // A connection gets one attempt, and holds its admission for the delay, as in AMQP.
        if (state_ == State::logging_in && reason == Reason::bad_credentials)
            linger = context_.options.login_failure_delay;
    }
    end(linger);
}

void Session::on_disconnect() {
    has_lost_socket_ = true;
    accept_before_end();
    if (state_ < State::running) end();
    if (state_ == State::running) context_.deadline = context_.now.monotonic + kDrainTimeout;
    finish_event();
    if (state_ == State::ended) context_.deadline.reset();
}

void Session::end(Milliseconds linger) {
    if (state_ != State::running) will_.reset();
    // The inbox sends nothing after a failure, and nothing may follow a DISCONNECT.
    context_.fail(Reason::success, {});
    const Milliseconds now = context_.now.monotonic;
    state_ = State::draining;
    next_search_.reset();
    context_.deadline = now + kDrainTimeout;
    if (awaits_answers()) return;
    close_in_core();
    lingers_ = linger > Milliseconds(0);
    if (lingers_) context_.deadline = now + linger;
}

bool Session::awaits_answers() const {
    return (will_ && will_->awaits_record()) || inbox_.has_unrecorded_publishes();
}

void Session::close_in_core() {
    state_ = State::ended;
    context_.deadline = context_.now.monotonic + context_.options.close_timeout;
    if (!context_.core.is_active()) return;
    // The following commands are the session's own, and must run even behind a lost publish.
    context_.core.submit(ErrorAnswered{context_.core.id(), kPublishChannel});
    context_.link.begin_close();
    if (will_) {
        will_->limit_delay(queues_.expiry_s());
        will_->is_published = will_->publish(inbox_);
    }
    queues_.close();
    if (will_) will_->check_again(context_);
    context_.core.close(outbox_.close());
}

void Session::on_closed_in_core(const SessionClosed& closed) {
    // The record stays for the table's leader if the publish has failed.
    const bool has_failed = closed.denial && ByteView(closed.denial) == SessionClosed::kWillDropped;
    if (will_ && will_->is_published && !has_failed) will_.reset();
    if (context_.claimed_key.empty()) return;
    context_.host.release(
        std::exchange(context_.claimed_key, {}),
        context_.address(),
        will_ ? std::optional(will_->record()) : std::nullopt);
}

}  // namespace lvt::broker::mqtt
