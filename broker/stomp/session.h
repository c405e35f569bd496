// Session is one STOMP connection without its socket.
#pragma once

#include "broker/config/stomp_config.h"
#include "broker/session/body_budget.h"
#include "broker/session/pending_deliveries.h"
#include "broker/session/protocol_session.h"
#include "broker/session/tag_map.h"
#include "broker/stomp/codec.h"
#include "broker/stomp/destination.h"
#include "broker/stomp/receipts.h"

#include <map>

namespace lvt::broker::stomp {

class Session final : public ProtocolSession {
public:
    /// `config` must outlive the session.
    Session(SessionParts parts, const StompConfig& config);

    void on_bytes(ByteView input, Time now) override;
    std::size_t on_effects(std::span<LaneEffect> effects, Time now) override;
    void end_of_turn(Time now) override;
    void on_timer(Time now) override;
    void on_socket_closed(Time now) override;

    const OutputBuffer& output_buffer() const override { return output_; }
    bool has_more_output() const override { return !pending_.empty(); }
    void consume_output(std::size_t size, Time now) override;

    bool wants_read() override;
    bool done() const override { return state_ == State::ended && !in_core_; }
    bool is_lingering() const override { return state_ == State::lingering; }
    std::optional<Milliseconds> next_deadline() const override;

    void close_with(ChannelId channel, const amqp::AmqpError& error) override;
    void cancel_consumer(ChannelId channel, const Bytes& tag) override;
    bool skip_delivery(const Deliver& delivery) override;
    bool is_closing_by_client() const override { return state_ == State::closing; }
    bool has_partial_input() const override {
        return state_ == State::running && !decoder_.is_between_frames();
    }

private:
    static constexpr ChannelId kChannel{1};
    static constexpr ChannelId kCommitChannel{2};
    /// It deletes the queue of a failed subscription.
    static constexpr ChannelId kCleanupChannel{3};
    /// Deliveries stay unencoded while this much waits for the socket.
    static constexpr std::size_t kOutputAheadBytes = std::size_t{256} * 1024;

    enum class State : std::uint8_t {
        connecting,
        /// The input is held in the following three states.
        logging_in,
        naming_reply_queue,
        committing,
        running,
        /// DISCONNECT waits for the core's answers. From here on, input is discarded.
        draining,
        /// DISCONNECT waits for SessionClosed.
        closing,
        /// The client gets time to read an ERROR before its further input causes a reset.
        lingering,
        ended,
    };

    enum class AckMode : std::uint8_t { automatic, cumulative, individual };

    struct Subscription {
        /// It is "T_ID", or "Q_DESTINATION" if the client gave no ID.
        Bytes tag;
        AckMode mode = AckMode::automatic;
        /// It is set for a topic, whose durable queue an UNSUBSCRIBE can delete.
        Bytes topic_queue = {};
        /// It names a generated queue until its consumer exists.
        Bytes unused_queue = {};
        bool is_cancelling = false;
        bool is_cancelled_by_broker = false;
        DeliveryIndex encoded = 0;
        TagMap unacked = {};
    };

    struct Settlement {
        TagMap::Entry delivery;
        Outcome outcome = Outcome::ack;
    };

    struct Transaction {
        std::vector<MessagePtr> messages;
        std::map<Bytes, amqp::QueueDeclare> queues;
        std::vector<Bytes> receipts;
        std::vector<Settlement> settlements;
        std::uint64_t bytes = 0;
    };

    /// What a connection has only after it has used one of the rarer features.
    struct Extras {
        std::map<Bytes, Transaction, std::less<>> transactions;
        std::uint64_t transaction_bytes = 0;
        /// COMMIT has ended this transaction. Its messages are removed when the core gets them.
        Transaction committing;
        bool has_commit_channel = false;
        /// This counts the settlements of open transactions. Their slots must not be reused.
        std::map<ConsumerSlot, std::size_t> deferred_by_slot;
        /// This maps "/temp-queue/T" to its queue.
        std::map<Bytes, Bytes, std::less<>> reply_queues;
        /// The reply to this request has the name of a new temporary queue.
        std::uint64_t naming_request = 0;
    };

    struct Heartbeats {
        Milliseconds send{0};
        Milliseconds receive{0};
        Milliseconds last_sent{0};
        Milliseconds last_received{0};
        /// Silence is checked once per interval, because a time without reading does not count.
        Milliseconds last_checked{0};
    };

    using Done = Checked<void>;

