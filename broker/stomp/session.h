// Session is one STOMP connection without its socket.
#pragma once

#include "broker/stomp/transactions.h"

namespace lvt::broker::stomp {

class Session final : public SocketSession {
public:
    /// `config` must outlive the session.
    Session(SessionParts parts, const StompConfig& config);

    bool is_lingering() const override { return state_ == State::lingering; }
    void close_with(ChannelId channel, const amqp::AmqpError& error) override;
    void cancel_consumer(ChannelId channel, const Bytes& tag) override;
    bool is_closing_by_client() const override { return state_ == State::closing; }
    bool has_partial_input() const override {
        return state_ == State::running && !decoder_.is_between_frames();
    }

private:
    enum class State : std::uint8_t {
        connecting,
        /// The input is held in the following three states.
        logging_in,
        naming_reply_queue,
        committing,
        running,
        /// DISCONNECT or a rejection waits for the core's answers. Input is discarded from here on.
        draining,
        /// DISCONNECT waits for SessionClosed.
        closing,
        /// The client gets time to read an ERROR before its further input causes a reset.
        lingering,
        ended,
    };

    struct Heartbeats {
        Milliseconds send{0};
        Milliseconds receive{0};
        Milliseconds last_sent{0};
        Milliseconds last_received{0};
        /// Silence is checked once per interval, because a time without reading does not count.
        Milliseconds last_checked{0};
    };

    void take_input(ByteView input) override;
    void take_effect(const LaneEffect& effect) override;
    void take_deliveries(std::span<LaneEffect> deliveries) override;
    void flush() override;
    void on_disconnect() override;
    bool accepts_input() const override;
    bool has_unacked() const override { return subscriptions_.has_unacked(); }
    bool has_ended() const override { return state_ == State::ended; }
    void on_deadline() override;
    std::optional<Milliseconds> next_tick() const override;
    void on_tick() override;
    void on_sent() override { heartbeats_.last_sent = now(); }
    bool skip(const Deliver& delivery) override {
        return is_open() && subscriptions_.skip(delivery);
    }

    // Input, output, timers and the end of a connection.
    Milliseconds now() const { return context_.now.monotonic; }
    bool holds_input() const { return state_ > State::connecting && state_ < State::running; }
    bool is_open() const { return state_ > State::logging_in && state_ <= State::draining; }
    FrameDecoder::Rules decoder_rules() const;
    void read_frames(ByteView input);
    void resume();
    void on_first_head(const Frame& frame);
    void on_frame(const Frame& frame);
    Done perform(const Frame& frame);
    void disconnect(const Frame& frame);
    void charge_buffers();
    void apply(const Reply& reply);
    void apply(const ChannelFailed& failed);
    void apply(const SessionFailed& failed);
    void apply(const SessionClosed& closed);
    void apply(const ConsumerCancelled& gone) { subscriptions_.on_consumer_cancelled(gone.slot); }
    template <class Effect>
    void apply(const Effect& /*effect*/) {}
    void fail(const amqp::AmqpError& error);
    void end(Milliseconds linger = {});
    void close_in_core();

    // From CONNECT to CONNECTED.
    Done connect(const Frame& frame);
    std::optional<ByteView> connect_header(const Frame& frame, ByteView name) const;
    LoginRequest credentials_of(const Frame& frame) const;
    void apply(const LoginDecided& decided);
    void apply(const VhostOpened& opened);
    void refuse_login(Bytes detail, ByteView reason);

    // SEND, and the frames that may belong to a transaction.
    Done send(const Frame& frame);
    Checked<MessagePtr> build_message(const Frame& frame, const Destination& destination);
    Done open_reply_queue(ByteView temp_queue);
    void on_reply_queue(const Bytes& queue);
    Transactions& transactions();
    /// Returns null if the frame names no transaction.
    Checked<Transaction*> transaction_of(const Frame& frame);
    Done acknowledge(const Frame& frame, Outcome outcome);
    Done end_transaction(const Frame& frame, bool commits);
    void apply(const Confirm& confirm);
    void report_rejection(std::uint64_t number);
    void apply(const ReturnMessage& returned);
    void report_missing_queue(const ReturnMessage& returned);

    Context context_;
    State state_ = State::connecting;
    bool is_implicit_ = false;
    Heartbeats heartbeats_;
    Bytes vhost_;
    FrameDecoder decoder_;
    Bytes held_;
    std::optional<Bytes> last_receipt_;
    /// This is the number of the first publish that the core has rejected.
    std::optional<std::uint64_t> rejected_;
    /// The repeats of one message at a time are timed, so that none is repeated for ever.
    struct TimedRepeat {
        Bytes queue;
        Milliseconds since;
        /// This is the number of its latest publish, or 0 in a transaction.
        std::uint64_t number = 0;
    };
    std::optional<TimedRepeat> timed_repeat_;
    /// The reply to this request has the name of a new temporary queue.
    std::uint64_t naming_request_ = 0;
    Subscriptions subscriptions_{context_};
    /// It is null until the client names a transaction.
    std::unique_ptr<Transactions> transactions_;
};

}  // namespace lvt::broker::stomp
