// Connection: octets, frames, ends. The handshake and the core's effects are in files of their own.
#include "broker/amqp/connection.h"

#include "broker/session/sasl.h"
#include "protocol/amqp/fast_path.h"

#include <fmt/format.h>

#include <algorithm>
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
    for (bool any = false;; any = true) {
        amqp::FusedPublish publish;
        if (!amqp::parse_publish(input, session_.frame_max, publish)) return any;
        Channel* const channel = channels_.find(publish.channel);
        if (!channel || channel->state() != Channel::State::open || channel->in_content())
            return any;
        input.remove_prefix(publish.total_bytes);
        const auto result = channel->on_publish(publish);
        if (result.has_value()) continue;
        on_channel_error(*channel, result.error());
        return true;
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

}  // namespace lvt::broker
