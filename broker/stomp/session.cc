#include "broker/stomp/session.h"

#include "broker/auth/token_text.h"
#include "broker/core/api/tls_peer.h"
#include "broker/stomp/message_headers.h"
#include "broker/stomp/queue_headers.h"
#include "protocol/amqp/properties.h"
#include "protocol/base/base64.h"
#include "protocol/base/parse_number.h"
#include "protocol/base/split.h"
#include "protocol/base/text.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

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
    if (state_ == State::connecting) {
        const std::size_t most =
            context_.config.login_bytes_max.value_or(options.initial_frame_max);
        return {most, most};
    }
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
    const Bytes& reason = failed.error->text;
    if (may_pass) return refuse_login(Bytes(kLoginUnavailable), reason);
    const bool is_at_limit = reason.ends_with(") is reached");
    refuse_login(
        is_at_limit ? reason : fmt::format("Virtual host '{}' access denied", vhost_), reason);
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

// ---- From CONNECT to CONNECTED

namespace {

/// The index is the minor version.
constexpr std::array<ByteView, 3> kWebProtocols{"Web STOMP 1.0", "Web STOMP 1.1", "Web STOMP 1.2"};

std::optional<std::uint8_t> common_minor_version(ByteView accepted) {
    std::optional<std::uint8_t> best;
    for (const ByteView one : split(accepted, ','))
        for (std::uint8_t minor = best.value_or(0); minor <= 2; ++minor)
            if (trimmed(one) == fmt::format("1.{}", minor)) best = minor;
    return best;
}

std::optional<Milliseconds> heartbeat_interval(ByteView text) {
    const auto number = parse_number<std::uint32_t>(trimmed(text));
    if (!number) return std::nullopt;
    return Milliseconds(*number == 0 ? 0 : std::max<std::uint32_t>(*number, 1000));
}

/// Returns "USER:PASSWORD" of an Authorization header.
std::optional<Bytes> basic_credentials(ByteView header) {
    constexpr ByteView kScheme = "Basic ";
    if (!equal_ignoring_case(header.substr(0, kScheme.size()), kScheme)) return std::nullopt;
    std::optional<Bytes> pair = base64_decoded(trimmed(header.substr(kScheme.size())));
    return pair && pair->find(':') != Bytes::npos ? pair : std::nullopt;
}

}  // namespace

Done Session::connect(const Frame& frame) {
    const auto minor = common_minor_version(frame.find("accept-version").value_or("1.0"));
    if (!minor) return Problem{"Version mismatch", "Supported versions are 1.0,1.1,1.2\n"};
    context_.minor_version = *minor;
    const ByteView beats = frame.find("heart-beat").value_or("0,0");
    const std::size_t comma = beats.find(',');
    const auto receive = heartbeat_interval(beats.substr(0, comma));
    const auto send = heartbeat_interval(beats.substr(comma + 1));
    if (comma == ByteView::npos || !receive || !send)
        return unusable_header("heart-beat", "two numbers with a comma between them");
    heartbeats_.send = *send;
    heartbeats_.receive = *receive;
    LoginRequest login = credentials_of(frame);
    login.protocol = kWebProtocols.at(*minor).substr(context_.peer.is_websocket ? 0 : 4);
    login.traits = {.family = "stomp"};
    vhost_ = connect_header(frame, "host").value_or(context_.config.default_vhost);
    context_.log_in(std::move(login));
    state_ = State::logging_in;
    return {};
}

std::optional<ByteView> Session::connect_header(const Frame& frame, ByteView name) const {
    const std::optional<ByteView> value = frame.find(name);
    if (!value || context_.minor_version > 0) return value;
    return value->substr(std::min(value->size(), value->find_first_not_of(' ')));
}

LoginRequest Session::credentials_of(const Frame& frame) const {
    const PeerInfo& peer = context_.peer;
    LoginRequest login{context_.config.default_user, context_.config.default_password, "PLAIN"};
    const std::optional<ByteView> user = connect_header(frame, "login");
    const auto basic =
        context_.config.web_uses_http_auth ? basic_credentials(peer.authorization) : std::nullopt;
    if (basic) {
        login.user = basic->substr(0, basic->find(':'));
        login.password = basic->substr(login.user.size() + 1);
    } else if (!user && context_.config.certificate_login && peer.tls && !peer.tls->login.empty()) {
        login = {peer.tls->login, {}, "EXTERNAL"};
        login.by_certificate = true;
    } else {
        if (user) login.user = *user;
        if (const auto password = connect_header(frame, "passcode")) login.password = *password;
    }
    return login;
}

