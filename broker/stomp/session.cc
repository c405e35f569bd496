// Session: input, output, timers and the ends of a connection.
#include "broker/stomp/session.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker::stomp {
namespace {

/// With this limit, the properties of a message fit into an AMQP frame of the default size.
constexpr std::size_t kHeadBytesMax = std::size_t{64} * 1024;
/// A client is not read while more receipts than this wait for the core.
constexpr std::size_t kReceiptBytesMax = std::size_t{1024} * 1024;
constexpr Milliseconds kMalformedLinger{1'000};
constexpr int kSilentIntervalsMax = 3;

bool is_connect(const Frame& frame) {
    return frame.command == "CONNECT" || frame.command == "STOMP";
}

}  // namespace

Session::Session(SessionParts parts, const StompConfig& config)
    : SocketSession(context_), context_(std::move(parts), config) {}

// Input.

void Session::take_input(ByteView input) {
    heartbeats_.last_received = now();
    read_frames(input);
}

FrameDecoder::Rules Session::decoder_rules() const {
    const SessionOptions& options = context_.options;
    if (state_ == State::connecting) return {options.initial_frame_max, options.initial_frame_max};
    return {
        kHeadBytesMax,
        std::min(context_.config.frame_bytes_max, options.max_message_size),
        context_.minor_version == 0};
}

void Session::read_frames(ByteView input) {
    while (!input.empty() && (state_ == State::connecting || state_ == State::running)) {
        const Checked<FrameDecoder::Step> step = decoder_.next(input, decoder_rules());
        if (step.has_error()) {
            context_.send_error(step.error());
            return end(kMalformedLinger);
        }
        const Frame& frame = decoder_.frame();
        if (*step == FrameDecoder::Step::frame) {
            on_frame(frame);
        } else if (*step == FrameDecoder::Step::head && state_ == State::connecting) {
            on_first_head(frame);
        }
    }
    if (holds_input()) held_.append(input);
    charge_buffers();
}

/// Handles the head of a frame that arrives before the login.
void Session::on_first_head(const Frame& frame) {
    // Any web page can make a browser send frames as the body of an HTTP request.
    if (!std::ranges::all_of(frame.command, [](char one) { return one >= 'A' && one <= 'Z'; })) {
        context_.send_error({"Illegal command", "You must log in using CONNECT first", true});
        return end(kMalformedLinger);
    }
    // A client that has not logged in may not pile up errors.
    if (context_.output.size() > context_.options.initial_frame_max) return end(kMalformedLinger);
    is_implicit_ = context_.config.connects_implicitly && !is_connect(frame);
    // A frame without headers cannot fail.
    if (is_implicit_) connect({}).value();
}

void Session::resume() { read_frames(std::exchange(held_, {})); }

void Session::on_frame(const Frame& frame) {
    if (const Done done = perform(frame); done.has_error()) {
        context_.send_error(done.error(), {"receipt-id", frame.find("receipt").value_or("")});
        // An ACK behind the failed SEND would remove a job that has no result.
        if (done.error().closes || (frame.command == "SEND" && subscriptions_.has_unacked())) end();
    }
    // A SEND that waits for its reply queue is handled again.
    if (state_ != State::naming_reply_queue) decoder_.release();
}

Done Session::perform(const Frame& frame) {
    const ByteView command = frame.command;
    if (state_ == State::connecting) {
        if (is_connect(frame)) return connect(frame);
        return Problem{"Illegal command", "You must log in using CONNECT first"};
    }
    if (command == "SEND") return send(frame);
    if (command == "ACK") return acknowledge(frame, Outcome::ack);
    if (command == "NACK") {
        const bool requeues = frame.flag("requeue").value_or(context_.config.nack_requeues);
        return acknowledge(frame, requeues ? Outcome::requeue : Outcome::discard);
    }
    if (command == "SUBSCRIBE") return subscriptions_.subscribe(frame);
    if (command == "UNSUBSCRIBE") return subscriptions_.unsubscribe(frame);
    if (command == "BEGIN") return transactions().begin(frame);
    if (command == "COMMIT" || command == "ABORT")
        return end_transaction(frame, command == "COMMIT");
    if (is_connect(frame)) return Problem{"Illegal command", "You are logged in already", true};
    if (command != "DISCONNECT")
        return Problem{"Bad command", fmt::format("Could not interpret command \"{}\"\n", command)};
    disconnect(frame);
    return {};
}

void Session::disconnect(const Frame& frame) {
    last_receipt_ = frame.find("receipt");
    // The reply follows any returned publish, which must be handled before the session closes.
    context_.round_trip();
    state_ = State::draining;
}

void Session::charge_buffers() {
    context_.bodies.set(
        decoder_.buffered_body_bytes() + (transactions_ ? transactions_->bytes() : 0));
}

// Effects.

void Session::take_effect(const LaneEffect& effect) {
    if (state_ <= State::draining || std::holds_alternative<SessionClosed>(effect))
        std::visit([this](const auto& one) { apply(one); }, effect);
}

void Session::take_deliveries(std::span<LaneEffect> deliveries) {
    if (state_ > State::closing) return;
    PendingDeliveries& pending = context_.core.pending();
    for (LaneEffect& effect : deliveries) {
        auto& delivery = std::get<Deliver>(effect);
        if (state_ == State::closing || (pending.empty() && context_.has_room()))
            subscriptions_.encode(delivery);
        else
            pending.push(std::move(delivery));
    }
}

void Session::apply(const Reply& reply) {
    const amqp::Method& method = *reply.method;
    context_.receipts.on_reply();
    subscriptions_.on_reply(method);
    if (state_ == State::committing) {
        transactions().on_reply(method);
        if (!transactions().is_committing()) {
            state_ = State::running;
            resume();
        }
    } else if (
        state_ == State::naming_reply_queue && context_.receipts.replies() == naming_request_) {
        on_reply_queue(std::get<amqp::QueueDeclareOk>(method).queue);
    }
    context_.send_receipts();
}

void Session::apply(const ChannelFailed& failed) {
    subscriptions_.delete_unused_queues();
    fail(*failed.error);
}

void Session::apply(const SessionFailed& failed) {
    if (state_ != State::logging_in) return close_with(ChannelId(0), *failed.error);
    context_.report_error(ChannelId(0), *failed.error);
    const bool may_pass = failed.error->code == amqp::ReplyCode::connection_forced;
    refuse_login(
        may_pass ? Bytes(kLoginUnavailable)
                 : fmt::format("Virtual host '{}' access denied", vhost_),
        failed.error->text);
}

void Session::apply(const SessionClosed& closed) {
    if (state_ != State::closing) return;
    if (closed.denial) return fail({amqp::ReplyCode::connection_forced, closed.denial});
    if (last_receipt_) context_.receipts.add(*last_receipt_);
    context_.send_receipts();
    end();
}

// Output.

void Session::flush() {
    if (is_open()) context_.send_receipts();
    if (state_ == State::draining && context_.receipts.has_all_replies() &&
        context_.receipts.has_all_confirms()) {
        state_ = State::closing;
        close_in_core();
    }
    while (!context_.core.pending().empty() && context_.has_room())
        subscriptions_.encode(context_.core.pending().pop());
}

bool Session::accepts_input() const {
    return state_ != State::ended && !holds_input() &&
           context_.receipts.bytes() <= kReceiptBytesMax;
}

// Timers.

std::optional<Milliseconds> Session::next_tick() const {
    if (!is_open() && state_ != State::closing) return std::nullopt;
    std::optional<Milliseconds> first;
    if (heartbeats_.send > Milliseconds(0)) first = heartbeats_.last_sent + heartbeats_.send / 2;
    if (heartbeats_.receive == Milliseconds(0)) return first;
    const Milliseconds check = heartbeats_.last_checked + heartbeats_.receive;
    return std::min(first.value_or(check), check);
}

void Session::on_deadline() {
    if (state_ == State::lingering) return end();
    if (state_ == State::logging_in)
        return refuse_login(Bytes(kLoginUnavailable), "the login timed out");
    // A client that has sent nothing is a probe.
    if (state_ < State::logging_in && context_.stats->recv_oct > 0)
        context_.write_log(LogLevel::warning, "the login timed out");
    on_disconnect();
}

void Session::on_tick() {
    if (context_.deadline) return;
    Heartbeats& beats = heartbeats_;
    beats.last_checked = now();
    if (!wants_read()) beats.last_received = now();
    if (beats.receive > Milliseconds(0) &&
        now() - beats.last_received >= kSilentIntervalsMax * beats.receive) {
        context_.write_log(LogLevel::warning, "missed heart-beats from the client");
        return on_disconnect();
    }
    if (beats.send == Milliseconds(0) || now() < beats.last_sent + beats.send / 2) return;
    beats.last_sent = now();
    if (context_.output.empty()) context_.output.append("\n");
}

// Ends.

void Session::close_with(ChannelId /*channel*/, const amqp::AmqpError& error) {
    if (state_ > State::draining) return;
    context_.report_error(ChannelId(0), error);
    fail(error);
}

void Session::cancel_consumer(ChannelId /*channel*/, const Bytes& tag) {
    if (is_open()) subscriptions_.cancel_by_broker(tag);
}

void Session::fail(const amqp::AmqpError& error) {
    context_.send_error(problem_of(error));
    end();
}

void Session::on_disconnect() {
    end();
    context_.output.clear();
    context_.deadline.reset();
}

void Session::end(Milliseconds linger) {
    close_in_core();
    Bytes().swap(held_);
    transactions_.reset();
    decoder_.release();
    charge_buffers();
    state_ = linger > Milliseconds(0) ? State::lingering : State::ended;
    context_.deadline =
        now() + (state_ == State::lingering ? linger : context_.options.close_timeout);
}

void Session::close_in_core() {
    if (!context_.core.is_active()) return;
    // The core cannot take back a delivery that needs no ack.
    while (state_ == State::closing && !context_.core.pending().empty())
        if (const Deliver one = context_.core.pending().pop(); one.no_ack)
            subscriptions_.encode(one);
    context_.core.close(subscriptions_.progress());
}

}  // namespace lvt::broker::stomp
