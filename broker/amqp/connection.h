// Connection: one AMQP connection of a client, without its socket. Octets in -> commands to the core; effects of the core ->
// octets out. It owns no clock: time comes in.
//
//   header -> starting -> authenticating -> tuning -> awaiting_open -> opening -> running -> closing_... -> lingering -> ended
#pragma once

#include "broker/amqp/channel.h"
#include "broker/amqp/heartbeat.h"
#include "broker/amqp/session_context.h"
#include "broker/amqp/wake_ups.h"
#include "protocol/amqp/frame_decoder.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <unordered_map>
#include <vector>

namespace lvt::broker {

/// ChannelTable: the channels of a connection by number.
/// Low numbers, which nearly all clients use, are found without hashing.
class ChannelTable {
public:
    Channel* find(std::uint16_t number) const {
        if (number < low_.size()) return low_[number].get();
        return high_.empty() ? nullptr : find_high(number);
    }
    /// Makes it where it is not there. Valid until forget().
    Channel& get(SessionContext& session, std::uint16_t number);
    void forget(std::uint16_t number);
    void clear();

    /// How many count against channel_max.
    std::size_t count_open() const;

    /// In rising order of numbers.
    template <class Visit>
    void for_each(Visit&& visit) const {
        for (const auto& channel : low_)
            if (channel) visit(*channel);
        if (high_.empty()) return;
        for (const std::uint16_t number : high_numbers()) visit(*find_high(number));
    }

private:
    static constexpr std::uint16_t kLowNumbers = 64;

    Channel* find_high(std::uint16_t number) const;
    std::vector<std::uint16_t> high_numbers() const;

    std::vector<std::unique_ptr<Channel>> low_;
    std::unordered_map<std::uint16_t, std::unique_ptr<Channel>> high_;
};

/// This is the SessionFactory of AMQP listeners.
std::unique_ptr<ProtocolSession> make_amqp_session(SessionParts parts);

class Connection final : public SocketSession {
public:
    /// It appends to the commands and never reads what others put there but the last entry.
    explicit Connection(SessionParts parts);

    SessionId id() const { return session_.core.id(); }
    /// Octets for the socket, as far as they lie together. Valid until the next call that is not const.
    ByteView output() const { return session_.output.view(); }
    const ConnectionStats& stats() const { return *session_.stats; }
    bool running() const { return state_ == State::running; }

    BodySpace body_space() override;
    bool has_more_output() const override {
        return SocketSession::has_more_output() || !confirming_channels_.empty();
    }
    bool is_lingering() const override { return state_ == State::lingering; }
    void close_with(ChannelId channel, const amqp::AmqpError& error) override;
    void cancel_consumer(ChannelId channel, const Bytes& tag) override;
    bool is_closing_by_client() const override { return state_ == State::closing_by_client; }
    bool has_partial_input() const override;

private:
    enum class State : std::uint8_t {
        header,          // awaits the protocol header
        starting,        // awaits connection.start-ok
        authenticating,  // awaits LoginDecided
        tuning,          // awaits connection.tune-ok
        awaiting_open,   // awaits connection.open
        opening,         // awaits VhostOpened
        running,
        closing_by_client,  // awaits SessionClosed, answers close-ok then
        closing_by_broker,  // connection.close is sent, awaits close-ok
        lingering,  // close-ok is sent; what still comes is not looked at, the client closes its socket
        delayed,  // says nothing for a while, then ends
        ended,
    };

    void take_input(ByteView input) override;
    void take_effect(const LaneEffect& effect) override;
    void take_deliveries(std::span<LaneEffect> deliveries) override;
    void flush() override;
    void on_disconnect() override;
    bool accepts_input() const override { return state_ != State::ended && !holding(); }
    bool discards_input() const override { return is_lingering() || is_closing_by_client(); }
    bool has_ended() const override { return state_ == State::ended && session_.output.empty(); }
    void on_deadline() override;
    std::optional<Milliseconds> next_tick() const override;
    void on_tick() override;
    void on_sent() override;
    bool skip(const Deliver& delivery) override;
    Milliseconds now() const { return session_.now.monotonic; }

