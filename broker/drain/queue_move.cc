#include "broker/drain/queue_move.h"

#include "protocol/amqp/method_frame.h"

#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <utility>

namespace lvt::broker {
namespace {

constexpr std::uint16_t kMoveChannel = 1;
/// This prefetch applies until the size of the queue's messages is known.
constexpr std::uint16_t kFirstPrefetch = 64;
constexpr std::uint64_t kPrefetchMax = 4000;
/// Limits the bytes of the bodies in flight.
constexpr std::uint64_t kWindowBytes = 32 * 1024 * 1024;
constexpr std::size_t kOutputBytes = 256 * 1024;

constexpr Milliseconds kReportInterval{200};
constexpr Milliseconds kAskInterval{1000};
constexpr Milliseconds kAskIntervalIdle{100};
/// The move ends after this time if the old broker reports messages but delivers none.
constexpr Milliseconds kStallTimeout{15'000};
constexpr Milliseconds kLastDrainTimeout{5'000};
/// The move ends if an alarm blocks this broker for this long.
constexpr Milliseconds kBlockedTimeout{10'000};

}  // namespace

QueueMove::QueueMove(
    ClientConnection& there, ClientConnection& here, MovedRecord& record, const Clock& clock,
    MoveHooks hooks, Bytes queue)
    : there_(there),
      here_(here),
      record_(record),
      clock_(clock),
      hooks_(std::move(hooks)),
      queue_(std::move(queue)) {}

Result<MoveOutcome> QueueMove::run() {
    now_ = asked_at_ = last_came_at_ = clock_.now().monotonic;
    const Result<void> found = open_there();
    if (found.has_error()) {
        const Error& error = found.error();
        if (error.kind == ErrorKind::io) return error;
        // The old broker has closed the channel, and needs close-ok before it can be opened again.
        LVT_TRY(there_.send(kMoveChannel, amqp::ChannelCloseOk{}));
        return MoveOutcome{
            error.kind == ErrorKind::not_found ? MoveEnd::missing : MoveEnd::passed_over,
            error.message};
    }
    if (counts_.left > 0) {
        LVT_TRY(open_here());
        LVT_TRY(subscribe(kFirstPrefetch));
        while (!over()) LVT_TRY(turn());
    } else {
        end(MoveEnd::emptied);
    }
    LVT_TRY(close());
    outcome_->consumers_there = consumers_there_;
    outcome_->settled = unsettled_ == 0;
    return *outcome_;
}

Result<void> QueueMove::open_there() {
    LVT_TRY(there_.open_channel(kMoveChannel));
    LVT_TRY(read_queue_state());
    // The old broker may not have noticed the end of an interrupted drain yet. That drain's
    // unacknowledged messages must be requeued first.
    const Milliseconds begun = clock_.now().monotonic;
    while (record_.was_interrupted() && consumers_there_ > 0 && !hooks_.wants_stop() &&
           clock_.now().monotonic - begun < kLastDrainTimeout) {
        ::poll(nullptr, 0, static_cast<int>(kAskIntervalIdle.count()));
        LVT_TRY(read_queue_state());
    }
    return {};
}

Result<void> QueueMove::read_queue_state() {
    amqp::QueueDeclare declare;
    declare.queue = queue_;
    declare.passive = true;
    const Result<amqp::Method> answer = there_.call(kMoveChannel, declare);
    if (answer.has_error()) return answer.error();
    if (const auto* state = std::get_if<amqp::QueueDeclareOk>(&*answer)) {
        counts_.left = state->message_count;
        consumers_there_ = state->consumer_count;
    }
    return {};
}

Result<void> QueueMove::open_here() {
    LVT_TRY(here_.open_channel(kMoveChannel));
    // What the channel publishes from here on goes into the queue that it has declared.
    amqp::QueueDeclare declare;
    declare.queue = queue_;
    declare.passive = true;
    for (const amqp::Method& method : {amqp::Method(amqp::ConfirmSelect{}), amqp::Method(declare)})
        LVT_TRY(here_.call(kMoveChannel, method));
    return {};
}

/// Replaces the consumer. Earlier deliveries stay unacknowledged, so the order is preserved.
Result<void> QueueMove::subscribe(std::uint16_t prefetch) {
    if (subscriptions_ > 0) {
        amqp::BasicCancel cancel;
        cancel.consumer_tag = std::to_string(subscriptions_);
        LVT_TRY(there_.send(kMoveChannel, cancel));
    }
    amqp::BasicQos qos;
    qos.prefetch_count = prefetch;
    LVT_TRY(there_.send(kMoveChannel, qos));
    amqp::BasicConsume consume;
    consume.queue = queue_;
    consume.consumer_tag = std::to_string(++subscriptions_);
    return there_.send(kMoveChannel, consume);
}

bool QueueMove::over() const { return aborted_ || (outcome_ && unsettled_ == 0); }

void QueueMove::end(MoveEnd how, std::string reason) {
    if (!outcome_) outcome_ = MoveOutcome{how, std::move(reason)};
}

Result<void> QueueMove::turn() {
    now_ = clock_.now().monotonic;
    idle_ = true;
    if (hooks_.wants_stop()) end(MoveEnd::stopped);
    if (!outcome_) LVT_TRY(read_deliveries());
    LVT_TRY(send_here());
    LVT_TRY(read_confirms());
    LVT_TRY(acknowledge_there());
    if (!outcome_) LVT_TRY(request_queue_state());
    check_timeouts();
    if (idle_ && !over()) wait();
    return {};
}

Result<void> QueueMove::read_deliveries() {
    if (pending_bytes_ > kWindowBytes || !output_.empty()) return {};
    const Result<std::size_t> received = there_.receive(ClientConnection::Wait::no);
    if (received.has_error()) return there_.reason(received.error());
    idle_ = *received == 0;
    amqp::Frame frame;
    while (there_.input().next(frame)) LVT_TRY(on_frame_there(frame));
    return {};
}

Result<void> QueueMove::on_frame_there(const amqp::Frame& frame) {
    if (frame.type == amqp::FrameType::heartbeat) return {};
    if (frame.type != amqp::FrameType::method) {
        const Result<bool> whole = intake_.add(frame);
        if (whole.has_error()) return whole.error();
        return *whole ? on_message() : Result<void>();
    }
    amqp::AmqpResult<amqp::Method> method = amqp::decode_method(frame.payload);
    if (method.has_error()) return Error{ErrorKind::io, method.error().text};
    if (auto* const delivery = std::get_if<amqp::BasicDeliver>(&*method)) {
        intake_.begin(std::move(*delivery));
    } else if (const auto* const state = std::get_if<amqp::QueueDeclareOk>(&*method)) {
        on_queue_state(*state);
    } else {
        return ClientConnection::error_of(*method);
    }
    return {};
}

Result<void> QueueMove::on_message() {
    const IncomingMessage& message = intake_.message();
    const std::uint64_t fingerprint = fingerprint_of(queue_, message);
    const bool again = record_.may_come_twice(fingerprint, message.delivery.redelivered, came_);
    record_.add(fingerprint);
    ++came_;
    ++unsettled_;
    last_came_at_ = now_;
    came_when_empty_.reset();
    pending_.push_back({message.body.size(), again});
    pending_bytes_ += message.body.size();
    body_bytes_ += message.body.size();

    amqp::BasicPublish publish;
    publish.exchange = message.delivery.exchange;
    publish.routing_key = message.delivery.routing_key;
    amqp::encode_method_frame(output_, kMoveChannel, publish);
    const Bytes properties = properties_here(message.properties, again);
    amqp::encode_header_frame(output_, kMoveChannel, message.body.size(), properties);
    amqp::encode_body_frames(output_, kMoveChannel, message.body, here_.frame_max());
    if (came_ != kFirstPrefetch) return {};
    const std::uint64_t average = std::max<std::uint64_t>(body_bytes_ / came_, 1);
    const std::uint64_t fits = std::clamp<std::uint64_t>(kWindowBytes / average, 8, kPrefetchMax);
    return subscribe(static_cast<std::uint16_t>(fits));
}

/// The old broker may reply before it sends the messages that it has assigned to this consumer, but
/// it sends them before its next reply. So the queue is empty if two replies say so and no message
/// arrived between them.
void QueueMove::on_queue_state(const amqp::QueueDeclareOk& state) {
    asking_ = false;
    counts_.left = state.message_count + pending_.size();
    const std::uint32_t own = 1;
    consumers_there_ = state.consumer_count - std::min(state.consumer_count, own);
    if (state.message_count > 0) {
        came_when_empty_.reset();
    } else if (came_when_empty_ == came_) {
        end(MoveEnd::emptied);
    } else {
        came_when_empty_ = came_;
    }
}

Result<void> QueueMove::request_queue_state() {
    const bool at_once = idle_ && pending_.empty() && came_when_empty_.has_value();
    const Milliseconds interval = idle_ && pending_.empty() ? kAskIntervalIdle : kAskInterval;
    if (asking_ || (!at_once && now_ - asked_at_ < interval)) return {};
    asking_ = true;
    asked_at_ = now_;
    amqp::QueueDeclare declare;
    declare.queue = queue_;
    declare.passive = true;
    return there_.send(kMoveChannel, declare);
}

Result<void> QueueMove::send_here() {
    ByteView rest = output_;
    while (!rest.empty()) {
        const Result<std::optional<std::size_t>> sent = here_.send_some(rest);
        if (sent.has_error()) return here_.reason(sent.error());
        if (!*sent) break;
        rest.remove_prefix(**sent);
    }
    output_.erase(0, output_.size() - rest.size());
    return {};
}

Result<void> QueueMove::read_confirms() {
    const Result<std::size_t> received = here_.receive(ClientConnection::Wait::no);
    if (received.has_error()) return here_.reason(received.error());
    if (*received > 0) idle_ = false;
    amqp::Frame frame;
    while (here_.input().next(frame)) {
        if (frame.type != amqp::FrameType::method) continue;
        const amqp::AmqpResult<amqp::Method> method = amqp::decode_method(frame.payload);
        if (method.has_error()) return Error{ErrorKind::io, method.error().text};
        LVT_TRY(on_method_here(*method));
    }
    return {};
}

Result<void> QueueMove::on_method_here(const amqp::Method& method) {
    if (const auto* const ack = std::get_if<amqp::BasicAck>(&method)) {
        settle(ack->delivery_tag, ack->multiple, Pending::State::confirmed);
    } else if (const auto* const nack = std::get_if<amqp::BasicNack>(&method)) {
        settle(nack->delivery_tag, nack->multiple, Pending::State::refused);
        if (blocked_at_) {
            end(MoveEnd::refused, blocked_reason_);
        } else {
            end(MoveEnd::refused,
                "the queue is full here (max-length or max-length-bytes); raise the limit, or let "
                "consumers take messages");
        }
    } else if (const auto* const blocked = std::get_if<amqp::ConnectionBlocked>(&method)) {
        blocked_at_ = now_;
        blocked_reason_ = fmt::format(
            "this broker takes no messages: {}; free memory or disk space, or raise the watermark",
            blocked->reason);
    } else if (std::holds_alternative<amqp::ConnectionUnblocked>(method)) {
        blocked_at_.reset();
    } else {
        return ClientConnection::error_of(method);
    }
    return {};
}

void QueueMove::settle(std::uint64_t number, bool multiple, Pending::State state) {
    for (std::uint64_t tag = multiple ? first_ : std::max(number, first_); tag <= number; ++tag) {
        if (tag - first_ >= pending_.size()) return;
        Pending& one = pending_[tag - first_];
        if (one.state != Pending::State::sent) continue;
        one.state = state;
        --unsettled_;
    }
}

Result<void> QueueMove::acknowledge_there() {
    const std::uint64_t before = first_;
    while (!pending_.empty() && pending_.front().state == Pending::State::confirmed) {
        ++counts_.moved;
        counts_.marked += pending_.front().marked;
        if (counts_.left > 0) --counts_.left;
        pending_bytes_ -= pending_.front().bytes;
        pending_.pop_front();
        ++first_;
    }
    if (first_ == before) return {};
    amqp::BasicAck ack;
    ack.delivery_tag = first_ - 1;
    ack.multiple = true;
    return there_.send(kMoveChannel, ack);
}

void QueueMove::check_timeouts() {
    if (blocked_at_ && now_ - *blocked_at_ > kBlockedTimeout) {
        end(MoveEnd::refused, blocked_reason_);
        aborted_ = true;
    }
    if (pending_.empty() && counts_.left > 0 && now_ - last_came_at_ > kStallTimeout) {
        end(MoveEnd::passed_over,
            fmt::format(
                "{} messages wait there, but the old broker sends none: the queue is a stream, or "
                "another consumer has it for itself",
                counts_.left));
    }
    if (now_ - reported_at_ < kReportInterval) return;
    reported_at_ = now_;
    hooks_.on_progress(counts_);
}

void QueueMove::wait() const {
    const bool takes = !outcome_ && pending_bytes_ <= kWindowBytes && output_.empty();
    pollfd sockets[] = {
        {takes ? there_.descriptor() : -1, POLLIN, 0},
        {here_.descriptor(), static_cast<short>(output_.empty() ? POLLIN : POLLIN | POLLOUT), 0}};
    ::poll(sockets, std::size(sockets), static_cast<int>(kAskIntervalIdle.count()));
}

/// Before it sends close-ok, the old broker applies all acknowledgements and requeues the rest.
Result<void> QueueMove::close() {
    amqp::ChannelClose close;
    close.reply_code = 200;
    LVT_TRY(there_.call(kMoveChannel, close));
    if (subscriptions_ > 0 && !aborted_) LVT_TRY(here_.call(kMoveChannel, close));
    return {};
}

}  // namespace lvt::broker