void Session::apply(const LoginDecided& decided) {
    if (state_ != State::logging_in) return;
    if (!decided.accepted)
        return refuse_login(
            decided.is_unavailable
                ? Bytes(kLoginUnavailable)
                : fmt::format("Access refused for user '{}'", loggable_user(context_.core.user())),
            *decided.reason);
    context_.name = "session-" + context_.random.name();
    VhostRequest vhost{vhost_};
    vhost.client_properties.add_string("product", "STOMP client")
        .add_string("session_id", context_.name);
    const auto seconds = std::max(heartbeats_.send, heartbeats_.receive).count() / 1000;
    vhost.heartbeat_s = static_cast<std::uint16_t>(std::min<std::int64_t>(seconds, UINT16_MAX));
    context_.open_vhost(std::move(vhost));
}

void Session::apply(const VhostOpened& /*opened*/) {
    if (state_ != State::logging_in) return;
    context_.write_log(
        LogLevel::info, fmt::format("user '{}' opens vhost '{}'", context_.core.user(), vhost_));
    heartbeats_.last_sent = heartbeats_.last_received = heartbeats_.last_checked = now();
    context_.core.open_channel(kChannel);
    context_.request(amqp::ConfirmSelect{});
    if (!is_implicit_) {
        const SessionOptions& options = context_.options;
        Bytes head = "CONNECTED\n";
        if (!context_.config.hides_server)
            append_header(head, "server", options.product + '/' + options.version);
        head += fmt::format(
            "session:{}\nheart-beat:{},{}\nversion:1.{}\n\n",
            context_.name,
            heartbeats_.send.count(),
            heartbeats_.receive.count(),
            context_.minor_version);
        context_.send_frame(head);
    }
    state_ = State::running;
    resume();
}

/// A connection gets one attempt, and holds its admission for the delay, as in AMQP.
void Session::refuse_login(Bytes detail, ByteView reason) {
    context_.write_log(
        LogLevel::warning,
        fmt::format("login of user '{}' refused: {}", loggable_user(context_.core.user()), reason));
    context_.send_error({"Bad CONNECT", std::move(detail)});
    end(context_.options.login_failure_delay);
}

// ---- SEND, and the frames that may belong to a transaction

