// Session is one MQTT connection without its socket.
#pragma once

#include "broker/mqtt/session/session_queues.h"
#include "broker/mqtt/session/will.h"

namespace lvt::broker::mqtt {

class Session final : public SocketSession {
public:
    /// `config` and `host` must outlive the session.
    Session(SessionParts parts, const MqttConfig& config, Host& host);

    bool has_more_output() const override { return may_deliver() && outbox_.can_send(); }
    bool is_lingering() const override { return lingers_; }
    void close_with(ChannelId channel, const amqp::AmqpError& error) override;
    void cancel_consumer(ChannelId channel, const Bytes& tag) override;
    bool is_closing_by_client() const override { return has_disconnected_; }
    bool has_partial_input() const override { return !input_.empty(); }

private:
    enum class State : std::uint8_t {
        connecting,
        logging_in,
        /// The session waits until earlier connections with its client ID have ended.
        claiming,
        opening,
        storing_will,
        running,
        /// The connection has ended, but the stored session or its will depends on an answer.
        draining,
        ended,
    };

    /// What is needed between CONNECT and CONNACK.
    struct Handshake {
        Bytes vhost;
        amqp::Table client_properties;
        std::optional<Milliseconds> deadline;
        /// The client may have given up during a pause of this node that ended after this time.
        Milliseconds checked_at{0};
        /// Input is read but not handled, so that the end of the socket is noticed.
        bool listens_for_end = false;
        /// Until this time, a client that has only ended its output still gets its CONNACK.
        Milliseconds slow_at{0};
        bool is_slow = false;
        bool clean_start = false;
        bool has_generated_id = false;
        bool may_claim = false;
        bool awaits_admission = false;
        /// The client ID has belonged to another user this often.
        int refusals = 0;
        std::uint32_t requested_expiry_s = 0;
        StoredSession stored;
    };

    void take_input(ByteView input) override;
    void take_effect(const LaneEffect& effect) override;
    void take_deliveries(std::span<LaneEffect> deliveries) override;
    void flush() override;
    void on_disconnect() override;
    bool accepts_input() const override;
    bool has_unacked() const override { return outbox_.has_delivered(); }
    bool has_ended() const override { return state_ == State::ended && !lingers_; }
    void on_deadline() override;
    std::optional<Milliseconds> next_tick() const override { return next_search_; }
    void on_tick() override;
    bool skip(const Deliver& delivery) override {
        return state_ == State::running && outbox_.skip(delivery);
    }

    // Input, effects and timers.
    bool takes_packets() const {
        return (state_ == State::running || state_ == State::connecting) && !context_.is_busy &&
               !context_.failure && !looks_ahead();
    }
    /// While an alarm blocks a client with a will, its input is read but not handled. The session
    /// would otherwise not notice that the client is gone. The end discards the blocked commands,
    /// so it must wait if they may be the results of jobs, or store the packet IDs of QoS 2.
    bool looks_ahead() const {
        return is_throttled_ && will_ && !context_.core.blocked_reason().empty() &&
               !has_lost_socket_ && subscriptions_.all().empty() && !outbox_.has_delivered() &&
               !inbox_.has_unrecorded_publishes();
    }
    void scan_for_disconnect();
    /// A delivery must not precede the SUBACK or the options of its subscription.
    bool may_deliver() const {
        return state_ == State::running && !context_.is_busy && !has_lost_socket_;
    }
    std::size_t packet_bytes_max() const;
    /// Handles complete packets until one has to wait. Returns the rest of the input.
    ByteView read_packets(ByteView input);
    void read_buffered();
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
    void on_notice(Notice notice);
    void evict();
    template <class Effect>
    void apply(const Effect& /*effect*/) {}
    void check_keep_alive();

    // The end of a connection, and its will.
    /// A connection that has replaced the stored will of an earlier one must publish its own.
    void accept_before_end();
    void report_failure();
    void end(Milliseconds linger = {});
    bool awaits_answers() const;
    void close_in_core();
    void on_closed_in_core(const SessionClosed& closed);

    // From CONNECT to CONNACK.
    void handle(const ConnectPacket& packet);
    bool accept_client_id(const ConnectPacket& packet);
    std::optional<LoginRequest> credentials_of(const ConnectPacket& packet);
    void apply(const LoginDecided& decided);
    void apply(const VhostOpened& opened);
    void refuse_vhost(const amqp::AmqpError& error);
    /// Gives the next step of the start its own time, because it may ask a slow login backend.
    void renew_deadline();
    /// Sets the deadline of a step, unless the handshake's is earlier.
    void wait_at_most(Milliseconds time);
    void on_handshake_timer();
    /// Each call takes one step: it checks the stored user, claims the client ID, or opens the session.
    void continue_claim();
    void on_foreign_client_id();
    void open();
    void store_will();
    void accept();

    Context context_;
    State state_ = State::connecting;
    /// The client gets time to read the last packet before its further input causes a reset.
    bool lingers_ = false;
    bool has_disconnected_ = false;
    /// The session still handles the input that has waited, which can end with a DISCONNECT.
    bool has_lost_socket_ = false;
    /// The client has asked for a session that ends with the connection.
    bool is_transient_ = false;
    bool is_bridge_ = false;
    bool is_throttled_ = false;
    bool needs_rebinding_ = false;
    std::uint16_t keep_alive_s_ = 0;
    Milliseconds last_received_{0};
    /// Since this monotonic time, another connection waits for the client ID.
    std::optional<Milliseconds> evicted_at_;
    /// At this monotonic time the session looks for earlier deliveries that will not come again.
    std::optional<Milliseconds> next_search_;
    std::unique_ptr<Handshake> handshake_;
    /// After the close in the core, it remains only if its stored record must publish it.
    std::unique_ptr<Will> will_;

    /// This has an incomplete packet, or the input behind a packet that waits for the core.
    Bytes input_;
    bool has_waiting_input_ = false;
    /// This many bytes of it are whole packets other than DISCONNECT.
    std::size_t scanned_bytes_ = 0;
    bool has_waiting_disconnect_ = false;

    Subscriptions subscriptions_;
    Inbox inbox_{context_, subscriptions_};
    Outbox outbox_{context_, subscriptions_};
    SessionQueues queues_{context_, subscriptions_, outbox_};
};

}  // namespace lvt::broker::mqtt