    // Bytes and frames.
    void take(ByteView input);
    /// A whole publish or ack at the front of the input. False where the common way must look at it.
    bool take_fast(ByteView& input);
    bool take_fast_publishes(ByteView& input);
    bool take_fast_ack(ByteView& input);
    void take_header(ByteView& input);
    void on_frame(const amqp::Frame& frame);
    void on_channel_frame(const amqp::Frame& frame);
    void on_unopened_channel_frame(const amqp::Frame& frame);
    void second_open();
    void open_channel(std::uint16_t number);
    void on_running_method(amqp::Method&& method);
    void on_closing_method(const amqp::Method& method);
    void on_channel_error(Channel& channel, const amqp::AmqpError& error);
    /// While the core decides, what the client pipelines is kept.
    bool holding() const { return state_ == State::authenticating || state_ == State::opening; }
    void resume();

    // The end of the connection.
    void fail(const amqp::AmqpError& error);
    /// Sends connection.close, even if the client has sent its own.
    void close_by_broker(const amqp::AmqpError& error);
    void close_by_client();
    void close_in_core();
    void linger();
    void end();
    void end_after(Milliseconds delay);

    // The handshake.
    void on_handshake_frame(const amqp::Frame& frame);
    void on_handshake_method(amqp::Method&& method);
    void on_start_ok(amqp::ConnectionStartOk&& method);
    void on_tune_ok(const amqp::ConnectionTuneOk& method);
    void on_open(amqp::ConnectionOpen&& method);
    void on_update_secret(amqp::ConnectionUpdateSecret&& method);
    void apply(const LoginDecided& decided);
    void apply_renewal(const LoginDecided& decided);
    void apply(const VhostOpened& opened);
    void refuse_handshake(const amqp::AmqpError& error);
    void refuse_login(ByteView reason, bool is_unavailable = false);

    // The core's effects.
    void apply(const GotMessage& got);
    void apply(const ReturnMessage& returned);
    void apply(const Confirm& confirm);
    void apply(const Reply& reply);
    void apply(const ChannelFailed& failed);
    void apply(const ChannelClosed& closed);
    void apply(const ConsumerCancelled& cancelled);
    void apply(const SessionFailed& failed);
    void apply(const SessionClosed& closed);
    void apply(const Blocked& blocked);
    template <class Effect>
    void apply(const Effect& /*effect*/) {}
    Channel* hearing_channel(ChannelId id) const;
    void flush_confirms();
    void encode_pending();
    void count_answers(std::size_t size_before);
    bool has_unacked() const override;

    void send(const amqp::Method& method) { session_.send(0, method); }
    void send_close_ok() { session_.send(0, amqp::ConnectionCloseOk{}); }
    /// One line that names the peer; control characters of what clients said are replaced.
    void log(LogLevel level, ByteView text);

    SessionContext session_;
    State state_ = State::header;
    bool told_blocked_ = false;
    /// See Principal::is_renewable.
    bool is_renewable_ = false;
    /// A connection.update-secret awaits LoginDecided.
    bool is_renewing_ = false;

    amqp::ProtocolHeaderDecoder header_decoder_;
    amqp::FrameDecoder decoder_;
    /// The decoder waits for the rest of a frame.
    bool mid_frame_ = false;
    /// What came while the core was deciding.
    Bytes held_;
    Heartbeat heartbeat_;
    WakeUps wake_ups_;
    /// The output began with a heartbeat and nothing else.
    bool heartbeat_queued_ = false;

    // Kept from the handshake.
    amqp::Table client_properties_;
    Bytes mechanism_;
    std::uint16_t channel_max_ = 0;
    std::uint16_t heartbeat_s_ = 0;
    /// That the client sent and that await their close-ok.
    std::uint32_t closes_ = 0;

    ChannelTable channels_;
    /// Numbers of channels with confirms to send.
    std::vector<std::uint16_t> confirming_channels_;
    /// Received since connection.close was sent.
    std::uint64_t unheard_bytes_ = 0;
};

}  // namespace lvt::broker