namespace {

/// A message whose queue keeps disappearing is published again for at most this long.
constexpr Milliseconds kRepeatTimeout{10'000};

/// Returns the `reply-to` header if it names a temporary queue, and otherwise an empty string.
ByteView temp_queue_of(const Frame& frame) {
    const ByteView reply_to = frame.find("reply-to").value_or("");
    return reply_to.starts_with(kTempQueuePrefix) ? reply_to : "";
}

}  // namespace

Done Session::send(const Frame& frame) {
    if (frame.find("message-id"))
        return Problem{"Invalid header", "'message-id' is not allowed on 'SEND'.\n"};
    const Checked<Destination> destination = destination_of(frame, context_.config.topic_exchange);
    if (destination.has_error()) return destination.error();
    const Checked<Transaction*> transaction = transaction_of(frame);
    if (transaction.has_error()) return transaction.error();
    const ByteView temp_queue = temp_queue_of(frame);
    if (!temp_queue.empty() && !subscriptions_.reply_queue(temp_queue))
        return open_reply_queue(temp_queue);
    Checked<MessagePtr> message = build_message(frame, *destination);
    if (message.has_error()) return message.error();

    const bool declares = destination->kind == Destination::Kind::queue;
    const bool is_new = declares && !context_.declared.contains(destination->key);
    const auto declare = declares ? context_.remember_queue(frame, destination->key) : nullptr;
    if (declare.has_error()) return declare.error();
    if (*transaction) {
        transactions().add(**transaction, frame, std::move(*message), *declare);
        return {};
    }
    if (is_new) context_.request(**declare);
    const std::uint64_t number = frame.find("receipt") ? context_.receipts.number_publish() : 0;
    // A message for a queue is mandatory, so that it comes back if that queue does not exist.
    context_.core.publish(kChannel, number, std::move(*message), destination->exchange.empty());
    context_.add_receipt(frame);
    return {};
}

Checked<MessagePtr> Session::build_message(const Frame& frame, const Destination& destination) {
    const ByteView temp_queue = temp_queue_of(frame);
    Checked<Bytes> properties = properties_of(
        frame, temp_queue.empty() ? ByteView() : *subscriptions_.reply_queue(temp_queue));
    if (properties.has_error()) return properties.error();
    amqp::PropertiesScan scan;
    const bool is_valid = amqp::scan_properties(*properties, scan);
    ASSERT(is_valid);
    const MessageHead head{
        ShortView::asserted(destination.exchange),
        ShortView::asserted(destination.key),
        *properties,
        scan};
    auto message = build_checked(context_.pool, context_.sender(), head, frame.body);
    if (message.has_error()) return problem_of(message.error());
    return std::move(*message);
}

void Session::apply(const ReturnMessage& returned) {
    const bool is_of_commit = returned.channel == kCommitChannel;
    const Bytes name(returned.message->routing_key());
    const bool is_declared =
        is_of_commit ? transactions().declares(name) : context_.declared.contains(name);
    if (!is_declared || !declaration_creates(name)) return report_missing_queue(returned);
    // A publish that is returned again is confirmed only after its return.
    if (!timed_repeat_ ||
        (!is_of_commit && context_.receipts.has_confirms_before(timed_repeat_->number + 1)))
        timed_repeat_ = {name, now()};
    const bool is_timed = is_of_commit || name == timed_repeat_->queue;
    if (is_timed && now() > timed_repeat_->since + kRepeatTimeout)
        return fail({amqp::ReplyCode::not_found, "the queue is deleted as soon as it is declared"});
    if (is_of_commit) return transactions().on_returned(returned.message);
    context_.request(context_.declared.at(name));
    const std::uint64_t number = context_.receipts.number_repeated_publish();
    if (is_timed) timed_repeat_->number = number;
    context_.core.publish(kChannel, number, returned.message, true);
}

void Session::report_missing_queue(const ReturnMessage& returned) {
    const Message& message = *returned.message;
    const amqp::AmqpError error{
        amqp::ReplyCode::not_found,
        fmt::format("no queue '{}' in vhost '{}'", ByteView(message.routing_key()), vhost_)};
    // The acknowledgements of the transaction must not take effect.
    if (returned.channel == kCommitChannel) return fail(error);
    // A message has all headers of its frame.
    const amqp::TableView headers(amqp::Properties(message.properties()).headers().value_or(""));
    const auto header = headers.find("receipt");
    const ByteView receipt = header ? header->string().value_or("") : "";
    if (header) context_.receipts.withdraw(receipt);
    Problem problem = problem_of(error);
    // A server must outlast a client that has gone before its reply.
    problem.closes = false;
    context_.send_error(problem, {"receipt-id", receipt});
}

void Session::apply(const Confirm& confirm) {
    if (confirm.nack) {
        rejected_ = std::min(confirm.first, rejected_.value_or(confirm.first));
        state_ = State::draining;
    } else {
        context_.receipts.on_confirm(confirm.first, confirm.last);
    }
    // The error follows the receipts of earlier messages. A client would otherwise repeat those, and
    // could fill the queue with them for ever.
    if (rejected_ && context_.receipts.has_confirms_before(*rejected_))
        report_rejection(*rejected_);
}

void Session::report_rejection(std::uint64_t number) {
    context_.send_error(
        {"Message rejected", "A queue is full or unavailable, or an alarm is on.\n", true},
        {"receipt-id", context_.receipts.of_publish(number)});
    end();
}

// Temporary queues.

Done Session::open_reply_queue(ByteView temp_queue) {
    if (Done fits = subscriptions_.check_new_reply_queue(temp_queue); !fits) return fits;
    amqp::QueueDeclare declare;
    declare.exclusive = declare.auto_delete = true;
    context_.request(std::move(declare));
    naming_request_ = context_.receipts.requests();
    decoder_.keep_body();
    state_ = State::naming_reply_queue;
    return {};
}

void Session::on_reply_queue(const Bytes& queue) {
    subscriptions_.add_reply_queue(temp_queue_of(decoder_.frame()), queue);
    state_ = State::running;
    on_frame(decoder_.frame());
    resume();
}

// Transactions.

Transactions& Session::transactions() {
    if (!transactions_) transactions_ = std::make_unique<Transactions>(context_, subscriptions_);
    return *transactions_;
}

Checked<Transaction*> Session::transaction_of(const Frame& frame) {
    const std::optional<ByteView> name = frame.find("transaction");
    return name ? transactions().find(*name) : nullptr;
}

Done Session::acknowledge(const Frame& frame, Outcome outcome) {
    const Checked<Transaction*> open = transaction_of(frame);
    if (open.has_error()) return subscriptions_.acknowledge(frame, outcome, open.error());
    return subscriptions_.acknowledge(frame, outcome, *open ? &(*open)->settlements : nullptr);
}

Done Session::end_transaction(const Frame& frame, bool commits) {
    timed_repeat_.reset();
    Done done = transactions().end(frame, commits);
    if (transactions().is_committing()) state_ = State::committing;
    return done;
}

}  // namespace lvt::broker::stomp
