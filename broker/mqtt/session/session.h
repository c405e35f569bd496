// Session is one MQTT connection without its socket.
#pragma once

#include "broker/mqtt/session/host.h"
#include "broker/mqtt/session/session_queues.h"
#include "broker/mqtt/session/will.h"
#include "broker/session/body_budget.h"

namespace lvt::broker::mqtt {

class Session final : public ProtocolSession {
public:
    /// `config` and `host` must outlive the session.
    Session(SessionParts parts, const MqttConfig& config, Host& host);

    void on_bytes(ByteView input, Time now) override;
    std::size_t on_effects(std::span<LaneEffect> effects, Time now) override;
    void end_of_turn(Time now) override;
    void on_timer(Time now) override;
    void on_socket_closed(Time now) override;

    const OutputBuffer& output_buffer() const override { return context_.output; }
    bool has_more_output() const override { return may_deliver() && outbox_.can_send(); }
    void consume_output(std::size_t size, Time now) override;

    bool wants_read() override;
    bool done() const override { return state_ == State::ended && !in_core_ && !lingers_; }
    bool is_lingering() const override { return lingers_; }
    std::optional<Milliseconds> next_deadline() const override { return deadline_; }

    void close_with(ChannelId channel, const amqp::AmqpError& error) override;
    void cancel_consumer(ChannelId channel, const Bytes& tag) override;
    bool skip_delivery(const Deliver& delivery) override;
    bool is_closing_by_client() const override { return has_disconnected_; }
    bool has_partial_input() const override { return !input_.empty(); }

private:
    enum class State : std::uint8_t {
        connecting,
        logging_in,
        /// The session waits until earlier connections with its client ID have ended.
        claiming,
        opening,
        running,
        /// The connection has ended, but the stored session depends on outstanding confirms.
        draining,
        ended,
    };

    /// What is needed between CONNECT and CONNACK.
    struct Handshake {
        Bytes user;
        Bytes vhost;
        amqp::Table client_properties;
        std::optional<Milliseconds> deadline;
        bool clean_start = false;
        bool has_generated_id = false;
        std::uint32_t requested_expiry_s = 0;
    };

    // session.cc
    bool takes_packets() const {
        return (state_ == State::running || state_ == State::connecting) && !context_.is_busy &&
               !context_.failure;
    }
    /// A delivery must not precede the SUBACK or the options of its subscription.
    bool may_deliver() const {
        return state_ == State::running && !context_.is_busy && !has_lost_socket_;
    }
    std::size_t packet_bytes_max() const;
    /// Handles complete packets until one has to wait. Returns the rest of the input.
    ByteView read_packets(ByteView input);
    void read_buffered();
    void charge_input();
    /// Acts on a failure, or goes on with the input that has waited.
    void finish_event();
    void handle(Failure& failure);
    void handle(PublishPacket& packet) { inbox_.on_publish(packet); }
    void handle(const AckPacket& packet);
    void handle(SubscribePacket& packet);
    void handle(const UnsubscribePacket& packet) { queues_.unsubscribe(packet); }
    void handle(const PingPacket& packet);
    void handle(const DisconnectPacket& packet);
    void apply(const Confirm& confirm);
    void apply(const Reply& reply);
    void apply(const ReturnMessage& returned) { inbox_.on_return(*returned.message); }
    void apply(const ChannelFailed& failed);
    void apply(const SessionFailed& failed);
    void apply(const ConsumerCancelled& cancelled);
    void apply(const Throttle& throttle);
    template <class Effect>
    void apply(const Effect& /*effect*/) {}
    void on_closed_in_core();
    void check_keep_alive();
    void report_failure();
    void end(Milliseconds linger = {});
    void close_in_core();
    void log(LogLevel level, ByteView text) const;

    // session_connect.cc
    void handle(const ConnectPacket& packet);
    bool accept_client_id(const ConnectPacket& packet);
    std::optional<LoginRequest> credentials_of(const ConnectPacket& packet);
    void apply(const LoginDecided& decided);
    void apply(const VhostOpened& opened);
    void refuse_vhost(const amqp::AmqpError& error);
    /// Sets the deadline of a step, unless the handshake's is earlier.
    void wait_at_most(Milliseconds time);
    void on_handshake_timer();
    void open();
    void accept(const StoredSession& stored);

    Context context_;
    Host& host_;
    State state_ = State::connecting;
    /// The core has got Login and has not answered CloseSession yet.
    bool in_core_ = false;
    bool is_throttled_ = false;
    /// The client gets time to read the last packet before its further input causes a reset.
    bool lingers_ = false;
    bool has_disconnected_ = false;
    /// The session still handles the input that has waited, which can end with a DISCONNECT.
    bool has_lost_socket_ = false;
    /// The client has asked for a session that ends with the connection.
    bool is_transient_ = false;
    bool is_bridge_ = false;
    std::uint16_t keep_alive_s_ = 0;
    Milliseconds last_received_{0};
    std::optional<Milliseconds> deadline_;
    const std::shared_ptr<ConnectionStats> stats_ = std::make_shared<ConnectionStats>();
    /// It is empty unless the session has a claim in the ClientRegistry.
    Bytes claimed_key_;
    std::unique_ptr<Handshake> handshake_;
    std::unique_ptr<Will> will_;

    /// This has an incomplete packet, or the input behind a packet that waits for the core.
    Bytes input_;
    bool has_waiting_input_ = false;
    BodyShare input_share_;
    std::size_t charged_bytes_ = 0;

    Subscriptions subscriptions_;
    Inbox inbox_;
    Outbox outbox_{context_, subscriptions_};
    SessionQueues queues_{context_, subscriptions_, outbox_};
};

}  // namespace lvt::broker::mqtt
