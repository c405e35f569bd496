#include "broker/amqp/connection.h"

#include "broker/auth/token_text.h"
#include "broker/core/api/direct_login.h"
#include "broker/core/api/tls_peer.h"
#include "broker/session/sasl.h"
#include "protocol/amqp/fast_path.h"
#include "protocol/base/log_text.h"
#include "protocol/base/utf8.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <optional>
#include <utility>

namespace lvt::broker {
namespace {

using amqp::AmqpError;
using amqp::Frame;
using amqp::FrameType;
using amqp::ReplyCode;

/// How long a stream that cannot be understood any more is still read, so that the client sees why.
constexpr Milliseconds kLostStreamLinger{1'000};
/// Who goes on sending so much after connection.close does not listen.
constexpr std::uint64_t kUnheardMax = 256 * 1024 * 1024;
constexpr std::size_t kUnreadAnswersMax = 8 * 1024 * 1024;

template <class M>
AmqpError method_error(const M&, ReplyCode code, Bytes text) {
    return AmqpError{code, std::move(text), M::kClassId, M::kMethodId};
}

template <class M>
bool is_method(const Frame& frame) {
    constexpr std::uint32_t kIds = std::uint32_t{M::kClassId} << 16 | M::kMethodId;
    return frame.type == FrameType::method &&
           load_big_endian<std::uint32_t>(frame.payload.data()) == kIds;
}

}  // namespace

Channel& ChannelTable::get(SessionContext& session, std::uint16_t number) {
    if (number < kLowNumbers && number >= low_.size()) low_.resize(number + std::size_t{1});
    std::unique_ptr<Channel>& place = number < kLowNumbers ? low_[number] : high_[number];
    if (!place) place = std::make_unique<Channel>(session, number);
    return *place;
}

void ChannelTable::forget(std::uint16_t number) {
    if (number < low_.size()) low_[number].reset();
    else high_.erase(number);
}

void ChannelTable::clear() {
    low_.clear();
    if (!high_.empty()) high_.clear();
}

std::size_t ChannelTable::count_open() const {
    std::size_t count = 0;
    for (const auto& channel : low_) count += channel && channel->counts() ? 1 : 0;
    for (const auto& [number, channel] : high_) count += channel->counts() ? 1 : 0;
    return count;
}

Channel* ChannelTable::find_high(std::uint16_t number) const {
    const auto found = high_.find(number);
    return found == high_.end() ? nullptr : found->second.get();
}

std::vector<std::uint16_t> ChannelTable::high_numbers() const {
    std::vector<std::uint16_t> numbers;
    for (const auto& [number, channel] : high_) numbers.push_back(number);
    std::sort(numbers.begin(), numbers.end());
    return numbers;
}

std::unique_ptr<ProtocolSession> make_amqp_session(SessionParts parts) {
    return std::make_unique<Connection>(std::move(parts));
}

Connection::Connection(SessionParts parts)
    : SocketSession(session_),
      session_(std::move(parts)),
      decoder_(session_.options.initial_frame_max) {
    session_.unread_answers_max = kUnreadAnswersMax;
}

// Octets and frames.

void Connection::take_input(ByteView input) {
    heartbeat_.on_received(now());
    if (state_ == State::closing_by_broker && (unheard_bytes_ += input.size()) > kUnheardMax) {
        session_.output.clear();
        return end();
    }
    const std::size_t size_before = session_.output.size();
    if (holding())
        held_.append(input);
    else
        take(input);
    count_answers(size_before);
}

BodySpace Connection::body_space() {
    const auto body = decoder_.open_body();
    if (!body || body->bytes_left == 0 || state_ != State::running) return {};
    Channel* const channel = channels_.find(body->channel);
    return channel ? channel->body_space(body->bytes_left) : BodySpace{};
}

void Connection::take(ByteView input) {
    while (!input.empty()) {
        if (state_ == State::running && !mid_frame_ && take_fast(input)) continue;
        if (state_ == State::delayed || state_ == State::ended) return;
        if (state_ == State::header) {
            take_header(input);
            continue;
        }
        auto frame = decoder_.next(input);
        if (frame.has_error()) {
            if (state_ < State::running) return refuse_handshake(frame.error());
            if (state_ == State::lingering) return end();
            fail(frame.error());
            if (state_ == State::closing_by_broker) session_.deadline = now() + kLostStreamLinger;
            return;
        }
        mid_frame_ = !*frame || !(*frame)->ended;
        if (!*frame) return;
        on_frame(**frame);
        if (holding()) {
            held_.append(input);
            return;
        }
    }
}

void Connection::resume() {
    if (!held_.empty()) take(std::exchange(held_, {}));
}

void Connection::take_header(ByteView& input) {
    switch (header_decoder_.next(input)) {
        case amqp::ProtocolHeaderDecoder::Answer::need_more:
            return;
        case amqp::ProtocolHeaderDecoder::Answer::refused:
            session_.output.append(amqp::kProtocolHeader);
            return end();
        case amqp::ProtocolHeaderDecoder::Answer::accepted:
            break;
    }
    const SessionOptions& options = session_.options;
    const bool v0_8 = header_decoder_.asks_for_0_8();
    const Bytes& made = session_.peer.tls ? options.tls_start : options.plain_start;
    if (v0_8 || made.empty())
        session_.output.append(connection_start(options, v0_8, session_.peer.tls != nullptr));
    else
        session_.output.append(made);
    state_ = State::starting;
}

bool Connection::take_fast(ByteView& input) {
    constexpr std::size_t kIdsEnd = amqp::kFrameHeaderBytes + 4;
    constexpr std::uint32_t kBasic = std::uint32_t{amqp::kBasicClassId} << 16;
    if (input.size() < kIdsEnd) return false;
    const auto ids = load_big_endian<std::uint32_t>(input.data() + amqp::kFrameHeaderBytes);
    if (ids == (kBasic | amqp::BasicPublish::kMethodId)) return take_fast_publishes(input);
    if (ids == (kBasic | amqp::BasicAck::kMethodId)) return take_fast_ack(input);
    return false;
}

/// All that follow each other.
[[gnu::flatten]] bool Connection::take_fast_publishes(ByteView& input) {
    amqp::FusedPublish publish;
    Channel* channel = nullptr;
    // No publish has this number. Only an error changes a channel's state here.
    std::uint16_t number = 0;
    for (bool any = false;; any = true) {
        if (!amqp::parse_publish(input, session_.frame_max, publish)) return any;
        if (std::exchange(number, publish.channel) != publish.channel) {
            channel = channels_.find(number);
            if (!channel || channel->state() != Channel::State::open || channel->in_content())
                return any;
        }
        input.remove_prefix(publish.total_bytes);
        const auto result = channel->on_publish(publish);
        if (result.has_error()) {
            on_channel_error(*channel, result.error());
            return true;
        }
        publish.scan = {};
    }
}

bool Connection::take_fast_ack(ByteView& input) {
    const auto ack = amqp::parse_ack(input);
    if (!ack) return false;
    Channel* const channel = channels_.find(ack->channel);
    if (!channel || channel->state() != Channel::State::open || channel->in_content()) return false;
    // Who acks each message sends many of these in a row.
    const std::size_t count = ack->multiple ? 1 : amqp::count_acks(input, *ack);
    if (count > 1 && channel->on_acks(ack->delivery_tag, count)) {
        input.remove_prefix(count * ack->total_bytes);
        return true;
    }
    input.remove_prefix(ack->total_bytes);
    const auto result = channel->on_ack(ack->delivery_tag, ack->multiple);
    if (result.has_error()) on_channel_error(*channel, result.error());
    return true;
}

void Connection::on_frame(const Frame& frame) {
    if (frame.type == FrameType::heartbeat) return;
    switch (state_) {
        case State::running:
            break;
        case State::closing_by_client:
            if (frame.channel == 0 && is_method<amqp::ConnectionClose>(frame)) ++closes_;
            return;
        case State::closing_by_broker:
        case State::lingering: {
            if (frame.channel != 0) return;
            const auto method = amqp::decode_method(frame.payload);
            if (method) on_closing_method(*method);
            return;
        }
        default:
            return on_handshake_frame(frame);
    }
    if (frame.channel != 0) return on_channel_frame(frame);
    auto method = amqp::decode_method(frame.payload);
    if (method.has_error()) return fail(method.error());
    on_running_method(std::move(*method));
}

void Connection::on_channel_frame(const Frame& frame) {
    Channel* const channel = channels_.find(frame.channel);
    if (!channel || channel->state() == Channel::State::closed)
        return on_unopened_channel_frame(frame);
    if (channel->state() != Channel::State::open && is_method<amqp::ChannelCloseOk>(frame))
        session_.core.submit(ErrorAnswered{session_.core.id(), channel->id()});
    switch (channel->state()) {
        case Channel::State::open: {
            const auto result = channel->on_frame(frame);
            if (result.has_error()) on_channel_error(*channel, result.error());
            return;
        }
        case Channel::State::closing_by_broker:
            if (channel->openable() && is_method<amqp::ChannelOpen>(frame))
                return open_channel(frame.channel);
            if (is_method<amqp::ChannelOpen>(frame)) return second_open();
            if (is_method<amqp::BasicPublish>(frame) || is_method<amqp::TxCommit>(frame))
                session_.core.submit(PublishDiscarded{session_.core.id(), channel->id()});
            channel->on_frame_while_closing(frame);
            if (channel->forgettable()) channels_.forget(frame.channel);
            return;
        case Channel::State::closing_by_client:
            // Everything else may have been on its way.
            if (is_method<amqp::ChannelOpen>(frame)) second_open();
            return;
        case Channel::State::closed:
            return;
    }
}

void Connection::second_open() {
    fail(method_error(amqp::ChannelOpen{}, ReplyCode::channel_error, "second 'channel.open' seen"));
}

void Connection::on_unopened_channel_frame(const Frame& frame) {
    if (frame.type != FrameType::method) {
        return fail(AmqpError{
            ReplyCode::unexpected_frame, "expected method frame, got non method frame instead"});
    }
    const auto method = amqp::decode_method(frame.payload);
    if (method.has_error()) return fail(method.error());
    if (std::holds_alternative<amqp::ChannelOpen>(*method)) return open_channel(frame.channel);
    std::visit(
        [&](const auto& unexpected) {
            fail(method_error(unexpected, ReplyCode::channel_error, "expected 'channel.open'"));
        },
        *method);
}

void Connection::open_channel(std::uint16_t number) {
    const std::size_t count = channels_.count_open();
    if (channel_max_ != 0 && count >= channel_max_) {
        return fail(AmqpError{
            ReplyCode::not_allowed,
            fmt::format(
                "number of channels opened ({}) has reached the negotiated channel_max ({})",
                count,
                channel_max_)});
    }
    channels_.get(session_, number).open();
}

void Connection::on_running_method(amqp::Method&& method) {
    if (std::holds_alternative<amqp::ConnectionClose>(method)) return close_by_client();
    if (auto* const update = std::get_if<amqp::ConnectionUpdateSecret>(&method))
        return on_update_secret(std::move(*update));
    std::visit(
        [&](const auto& unexpected) {
            fail(method_error(
                unexpected,
                ReplyCode::channel_error,
                "unexpected method in connection state running"));
        },
        method);
}

void Connection::on_closing_method(const amqp::Method& method) {
    if (std::holds_alternative<amqp::ConnectionClose>(method))
        send_close_ok();
    else if (std::holds_alternative<amqp::ConnectionCloseOk>(method))
        end();
}

[[gnu::noinline]] void Connection::on_channel_error(Channel& channel, const AmqpError& error) {
    if (error.closes_connection()) return fail(error);
    log(LogLevel::debug,
        fmt::format("channel {} closed: {}", channel.number(), error.reply_text()));
    if (error.class_id == amqp::BasicPublish::kClassId &&
        error.method_id == amqp::BasicPublish::kMethodId)
        session_.core.submit(PublishDiscarded{session_.core.id(), channel.id()});
    channel.fail(error, false);
}

// Ends.

void Connection::fail(const AmqpError& error) {
    if (state_ < State::closing_by_client) close_by_broker(error);
}

void Connection::close_by_broker(const AmqpError& error) {
    log(LogLevel::warning, "closed: " + error.reply_text());
    session_.report_error(ChannelId(0), error);
    flush_confirms();
    close_in_core();
    amqp::ConnectionClose close;
    close.reply_code = static_cast<std::uint16_t>(error.code);
    close.reply_text = error.reply_text();
    close.class_id = error.class_id;
    close.method_id = error.method_id;
    send(close);
    heartbeat_.stop();
    state_ = State::closing_by_broker;
    session_.deadline = now() + session_.options.close_timeout;
}

void Connection::close_by_client() {
    state_ = State::closing_by_client;
    closes_ = 1;
    session_.stats->awaits_close_ok = true;
    session_.deadline.reset();
    if (session_.core.is_active()) return close_in_core();
    // Still in the handshake.
    send_close_ok();
    end();
}

void Connection::close_in_core() {
    if (!session_.core.is_active()) return;
    std::vector<SlotProgress> progress;
    channels_.for_each([&](const Channel& channel) { channel.append_progress(progress); });
    session_.core.close(std::move(progress));
    // With the barrier the client may still be told what was decided before it.
    if (state_ != State::closing_by_client) channels_.clear();
}

void Connection::linger() {
    // A client may have written more behind its close, or close from several threads: a socket closed here would answer that with
    // a reset, which can overtake close-ok.
    session_.core.pending().drop_all();
    channels_.clear();
    heartbeat_.stop();
    const Milliseconds longest = session_.options.close_timeout;
    const Milliseconds heartbeat = std::chrono::seconds(heartbeat_s_);
    session_.deadline = now() + (heartbeat_s_ > 0 ? std::min(heartbeat, longest) : longest);
    state_ = State::lingering;
}

void Connection::end() {
    session_.stats->awaits_close_ok = false;
    close_in_core();
    session_.core.pending().drop_all();
    channels_.clear();
    heartbeat_.stop();
    session_.deadline.reset();
    state_ = State::ended;
}

void Connection::end_after(Milliseconds delay) {
    end();
    state_ = State::delayed;
    session_.deadline = now() + delay;
}

void Connection::on_disconnect() {
    end();
    session_.output.clear();
}

void Connection::log(LogLevel level, ByteView text) {
    if (!session_.log.enabled(level)) return;
    Bytes line = joined({"connection ", session_.peer.address, ": ", text});
    for (char& octet : line)
        octet = static_cast<unsigned char>(octet) < ' ' || octet == '\x7f' ? '?' : octet;
    session_.log.write(level, line);
}

// What the driver asks.

void Connection::on_sent() {
    // A heartbeat is not what makes the next one needless.
    const bool only_heartbeat = std::exchange(heartbeat_queued_, false) &&
                                session_.output.size() == amqp::kHeartbeatFrame.size();
    if (!only_heartbeat) heartbeat_.on_sent();
}

std::optional<Milliseconds> Connection::next_tick() const {
    const std::optional<Milliseconds> look = heartbeat_.next_look();
    const std::optional<Milliseconds> wake_up = wake_ups_.next();
    return !look || (wake_up && *wake_up < *look) ? wake_up : look;
}

bool Connection::has_unacked() const {
    bool found = false;
    channels_.for_each([&](const Channel& channel) { found = found || channel.has_unacked(); });
    return found;
}

void Connection::on_deadline() {
    // The client has done its part, and would take a closed socket for a wrong password.
    if (state_ == State::authenticating || state_ == State::opening)
        return refuse_login("the handshake timed out before the broker had decided", true);
    // One that has said nothing at all is a probe.
    if (state_ < State::running && session_.stats->recv_oct > 0)
        log(LogLevel::warning, "handshake timed out");
    on_disconnect();
}

void Connection::on_tick() {
    // Some clients send no heartbeats while they await close-ok, which may take long in a cluster.
    const bool expects_input = wants_read() && state_ != State::closing_by_client;
    const Heartbeat::Verdict verdict = heartbeat_.look(now(), expects_input);
    if (verdict.peer_dead) {
        log(LogLevel::warning,
            fmt::format("missed heartbeats from client, timeout: {}s", heartbeat_s_));
        return on_disconnect();
    }
    if (wake_ups_.next() && (state_ != State::running || !has_unacked())) wake_ups_.stop();
    const bool wakes = wake_ups_.look(now());
    if ((verdict.send || wakes) && session_.output.empty()) {
        session_.output.append(amqp::kHeartbeatFrame);
        heartbeat_queued_ = true;
    }
}

void Connection::flush() {
    // Not while the client leaves much unread: then acks wait and merge.
    if (session_.output.size() < 2 * kOutputAheadBytes) flush_confirms();
    encode_pending();
    if (std::exchange(session_.wake_ups_begin, false)) [[unlikely]]
        wake_ups_.restart(now());
}

// ---- The handshake, and connection.update-secret

namespace {

bool flag_in(const amqp::TableView& table, ByteView name) {
    const auto value = table.find(name);
    return value && value->boolean().value_or(false);
}

ClientCapabilities capabilities_of(const amqp::Table& client_properties) {
    ClientCapabilities out;
    const auto product = client_properties.find("product");
    out.wants_more_to_read = product && product->string() == "py-amqp";
    const auto value = client_properties.find("capabilities");
    const auto inside = value ? value->table() : std::nullopt;
    if (!inside) return out;
    const amqp::TableView table(*inside);
    out.consumer_cancel_notify = flag_in(table, "consumer_cancel_notify");
    out.connection_blocked = flag_in(table, "connection.blocked");
    out.authentication_failure_close = flag_in(table, "authentication_failure_close");
    return out;
}

/// What is wrong with a value of connection.tune-ok, in RabbitMQ's words, or nothing. `offered` 0 means no limit.
std::optional<Bytes> check_negotiated(
    ByteView name, std::uint32_t lowest, std::uint32_t offered, std::uint32_t chosen) {
    if (chosen != 0 && chosen < lowest) {
        return fmt::format(
            "negotiated {} = {} is lower than the minimum allowed value ({})",
            name,
            chosen,
            lowest);
    }
    if (offered != 0 && (chosen == 0 || chosen > offered)) {
        return fmt::format(
            "negotiated {} = {}{} is higher than the maximum allowed value ({})",
            name,
            chosen,
            chosen == 0 ? " (no limit)" : "",
            offered);
    }
    return std::nullopt;
}

AmqpError out_of_order(const char* method) {
    return AmqpError{
        ReplyCode::channel_error, fmt::format("unexpected method {} in the handshake", method)};
}

/// Clients connect again after this code, whereas many give up after access_refused.
AmqpError unavailable_login() { return {ReplyCode::connection_forced, Bytes(kLoginUnavailable)}; }

AmqpError renewal_error(const char* text) {
    using Method = amqp::ConnectionUpdateSecret;
    return {ReplyCode::not_allowed, text, Method::kClassId, Method::kMethodId};
}

}  // namespace

void Connection::on_handshake_frame(const amqp::Frame& frame) {
    if (frame.channel != 0 && state_ == State::awaiting_open) {
        return fail(AmqpError{
            ReplyCode::unexpected_frame,
            amqp::describe_frame(static_cast<std::uint8_t>(frame.type), frame.payload)});
    }
    if (frame.channel != 0) {
        return refuse_handshake(
            AmqpError{ReplyCode::channel_error, "frame on a channel before connection.open-ok"});
    }
    auto method = amqp::decode_method(frame.payload);
    if (method.has_error()) return refuse_handshake(method.error());
    on_handshake_method(std::move(*method));
}

void Connection::on_handshake_method(amqp::Method&& method) {
    if (std::holds_alternative<amqp::ConnectionClose>(method)) return close_by_client();
    if (state_ == State::starting) {
        if (auto* const start_ok = std::get_if<amqp::ConnectionStartOk>(&method))
            return on_start_ok(std::move(*start_ok));
    } else if (state_ == State::tuning) {
        if (const auto* const tune_ok = std::get_if<amqp::ConnectionTuneOk>(&method))
            return on_tune_ok(*tune_ok);
    } else if (state_ == State::awaiting_open) {
        if (auto* const open = std::get_if<amqp::ConnectionOpen>(&method))
            return on_open(std::move(*open));
        return std::visit(
            [&](const auto& unexpected) {
                fail(AmqpError{
                    ReplyCode::channel_error,
                    "unexpected method in connection state opening",
                    unexpected.kClassId,
                    unexpected.kMethodId});
            },
            method);
    }
    refuse_handshake(out_of_order(amqp::method_name(method)));
}

/// A shovel at another broker is known only by the name of its connection, which RabbitMQ and
/// Leveret choose alike. Federation publishes only to its own broker.
static bool is_foreign_shovel(const amqp::Table& properties) {
    const auto text = [&](ByteView name) {
        return properties.find(name).value_or(amqp::FieldValue{}).string().value_or("");
    };
    return text("connection_name").starts_with("Shovel ") &&
           (text("product") == "leveret" || text("platform") == "Erlang");
}

/// A trusted socket belongs to a link if its login is direct, and otherwise to a drain. A name
/// gives no privilege, because any client can choose it.
static ProtocolTraits traits_of(bool is_trusted, bool is_direct, const amqp::Table& properties) {
    return {
        .family = "amqp",
        .moves_messages = is_trusted || is_foreign_shovel(properties),
        .imports_messages = is_trusted && !is_direct,
        .chooses_prefetch = is_trusted,
        .has_no_consumer_timeout = is_trusted};
}

void Connection::on_start_ok(amqp::ConnectionStartOk&& method) {
    const auto& mechanisms = session_.options.mechanisms;
    const bool external = method.mechanism == kExternal && session_.peer.tls;
    if (!session_.peer.owner &&
        std::find(mechanisms.begin(), mechanisms.end(), method.mechanism) == mechanisms.end())
        return refuse_handshake(unknown_mechanism(method.mechanism));
    amqp::AmqpResult<Credentials> credentials =
        Credentials{session_.options.anonymous_user, session_.options.anonymous_password};
    const bool direct = session_.peer.owner && method.mechanism == kDirectMechanism;
    const Bytes direct_name = direct ? method.response.substr(0, method.response.find('\0')) : "";
    const bool direct_user = !direct_name.empty();
    const auto renounces = [&](ByteView tag) {
        return direct && method.response.find('\0' + Bytes(tag)) != Bytes::npos;
    };
    if (direct)
        credentials = Credentials{direct_user ? direct_name : Bytes(kDirectUser), {}};
    else if (external)
        credentials = Credentials{session_.peer.tls->login, {}};
    else if (method.mechanism != "ANONYMOUS")
        credentials = parse_credentials(method.mechanism, method.response);
    session_.is_direct = direct;
    client_properties_ = std::move(method.client_properties);
    session_.capabilities = capabilities_of(client_properties_);
    if (direct && client_properties_.find(kLiftsSizeLimit)) {
        session_.max_message_size = UINT64_MAX;
        session_.bodies.lift_limit();
    }
    mechanism_ = std::move(method.mechanism);
    if (credentials.has_error()) {
        const AmqpError& error = credentials.error();
        return error.code == ReplyCode::access_refused ? refuse_login(error.text)
                                                       : refuse_handshake(error);
    }
    if (external && credentials->user.empty()) return refuse_login(session_.peer.tls->login_fault);
    LoginRequest request;
    request.user = std::move(credentials->user);
    request.password = std::move(credentials->password);
    request.mechanism = mechanism_;
    request.protocol = kAmqpProtocol;
    request.traits = traits_of(session_.peer.owner, direct, client_properties_);
    request.owner = session_.peer.owner && !direct_user;
    request.by_certificate = external || direct_user;
    // No backend is asked for a link, because one might know another user of the same name.
    if (direct_user) request.principal = Principal{request.user};
    request.renounces_impersonator = renounces(kImpersonatorTag);
    request.renounces_monitoring = renounces(kMonitoringTag);
    session_.log_in(std::move(request));
    state_ = State::authenticating;
}

void Connection::on_update_secret(amqp::ConnectionUpdateSecret&& method) {
    if (!is_renewable_) return send(amqp::ConnectionUpdateSecretOk{});
    if (std::exchange(is_renewing_, true))
        return fail(renewal_error("Secret update failed: the previous one has no reply yet"));
    Login login{session_.core.id(), {}};
    login.request->user = session_.core.user();
    login.request->password = std::move(method.new_secret);
    login.request->loopback = session_.peer.loopback;
    login.request->is_renewal = true;
    session_.core.submit(std::move(login));
}

void Connection::apply_renewal(const LoginDecided& decided) {
    if (!decided.accepted) {
        log(LogLevel::warning,
            fmt::format(
                "new secret of user '{}' refused: {}",
                log_text(session_.core.user()),
                *decided.reason));
        return fail(
            decided.is_unavailable ? unavailable_login() : renewal_error("Secret update failed"));
    }
    if (state_ == State::running) send(amqp::ConnectionUpdateSecretOk{});
}

void Connection::apply(const LoginDecided& decided) {
    if (std::exchange(is_renewing_, false)) return apply_renewal(decided);
    if (state_ != State::authenticating) return;
    if (!decided.accepted) return refuse_login(*decided.reason, decided.is_unavailable);
    is_renewable_ = decided.is_renewable;
    const SessionOptions& options = session_.options;
    session_.send(
        0, amqp::ConnectionTune{options.channel_max, options.frame_max, options.heartbeat_s});
    state_ = State::tuning;
    resume();
}

void Connection::refuse_login(ByteView reason, bool is_unavailable) {
    log(LogLevel::warning,
        fmt::format(
            "login of user '{}' by {} refused: {}",
            log_text(loggable_user(session_.core.user())),
            mechanism_,
            reason));
    if (!session_.capabilities.authentication_failure_close && !is_unavailable)
        return end_after(session_.options.login_failure_delay);
    close_in_core();
    const AmqpError refusal{
        ReplyCode::access_refused,
        fmt::format(
            "Login was refused using authentication mechanism {}. For details see the broker "
            "logfile.",
            mechanism_)};
    const AmqpError error = is_unavailable ? unavailable_login() : refusal;
    amqp::ConnectionClose close;
    close.reply_code = static_cast<std::uint16_t>(error.code);
    close.reply_text = error.reply_text();
    send(close);
    state_ = State::closing_by_broker;
    session_.deadline = now() + session_.options.login_failure_delay;
    resume();
}

void Connection::on_tune_ok(const amqp::ConnectionTuneOk& method) {
    const SessionOptions& options = session_.options;
    auto wrong = check_negotiated("channel_max", 1, options.channel_max, method.channel_max);
    if (!wrong) {
        // A configured frame_max below the usual minimum must remain acceptable.
        const std::uint32_t usual = options.compatibility.frame_max_min;
        const std::uint32_t lowest = options.frame_max ? std::min(usual, options.frame_max) : usual;
        wrong = check_negotiated("frame_max", lowest, options.frame_max, method.frame_max);
    }
    // RabbitMQ closes without a word.
    if (wrong)
        return fail(AmqpError{
            ReplyCode::not_allowed,
            std::move(*wrong),
            amqp::ConnectionTuneOk::kClassId,
            amqp::ConnectionTuneOk::kMethodId});
    constexpr std::uint32_t kNoLimit = std::numeric_limits<std::int32_t>::max();
    session_.frame_max = method.frame_max == 0 ? kNoLimit : method.frame_max;
    decoder_.set_frame_max(
        std::max(session_.frame_max, session_.peer.owner ? kTrustedFrameMax : 0));
    channel_max_ = method.channel_max;
    heartbeat_s_ = method.heartbeat;
    heartbeat_.start(heartbeat_s_, now());
    state_ = State::awaiting_open;
}

void Connection::on_open(amqp::ConnectionOpen&& method) {
    if (!is_utf8(method.virtual_host)) {
        return fail(AmqpError{
            ReplyCode::frame_error,
            "Malformed UTF-8 in shortstr",
            amqp::ConnectionOpen::kClassId,
            amqp::ConnectionOpen::kMethodId});
    }
    log(LogLevel::info,
        joined({"user '", session_.core.user(), "' opens vhost '", method.virtual_host, "'"}));
    session_.open_vhost(
        {std::move(method.virtual_host),
         std::exchange(client_properties_, {}),
         channel_max_,
         session_.frame_max,
         heartbeat_s_});
    state_ = State::opening;
}

void Connection::apply(const VhostOpened&) {
    if (state_ != State::opening) return;
    session_.send(0, amqp::ConnectionOpenOk{});
    state_ = State::running;
    resume();
}

void Connection::refuse_handshake(const AmqpError& error) {
    log(LogLevel::warning, "handshake failed: " + error.text);
    end_after(session_.options.login_failure_delay);
}

// ---- The core's effects, which become frames

void Connection::take_effect(const LaneEffect& effect) {
    if (state_ >= State::delayed) return;
    const std::size_t size_before = session_.output.size();
    std::visit([this](const auto& one) { apply(one); }, effect);
    count_answers(size_before);
}

/// Deliveries are bounded by the core's window; answers by the client's own reading.
void Connection::count_answers(std::size_t size_before) {
    const std::size_t size = session_.output.size();
    if (size > kOutputAheadBytes && size > size_before)
        session_.unread_answers += size - size_before;
}

Channel* Connection::hearing_channel(ChannelId id) const {
    Channel* const channel = channels_.find(id.value());
    return channel && channel->hears_core() ? channel : nullptr;
}

[[gnu::flatten]] void Connection::take_deliveries(std::span<LaneEffect> deliveries) {
    PendingDeliveries& pending = session_.core.pending();
    const Deliver& first = std::get<Deliver>(deliveries.front());
    Channel* const channel = hearing_channel(first.channel);
    // After connection.close the core requeues such deliveries as if they had never been sent.
    const bool is_taken_back = state_ != State::running && !first.no_ack;
    if (!channel || is_taken_back || !channel->wants(first)) return;
    for (LaneEffect& effect : deliveries) {
        auto& delivery = std::get<Deliver>(effect);
        if (pending.empty() && session_.has_room())
            channel->encode(delivery);
        else
            pending.push(std::move(delivery));
    }
}

void Connection::encode_pending() {
    PendingDeliveries& pending = session_.core.pending();
    while (!pending.empty() && session_.has_room()) {
        const Deliver deliver = pending.pop();
        Channel* const channel = hearing_channel(deliver.channel);
        if (channel && channel->wants(deliver)) channel->encode(deliver);
    }
}

void Connection::close_with(ChannelId id, const amqp::AmqpError& error) {
    if (id == ChannelId(0)) return fail(error);
    if (Channel* const channel = channels_.find(id.value())) channel->fail(error, false);
}

void Connection::cancel_consumer(ChannelId id, const Bytes& tag) {
    Channel* const channel = running() ? channels_.find(id.value()) : nullptr;
    if (channel && channel->state() == Channel::State::open) channel->cancel_by_broker(tag);
}

bool Connection::skip(const Deliver& delivery) {
    Channel* const channel = running() ? hearing_channel(delivery.channel) : nullptr;
    return channel && channel->wants(delivery) && channel->skip(delivery);
}

bool Connection::has_partial_input() const {
    bool partial = mid_frame_;
    channels_.for_each([&](const Channel& channel) { partial = partial || channel.in_content(); });
    return partial && running();
}

void Connection::apply(const GotMessage& got) {
    if (Channel* const channel = hearing_channel(got.channel)) channel->on_got_message(got);
}

void Connection::apply(const ReturnMessage& returned) {
    Channel* const channel = hearing_channel(returned.channel);
    if (!channel) return;
    // What was decided before it is told before it.
    channel->flush_confirms();
    channel->on_return(returned);
}

void Connection::apply(const Confirm& confirm) {
    Channel* const channel = hearing_channel(confirm.channel);
    if (!channel) return;
    if (!channel->has_confirms()) confirming_channels_.push_back(confirm.channel.value());
    channel->on_confirm(confirm);
}

void Connection::flush_confirms() {
    for (const std::uint16_t number : confirming_channels_)
        if (Channel* const channel = channels_.find(number)) channel->flush_confirms();
    confirming_channels_.clear();
}

void Connection::apply(const Reply& reply) {
    if (reply.channel == ChannelId(0)) {
        if (state_ == State::running) send(*reply.method);
        return;
    }
    if (Channel* const channel = hearing_channel(reply.channel)) channel->on_reply(*reply.method);
}

void Connection::apply(const ChannelFailed& failed) {
    Channel* const channel = hearing_channel(failed.channel);
    if (!channel) {
        // The channel has ended with an earlier error, which the client may have answered already.
        const Channel* const now = channels_.find(failed.channel.value());
        if (running() && (!now || now->state() != Channel::State::closing_by_broker))
            session_.core.submit(ErrorAnswered{session_.core.id(), failed.channel});
        return;
    }
    log(LogLevel::debug,
        fmt::format("channel {} closed: {}", failed.channel.value(), failed.error->reply_text()));
    if (channel->in_content())
        session_.core.submit(PublishDiscarded{session_.core.id(), failed.channel});
    channel->fail(*failed.error, true);
}

void Connection::apply(const ChannelClosed& closed) {
    Channel* const channel = channels_.find(closed.channel.value());
    if (!channel) return;
    channel->on_closed_in_core();
    if (channel->forgettable()) channels_.forget(closed.channel.value());
}

void Connection::apply(const ConsumerCancelled& cancelled) {
    if (Channel* const channel = hearing_channel(cancelled.channel))
        channel->on_consumer_cancelled(cancelled.slot);
}

void Connection::apply(const SessionFailed& failed) {
    fail(*failed.error);
    resume();
}

void Connection::apply(const SessionClosed& closed) {
    if (state_ != State::closing_by_client) return;
    if (closed.denial) {
        close_by_broker({amqp::ReplyCode::connection_forced, closed.denial, 0, 0, true});
        return channels_.clear();
    }
    flush_confirms();
    for (; closes_ > 0; --closes_) send_close_ok();
    linger();
}

void Connection::apply(const Blocked& blocked) {
    if (!session_.capabilities.connection_blocked || state_ != State::running) return;
    if (!blocked.reason.empty()) {
        amqp::ConnectionBlocked method;
        method.reason = blocked.reason;
        send(method);
        told_blocked_ = true;
    } else if (std::exchange(told_blocked_, false)) {
        send(amqp::ConnectionUnblocked{});
    }
}

}  // namespace lvt::broker
