// Session: input, output, timers and the ends of a connection.
#include "broker/stomp/session.h"

#include "protocol/base/log_text.h"
#include "protocol/base/text.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker::stomp {
namespace {

/// With this limit, the properties of a message fit into an AMQP frame of the default size.
constexpr std::size_t kHeadBytesMax = std::size_t{64} * 1024;
/// A client is not read while it causes more answers than this without getting them.
constexpr std::size_t kAnswerBytesMax = std::size_t{1024} * 1024;
constexpr Milliseconds kMalformedLinger{1'000};
constexpr int kSilentIntervalsMax = 3;

bool is_connect(const Frame& frame) {
    return frame.command == "CONNECT" || frame.command == "STOMP";
}

}  // namespace

Session::Session(SessionParts parts, const StompConfig& config)
    : parts_(std::move(parts)),
      config_(config),
      now_(parts_.now.monotonic),
      buffers_(parts_.options.bodies) {
    const Milliseconds timeout = config.login_timeout.value_or(parts_.options.handshake_timeout);
    if (timeout > Milliseconds(0)) deadline_ = now_ + timeout;
}

// Input.

void Session::on_bytes(ByteView input, Time now) {
    heartbeats_.last_received = now_ = now.monotonic;
    ConnectionStats::add(stats_->recv_oct, input.size());
    ConnectionStats::add(stats_->recv_cnt, 1);
    read_frames(input);
}

FrameDecoder::Rules Session::decoder_rules() const {
    const SessionOptions& options = parts_.options;
    if (state_ == State::connecting) return {options.initial_frame_max, options.initial_frame_max};
    return {
        kHeadBytesMax,
        std::min(config_.frame_bytes_max, options.max_message_size),
        minor_version_ == 0};
}

void Session::read_frames(ByteView input) {
    while (!input.empty() && (state_ == State::connecting || state_ == State::running)) {
        const Checked<FrameDecoder::Step> step = decoder_.next(input, decoder_rules());
        if (step.has_error()) {
            send_error(step.error());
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
        send_error({"Illegal command", "You must log in using CONNECT first", true});
        return end(kMalformedLinger);
    }
    // A client that has not logged in may not pile up errors.
    if (output_.size() > parts_.options.initial_frame_max) return end(kMalformedLinger);
    is_implicit_ = config_.connects_implicitly && !is_connect(frame);
    // A frame without headers cannot fail.
    if (is_implicit_) connect({}).value();
}

void Session::resume() { read_frames(std::exchange(held_, {})); }

void Session::on_frame(const Frame& frame) {
    if (const Done done = perform(frame); done.has_error()) {
        send_error(done.error(), {"receipt-id", frame.find("receipt").value_or("")});
        if (done.error().closes) end();
    }
    // A SEND that waits for its reply queue is handled again.
    if (state_ != State::naming_reply_queue) decoder_.release();
}

Session::Done Session::perform(const Frame& frame) {
    const ByteView command = frame.command;
    if (state_ == State::connecting) {
        if (is_connect(frame)) return connect(frame);
        return Problem{"Illegal command", "You must log in using CONNECT first"};
    }
    if (command == "SEND") return send(frame);
    if (command == "ACK") return acknowledge(frame, Outcome::ack);
    if (command == "NACK") {
        const bool requeues = frame.flag("requeue").value_or(config_.nack_requeues);
        return acknowledge(frame, requeues ? Outcome::requeue : Outcome::discard);
    }
    if (command == "SUBSCRIBE") return subscribe(frame);
    if (command == "UNSUBSCRIBE") return unsubscribe(frame);
    if (command == "BEGIN") return begin(frame);
    if (command == "COMMIT" || command == "ABORT")
        return end_transaction(frame, command == "COMMIT");
    if (is_connect(frame)) return Problem{"Illegal command", "You are logged in already", true};
    if (command != "DISCONNECT")
        return Problem{"Bad command", fmt::format("Could not interpret command \"{}\"\n", command)};
    disconnect(frame);
    return {};
}

void Session::add_receipt(const Frame& frame) {
    if (const std::optional<ByteView> id = frame.find("receipt")) receipts_.add(*id);
}

void Session::disconnect(const Frame& frame) {
    last_receipt_ = frame.find("receipt");
    // The reply follows any returned publish, which must be repeated before the session closes.
    if (!declared_.empty()) request(amqp::BasicQos{0, prefetch_, false});
    state_ = State::draining;
}

void Session::charge_buffers() {
    const std::uint64_t bytes =
        decoder_.buffered_body_bytes() + (extras_ ? extras_->transaction_bytes : 0);
    if (bytes > charged_bytes_) buffers_.add(bytes - charged_bytes_);
    if (bytes < charged_bytes_) buffers_.remove(charged_bytes_ - bytes);
    charged_bytes_ = bytes;
}

// Effects.

std::size_t Session::on_effects(std::span<LaneEffect> effects, Time now) {
    now_ = now.monotonic;
    LaneEffect& effect = effects.front();
    if (auto* const delivery = std::get_if<Deliver>(&effect))
        on_delivery(std::move(*delivery));
    else if (state_ <= State::draining || std::holds_alternative<SessionClosed>(effect))
        std::visit([this](const auto& one) { apply(one); }, effect);
    return 1;
}

void Session::request(amqp::Method method, ChannelId channel) {
    receipts_.on_request();
    submit(Perform{parts_.id, channel, std::make_unique<amqp::Method>(std::move(method))});
}

void Session::apply(const Reply& reply) {
    const amqp::Method& method = *reply.method;
    receipts_.on_reply();
    if (std::holds_alternative<amqp::BasicCancelOk>(method)) {
        on_cancelled(awaited_slots_.pop_front());
    } else if (std::holds_alternative<amqp::BasicConsumeOk>(method)) {
        if (Subscription* const one = subscription_at(awaited_slots_.pop_front()))
            Bytes().swap(one->unused_queue);
    } else if (std::holds_alternative<amqp::TxCommitOk>(method)) {
        finish_commit();
    } else if (const auto* const declared = std::get_if<amqp::QueueDeclareOk>(&method)) {
        if (state_ == State::naming_reply_queue && receipts_.replies() == extras().naming_request)
            on_reply_queue(declared->queue);
    }
    if (state_ == State::committing && receipts_.has_all_replies()) publish_transaction();
    send_receipts();
}

void Session::apply(const ChannelFailed& failed) {
    // An auto-delete queue that never had a consumer would stay for ever.
    for (const auto& one : subscriptions_) {
        if (!one || one->unused_queue.empty()) continue;
        amqp::QueueDelete method;
        method.queue = one->unused_queue;
        submit(OpenChannel{parts_.id, kCleanupChannel});
        request(std::move(method), kCleanupChannel);
    }
    fail(*failed.error);
}

void Session::apply(const SessionFailed& failed) {
    if (state_ != State::logging_in) return close_with(ChannelId(0), *failed.error);
    if (parts_.options.on_error) parts_.options.on_error(parts_.id, 0, *failed.error);
    refuse_login(fmt::format("Virtual host '{}' access denied", vhost_), failed.error->text);
}

void Session::apply(const SessionClosed& closed) {
    in_core_ = false;
    if (state_ != State::closing) return;
    if (closed.denial) return fail({amqp::ReplyCode::connection_forced, closed.denial});
    if (last_receipt_) receipts_.add(*last_receipt_);
    send_receipts();
    end();
}

// Output.

void Session::send_frame(ByteView head, ByteView body) {
    if (output_.size() > kOutputAheadBytes) unread_answers_ += head.size() + body.size();
    output_.append(head);
    if (!body.empty()) output_.append(body);
    output_.append(kFrameEnd);
}

void Session::send_receipts() {
    while (const std::optional<Bytes> id = receipts_.take_due()) {
        Bytes head = "RECEIPT\n";
        append_header(head, "receipt-id", *id);
        send_frame(head + '\n');
    }
}

void Session::send_error(const Problem& problem, Header about) {
    log(problem.closes ? LogLevel::warning : LogLevel::debug,
        fmt::format("{}: {}", problem.message, trimmed(problem.detail)));
    send_receipts();
    Bytes head = "ERROR\n";
    append_header(head, "message", problem.message);
    head += "content-type:text/plain\nversion:1.0,1.1,1.2\n";
    if (!about.second.empty()) append_header(head, about.first, about.second);
    append_length(head, problem.detail.size());
    send_frame(head, problem.detail);
}

void Session::end_of_turn(Time now) {
    now_ = now.monotonic;
    if (buffers_.expelled() && is_open()) {
        const char* const text = "low on memory, and a body or a transaction is not completed";
        close_with(ChannelId(0), {amqp::ReplyCode::resource_error, text});
    }
    if (is_open()) send_receipts();
    if (state_ == State::draining && receipts_.has_all_replies() && receipts_.has_all_confirms()) {
        state_ = State::closing;
        close_in_core();
    }
    while (!pending_.empty() && output_.size() < kOutputAheadBytes) encode(pending_.pop());
    stats_->send_pend.store(output_.size(), std::memory_order_relaxed);
    if (pending_.taken_bytes() < kDeliveryWindowBytes / 4 || !is_open()) return;
    submit(DeliveriesTaken{parts_.id, pending_.taken_bytes()});
    pending_.reset_taken_bytes();
}

void Session::consume_output(std::size_t size, Time now) {
    heartbeats_.last_sent = now_ = now.monotonic;
    ConnectionStats::add(stats_->send_oct, size);
    ConnectionStats::add(stats_->send_cnt, 1);
    output_.consume(size);
    if (output_.size() < kOutputAheadBytes) unread_answers_ = 0;
    stats_->send_pend.store(output_.size(), std::memory_order_relaxed);
}

bool Session::wants_read() {
    if (state_ >= State::lingering) return state_ == State::lingering;
    return !is_throttled_ && !holds_input() && unread_answers_ <= kAnswerBytesMax &&
           receipts_.bytes() <= kAnswerBytesMax && buffers_.may_read();
}

// Timers.

std::optional<Milliseconds> Session::next_deadline() const {
    if (!is_open() && state_ != State::closing) return deadline_;
    std::optional<Milliseconds> first;
    if (heartbeats_.send > Milliseconds(0)) first = heartbeats_.last_sent + heartbeats_.send / 2;
    if (heartbeats_.receive == Milliseconds(0)) return first;
    const Milliseconds check = heartbeats_.last_checked + heartbeats_.receive;
    return std::min(first.value_or(check), check);
}

void Session::on_timer(Time now) {
    now_ = now.monotonic;
    if (!deadline_) return check_heartbeats();
    if (*deadline_ > now_) return;
    if (state_ == State::lingering) return end();
    // A client that has sent nothing is a probe.
    if (state_ <= State::logging_in && stats_->recv_oct > 0)
        log(LogLevel::warning, "the login timed out");
    on_socket_closed(now);
}

void Session::check_heartbeats() {
    Heartbeats& beats = heartbeats_;
    beats.last_checked = now_;
    if (!wants_read()) beats.last_received = now_;
    if (beats.receive > Milliseconds(0) &&
        now_ - beats.last_received >= kSilentIntervalsMax * beats.receive) {
        log(LogLevel::warning, "missed heart-beats from the client");
        return on_socket_closed({now_, {}});
    }
    if (beats.send == Milliseconds(0) || now_ < beats.last_sent + beats.send / 2) return;
    beats.last_sent = now_;
    if (output_.empty()) output_.append("\n");
}

// Ends.

void Session::close_with(ChannelId /*channel*/, const amqp::AmqpError& error) {
    if (state_ > State::draining) return;
    if (parts_.options.on_error) parts_.options.on_error(parts_.id, 0, error);
    fail(error);
}

Problem Session::problem_of(const amqp::AmqpError& error) {
    return {lower_case(amqp::reply_code_name(error.code)), error.reply_text(), true};
}

void Session::fail(const amqp::AmqpError& error) {
    send_error(problem_of(error));
    end();
}

void Session::on_socket_closed(Time now) {
    now_ = now.monotonic;
    end();
    output_.clear();
    deadline_.reset();
}

void Session::end(Milliseconds linger) {
    close_in_core();
    Bytes().swap(held_);
    extras_.reset();
    decoder_.release();
    charge_buffers();
    state_ = linger > Milliseconds(0) ? State::lingering : State::ended;
    deadline_ = now_ + (state_ == State::lingering ? linger : parts_.options.close_timeout);
}

void Session::close_in_core() {
    if (!in_core_ || std::exchange(is_closed_in_core_, true)) return;
    // The core cannot take back a delivery that needs no ack.
    while (!pending_.empty())
        if (const Deliver one = pending_.pop(); one.no_ack && state_ == State::closing) encode(one);
    CloseSession command{parts_.id, {}};
    for (ConsumerSlot slot = 1; slot <= subscriptions_.size(); ++slot) {
        const Subscription* const one = subscription_at(slot);
        if (one && one->mode != AckMode::automatic)
            command.progress.push_back({kChannel, slot, one->encoded});
    }
    submit(std::move(command));
}

void Session::log(LogLevel level, ByteView text) const {
    if (!parts_.log.enabled(level)) return;
    parts_.log.log(level, "STOMP connection {}: {}", parts_.peer.address, log_text(text));
}

}  // namespace lvt::broker::stomp
