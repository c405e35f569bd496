#include "broker/links/drain/queue_move.h"

#include "broker/links/drain/moved_message.h"

#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <utility>

namespace lvt::broker {
namespace {

/// This prefetch applies until the size of the queue's messages is known.
constexpr std::uint16_t kFirstPrefetch = 64;
constexpr std::uint64_t kPrefetchMax = 4000;
/// Limits the bytes of the bodies in flight.
constexpr std::uint64_t kWindowBytes = 32 * 1024 * 1024;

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
    DrainConnections& connections, MovedRecord& record, MoveHooks hooks, Bytes queue,
    bool is_auto_delete)
    : connections_(connections),
      record_(record),
      hooks_(std::move(hooks)),
      queue_(std::move(queue)),
      is_auto_delete_(is_auto_delete),
      transfer_(connections.context(), transfer_options(), {}, transfer_events()),
      timer_(connections.context().loop, [this] { on_tick(); }) {}

TransferOptions QueueMove::transfer_options() {
    TransferOptions options;
    options.prefetch = kFirstPrefetch;
    options.held_bytes_max = kWindowBytes;
    options.mandatory = false;
    options.may_be_stream = false;
    options.rewrite = [this](CarriedMessage& message) {
        on_message(message);
        return true;
    };
    return options;
}

Transfer::Events QueueMove::transfer_events() {
    const auto fail = [this](const EndpointError& error) { failure_ = drain_error(error); };
    const auto on_refused = [this](TransferRefusal, const CarriedMessage&) {
        if (!connections_.here().blocked_reason().empty()) return refuse(alarm_reason());
        refuse(
            "the queue is full here (max-length or max-length-bytes); raise the limit, or consume "
            "some messages");
    };
    return {fail, fail, on_refused, [this](std::uint64_t count) { on_moved(count); }};
}

Result<MoveOutcome> QueueMove::run() {
    const Result<void> found = open_there();
    if (found.has_error()) {
        const Error& error = found.error();
        if (error.kind == ErrorKind::io) return error;
        return MoveOutcome{
            error.kind == ErrorKind::not_found ? MoveEnd::missing : MoveEnd::passed_over,
            error.message};
    }
    if (counts_.left > 0) LVT_TRY(open_here());
    const bool moves = counts_.left > 0 && !outcome_;
    if (moves) LVT_TRY(move());
    end(MoveEnd::emptied);
    transfer_.detach_source();
    transfer_.detach_destination();
    // Before it sends close-ok, the old broker applies all acknowledgements and requeues the rest.
    const amqp::ChannelClose close{200, {}, 0, 0};
    LVT_TRY(connections_.call(connections_.there(), close));
    if (moves && !aborted_) LVT_TRY(connections_.call(connections_.here(), close));
    outcome_->settled = !aborted_;
    return *outcome_;
}

amqp::QueueDeclare QueueMove::passive_declare() const {
    amqp::QueueDeclare declare;
    declare.queue = queue_;
    declare.passive = true;
    return declare;
}

Result<void> QueueMove::open_there() {
    LVT_TRY(read_queue_state());
    // The old broker may not have noticed the end of an interrupted drain yet. That drain's
    // unacknowledged messages must be requeued first.
    const Milliseconds begun = now();
    while (record_.was_interrupted() && consumers_there_ > 0 && !hooks_.wants_stop() &&
           now() - begun < kLastDrainTimeout) {
        ::poll(nullptr, 0, static_cast<int>(kAskIntervalIdle.count()));
        LVT_TRY(read_queue_state());
    }
    return {};
}

Result<void> QueueMove::read_queue_state() {
    LVT_TRY_ASSIGN(
        const amqp::Method answer, connections_.call(connections_.there(), passive_declare()));
    const auto& state = std::get<amqp::QueueDeclareOk>(answer);
    counts_.left = state.message_count;
    consumers_there_ = state.consumer_count;
    return {};
}

/// What the channel publishes from here on goes into the queue that it has declared.
Result<void> QueueMove::open_here() {
    const Result<amqp::Method> answer = connections_.call(connections_.here(), passive_declare());
    if (answer.has_value()) return {};
    if (answer.error().kind == ErrorKind::io) return answer.error();
    end(MoveEnd::refused, "it is unavailable here: " + answer.error().message);
    return {};
}

Result<void> QueueMove::move() {
    transfer_.attach_destination(connections_.here());
    transfer_.attach_source(connections_.there(), {.queue = queue_, .is_polled = is_auto_delete_});
    asked_at_ = last_came_at_ = now();
    on_tick();
    LVT_TRY(connections_.wait([this] { return failure_ || over(); }));
    if (failure_) return *failure_;
    return {};
}

bool QueueMove::over() const {
    if (!outcome_ || asking_) return false;
    return aborted_ || outcome_->end == MoveEnd::refused || transfer_.held().empty();
}

/// The messages that have been received are still moved.
void QueueMove::end(MoveEnd how, std::string reason) {
    if (outcome_) return;
    outcome_ = MoveOutcome{how, std::move(reason)};
    transfer_.consumer().pause(true);
}

void QueueMove::refuse(std::string reason) {
    outcome_ = MoveOutcome{MoveEnd::refused, std::move(reason)};
    transfer_.detach_source();
    transfer_.detach_destination();
}

std::string QueueMove::alarm_reason() const {
    return fmt::format(
        "this broker blocks publishers: {}; free memory or disk space, or raise the watermark",
        connections_.here().blocked_reason());
}

void QueueMove::on_message(CarriedMessage& message) {
    const std::uint64_t fingerprint = fingerprint_of(queue_, message);
    const bool again = record_.may_come_twice(fingerprint, message.redelivered, came_);
    record_.add(fingerprint);
    marks_.push_back(again);
    message.properties = properties_here(message.properties, again);
    last_came_at_ = now();
    came_when_empty_.reset();
    body_bytes_ += message.body.size();
    if (++came_ != kFirstPrefetch) return;
    const std::uint64_t average = std::max<std::uint64_t>(body_bytes_ / came_, 1);
    const std::uint64_t fits = std::clamp<std::uint64_t>(kWindowBytes / average, 8, kPrefetchMax);
    transfer_.consumer().set_prefetch(static_cast<std::uint16_t>(fits));
}

void QueueMove::on_moved(std::uint64_t count) {
    counts_.moved += count;
    counts_.left -= std::min(counts_.left, count);
    for (; count > 0; --count, marks_.pop_front()) counts_.marked += marks_.front() ? 1 : 0;
    if (counts_.left == 0) request_queue_state();
}

/// The old broker may reply before it sends the messages that it has assigned to this consumer, but
/// it sends them before its next reply. So the queue is empty if two replies say so and no message
/// arrived between them.
void QueueMove::on_queue_state(const amqp::QueueDeclareOk& state) {
    if (outcome_) return;
    counts_.left = state.message_count + transfer_.held().size();
    if (state.message_count > 0) {
        came_when_empty_.reset();
        transfer_.consumer().poll();
    } else if (came_when_empty_ == came_) {
        end(MoveEnd::emptied);
    } else {
        came_when_empty_ = came_;
        request_queue_state();
    }
}

/// Unless a connection ends, the move waits for the reply.
void QueueMove::request_queue_state() {
    if (outcome_ || std::exchange(asking_, true)) return;
    asked_at_ = now();
    const auto on_reply = [this](const AmqpEndpoint::Reply& reply) {
        asking_ = false;
        if (reply.has_value()) on_queue_state(std::get<amqp::QueueDeclareOk>(*reply));
    };
    connections_.there().call(kTransferChannel, passive_declare(), on_reply);
}

void QueueMove::on_tick() {
    const Milliseconds time = now();
    timer_.arm_at_latest(time + kAskIntervalIdle, time);
    if (hooks_.wants_stop()) end(MoveEnd::stopped);
    if (transfer_.held().empty() || time - asked_at_ >= kAskInterval) request_queue_state();
    const bool blocked = !connections_.here().blocked_reason().empty();
    blocked_at_ = blocked ? std::optional(blocked_at_.value_or(time)) : std::nullopt;
    if (blocked && time - *blocked_at_ > kBlockedTimeout && transfer_.sender().in_flight() > 0) {
        aborted_ = true;
        refuse(alarm_reason());
    }
    if (transfer_.held().empty() && counts_.left > 0 && time - last_came_at_ > kStallTimeout) {
        end(MoveEnd::passed_over,
            fmt::format(
                "{} messages wait there, but the old broker sends none: the queue is a stream, or "
                "another consumer has it for itself",
                counts_.left));
    }
    if (time - reported_at_ < kReportInterval) return;
    reported_at_ = time;
    hooks_.on_progress(counts_);
}

}  // namespace lvt::broker