    // session.cc
    bool holds_input() const { return state_ > State::connecting && state_ < State::running; }
    bool is_open() const { return state_ > State::logging_in && state_ <= State::draining; }
    FrameDecoder::Rules decoder_rules() const;
    void read_frames(ByteView input);
    void resume();
    void on_first_head(const Frame& frame);
    void on_frame(const Frame& frame);
    Done perform(const Frame& frame);
    void add_receipt(const Frame& frame);
    void disconnect(const Frame& frame);
    void charge_buffers();
    void apply(const Reply& reply);
    void apply(const ChannelFailed& failed);
    void apply(const SessionFailed& failed);
    void apply(const SessionClosed& closed);
    void apply(const Throttle& throttle) { is_throttled_ = throttle.on; }
    template <class Effect>
    void apply(const Effect& /*effect*/) {}
    void submit(LaneCommand command) { parts_.commands.push_back(std::move(command)); }
    void request(amqp::Method method, ChannelId channel = kChannel);
    void send_frame(ByteView head, ByteView body = {});
    void send_receipts();
    /// `about` is an additional header, unless its value is empty.
    void send_error(const Problem& problem, Header about = {});
    static Problem problem_of(const amqp::AmqpError& error);
    void fail(const amqp::AmqpError& error);
    void end(Milliseconds linger = {});
    void close_in_core();
    void check_heartbeats();
    void log(LogLevel level, ByteView text) const;

    // session_login.cc
    Done connect(const Frame& frame);
    std::optional<ByteView> connect_header(const Frame& frame, ByteView name) const;
    LoginRequest credentials_of(const Frame& frame) const;
    void apply(const LoginDecided& decided);
    void apply(const VhostOpened& opened);
    void refuse_login(Bytes detail, ByteView reason);

    // session_publish.cc
    Done send(const Frame& frame);
    Checked<MessagePtr> build_message(const Frame& frame, const Destination& destination);
    /// Returns how this connection declares a queue. Only the first frame's headers count.
    Checked<const amqp::QueueDeclare*> remember_queue(const Frame& frame, const Bytes& name);
    Done open_reply_queue(ByteView temp_queue);
    void on_reply_queue(const Bytes& queue);
    Done begin(const Frame& frame);
    Done end_transaction(const Frame& frame, bool commits);
    void publish_transaction();
    void finish_commit();
    /// Returns null if the frame names no transaction.
    Checked<Transaction*> transaction_of(const Frame& frame);
    void charge(Transaction& transaction, std::uint64_t bytes);
    Extras& extras();
    void apply(const Confirm& confirm);
    void apply(const ReturnMessage& returned);

    // session_consume.cc
    Done subscribe(const Frame& frame);
    Checked<amqp::QueueDeclare> subscribed_queue(
        const Frame& frame, const Destination& destination);
    Done check_new_consumer(const Bytes& tag) const;
    ConsumerSlot take_free_slot();
    void consume(Subscription subscription, amqp::BasicConsume method);
    Done unsubscribe(const Frame& frame);
    void cancel(ConsumerSlot slot);
    void on_cancelled(ConsumerSlot slot);
    Done acknowledge(const Frame& frame, Outcome outcome);
    void settle(const DeliveryRun& run, Outcome outcome);
    void requeue_unacked(Subscription& subscription);
    void undo(const std::vector<Settlement>& settlements);
    Subscription* subscription_at(ConsumerSlot slot) const;
    void on_delivery(Deliver&& delivery);
    void encode(const Deliver& delivery);
    void apply(const ConsumerCancelled& cancelled);

    SessionParts parts_;
    const StompConfig& config_;
    State state_ = State::connecting;
    /// It is 0, 1 or 2 for STOMP 1.0, 1.1 or 1.2.
    std::uint8_t minor_version_ = 0;
    /// The core has got Login and has not answered CloseSession yet.
    bool in_core_ = false;
    bool is_closed_in_core_ = false;
    bool is_throttled_ = false;
    bool is_impersonator_ = false;
    bool is_implicit_ = false;
    std::uint16_t prefetch_ = 0;
    Milliseconds now_;
    std::optional<Milliseconds> deadline_;
    Heartbeats heartbeats_;
    Bytes user_;
    Bytes vhost_;
    Bytes name_;
    const std::shared_ptr<ConnectionStats> stats_ = std::make_shared<ConnectionStats>();

    FrameDecoder decoder_;
    Bytes held_;
    /// The budget counts partial bodies and open transactions.
    BodyShare buffers_;
    std::uint64_t charged_bytes_ = 0;
    OutputBuffer output_;
    /// The bytes of receipts and errors that were added to a full output.
    std::size_t unread_answers_ = 0;
    Receipts receipts_;
    std::optional<Bytes> last_receipt_;
    std::map<Bytes, amqp::QueueDeclare> declared_;
    std::unique_ptr<Extras> extras_;

    /// The index is the slot minus 1.
    std::vector<std::unique_ptr<Subscription>> subscriptions_;
    std::map<Bytes, ConsumerSlot, std::less<>> slots_by_tag_;
    std::vector<ConsumerSlot> free_slots_;
    /// These slots wait for basic.consume-ok or basic.cancel-ok, in the order of the requests.
    Ring<ConsumerSlot> awaited_slots_;
    PendingDeliveries pending_;
    std::uint64_t last_tag_ = 0;
};

}  // namespace lvt::broker::stomp
