#include "broker/links/transfer/transfer.h"

#include "broker/links/transfer/carried_message.h"
#include "protocol/amqp/properties.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace lvt::broker {
namespace {

/// Nothing is published while this much waits for the destination's socket.
constexpr std::size_t kUnsentBytesMax = 256 * 1024;
/// After a refusal, messages go one at a time for this long, so that none overtakes a refused one.
constexpr Milliseconds kCarefulPeriod{1000};
constexpr std::uint32_t kTrialGrowth = 8;
/// Leveret may refuse basic.get to a client that holds more messages.
constexpr std::size_t kPolledMax = 16;

}  // namespace

Transfer::Transfer(
    EndpointContext& context, TransferOptions options, TransferProgress progress, Events events)
    : context_(context),
      options_(std::move(options)),
      progress_(progress),
      events_(std::move(events)) {}

Transfer::~Transfer() {
    detach_source();
    detach_destination();
    context_.held_bytes -= held_bytes_ - spilled_bytes_;
}

void Transfer::attach_source(AmqpEndpoint& source, Subscription subscription) {
    source_ = &source;
    subscription_ = std::move(subscription);
    attachment_ = std::make_shared<bool>();
    ChannelEvents events;
    events.on_large_body = std::bind_front(&Transfer::on_large_body, this);
    events.on_delivery = std::bind_front(&Transfer::on_delivery, this);
    events.on_turn_end = [this] { advance(); };
    events.on_cancel = [this] {
        doubt_queue();
        fail_source({0, "the consumer was cancelled: its queue is deleted or down", false});
    };
    events.on_closed = std::bind_front(&Transfer::fail_source, this);
    source.listen(kTransferChannel, std::move(events));
    update_consumer();
}

void Transfer::fail_source(const EndpointError& error) {
    // A queue that rejects an offset is no stream, and the headers were mere content. A stream has
    // other reasons for 406, such as a missing prefetch count, which must not discard the offset.
    const bool is_queue = tries_offset_ && error.code == 406 &&
                          error.text.find(kOffsetKey) != std::string::npos &&
                          !subscription_.arguments.find(kOffsetKey);
    if (error.code == static_cast<int>(amqp::ReplyCode::not_found)) doubt_queue();
    AmqpEndpoint& source = *source_;
    detach_source();
    if (!is_queue) return events_.on_source_failed(error);
    forget_stream();
    attach_source(source, subscription_);
}

void Transfer::forget_stream() {
    is_queue_ = true;
    progress_.offset.reset();
    progress_.mark.reset();
    if (progress_.started_at) progress_.started_at = 0;
    for (Held& one : held_) one.offset.reset();
}

void Transfer::doubt_queue() {
    if (progress_.started_at == 0 && !progress_.offset) progress_.started_at = 1;
}

void Transfer::leave_source() {
    source_->listen(kTransferChannel, {});
    std::exchange(source_, nullptr)->pause_reading(false);
    end_large_body();
    attachment_.reset();
    consumer_tag_.clear();
    consuming_ = cancelling_ = tries_offset_ = false;
    gets_ = 0;
    for (Held& one : held_) one.tag = 0;
}

void Transfer::detach_source() {
    if (!source_) return;
    leave_source();
    // These messages exist nowhere else.
    if (options_.ack_mode == AckMode::no_ack) return;
    std::ranges::fill(sent_, nullptr);
    in_flight_ = next_ = 0;
    first_is_aside_ = false;
    while (!held_.empty() && held_.front().state == State::confirmed) drop_first();
    const bool stalled =
        stalled_ || held_back_ || (destination_ && !destination_->blocked_reason().empty());
    // A stream has no delivery limit, so it needs no probe.
    keep_as_probes(stalled && !progress_.offset ? 1 : 0);
    if (!held_.empty()) held_.front().state = State::waiting;
}

void Transfer::keep_as_probes(std::size_t count) {
    for (; held_.size() > count; held_.pop_back()) release(held_.back());
    if (held_.empty()) {
        refusal_.reset();
        refusal_reported_ = false;
        return;
    }
    for (Held& one : held_) one.is_probe = true;
    trial_prefetch_ = 1;
    moved_on_trial_ = 0;
}

void Transfer::attach_destination(AmqpEndpoint& destination) {
    destination_ = &destination;
    ChannelEvents events;
    events.on_return = [this](CarriedMessage&& message) { on_return(message); };
    events.on_confirm = std::bind_front(&Transfer::on_confirm, this);
    events.on_turn_end = [this] { advance(); };
    events.on_closed = [this](const EndpointError& error) {
        detach_destination();
        events_.on_destination_failed(error);
    };
    destination.listen(kTransferChannel, std::move(events));
    if (options_.ack_mode == AckMode::on_confirm)
        destination.call(kTransferChannel, amqp::ConfirmSelect{}, nullptr);
    publish();
}

void Transfer::detach_destination() {
    if (!destination_) return;
    std::exchange(destination_, nullptr)->listen(kTransferChannel, {});
    stalled_ = stalled_ || in_flight_ > 0;
    was_first_alone_ = in_flight_ == 1 && !refusal_;
    for (Held* const one : std::exchange(sent_, {}))
        if (one) one->state = State::waiting;
    first_number_ = window_ = 1;
    in_flight_ = next_ = 0;
    refusal_.reset();
    refusal_reported_ = false;
}

void Transfer::resume() {
    refusal_.reset();
    refusal_reported_ = false;
    careful_until_ = context_.clock.now().monotonic + kCarefulPeriod;
    publish();
}

void Transfer::pause(bool paused) {
    paused_ = paused;
    update_consumer();
}

void Transfer::hold_back(bool held_back) {
    held_back_ = held_back;
    moved_on_trial_ = 0;
    update_consumer();
}

void Transfer::set_first_aside() { first_is_aside_ = true; }

void Transfer::end_aside(bool stored) {
    if (std::exchange(first_is_aside_, false) && stored) {
        std::ranges::find(held_, State::waiting, &Held::state)->state = State::confirmed;
        stalled_ = false;
    }
    if (!stored) return;
    refusal_.reset();
    refusal_reported_ = false;
    advance();
}

void Transfer::suspend(bool suspended) {
    suspended_ = suspended;
    update_consumer();
}

void Transfer::set_prefetch(std::uint16_t prefetch) {
    options_.prefetch = prefetch;
    if (!consumer_tag_.empty()) cancel();
}

void Transfer::set_remaining(std::uint64_t count) {
    progress_.remaining = count;
    update_consumer();
}

void Transfer::set_last_offset(std::int64_t offset) {
    progress_.last_offset = offset;
    const std::int64_t count = offset + 1 - progress_.offset.value_or(0);
    set_remaining(static_cast<std::uint64_t>(std::max<std::int64_t>(count, 0)));
}

void Transfer::rewind() {
    if (progress_.offset) progress_.offset = 0;
    progress_.mark.reset();
    if (std::exchange(progress_.last_offset, std::nullopt)) progress_.remaining.reset();
}

bool Transfer::holds_other_than_first(Refusal refusal) const {
    const CarriedMessage* const first = first_held();
    if (!first) return false;
    const auto headers = amqp::Properties(first->properties).headers();
    return std::ranges::any_of(held_, [&](const Held& one) {
        const CarriedMessage& other = one.message;
        if (other.exchange != first->exchange || other.routing_key != first->routing_key)
            return true;
        if (refusal == Refusal::unroutable)
            return amqp::Properties(other.properties).headers() != headers;
        return other.properties != first->properties || other.body_size() < first->body_size();
    });
}

bool Transfer::holds_much_smaller_than_first() const {
    const CarriedMessage* const first = first_held();
    return first && std::ranges::any_of(held_, [&](const Held& one) {
               return one.state == State::waiting &&
                      2 * one.message.body_size() < first->body_size();
           });
}

const CarriedMessage* Transfer::first_held() const {
    const auto first =
        std::ranges::find_if(held_, [](const Held& one) { return one.state != State::confirmed; });
    return first == held_.end() ? nullptr : &first->message;
}

bool Transfer::has_enough() const {
    return progress_.remaining && held_.size() >= *progress_.remaining;
}

void Transfer::update_consumer() {
    if (!source_ || cancelling_) return;
    const bool probing = !held_.empty() && held_.front().is_probe;
    const bool wanted = !paused_ && !held_back_ && !suspended_ && !probing && !has_enough();
    if (wanted && consumer_tag_.empty()) subscription_.is_polled ? get_more() : subscribe();
    if (!wanted && !consumer_tag_.empty()) cancel();
}

void Transfer::poll() {
    is_source_empty_ = false;
    update_consumer();
}

void Transfer::get_more() {
    const auto on_reply = [this, alive = std::weak_ptr(attachment_)](const auto& reply) {
        if (alive.expired() || reply.has_error()) return;
        --gets_;
        is_source_empty_ = std::holds_alternative<amqp::BasicGetEmpty>(*reply);
    };
    const amqp::BasicGet get{.queue = subscription_.queue};
    const std::size_t most = std::min<std::size_t>(options_.prefetch, kPolledMax);
    for (; !is_source_empty_ && held_.size() + gets_ < most; ++gets_)
        source_->call(kTransferChannel, get, on_reply);
}

void Transfer::cancel() {
    cancelling_ = true;
    const amqp::BasicCancel method{std::exchange(consumer_tag_, {}), false};
    source_->call(
        kTransferChannel, method, [this, alive = std::weak_ptr(attachment_)](const auto& reply) {
            if (alive.expired() || reply.has_error()) return;
            cancelling_ = false;
            update_consumer();
        });
}

void Transfer::subscribe() {
    amqp::BasicQos qos;
    qos.prefetch_count = options_.prefetch;
    std::uint64_t most = options_.prefetch > 0 ? options_.prefetch : UINT16_MAX;
    if (trial_prefetch_ >= most) trial_prefetch_ = 0;
    if (trial_prefetch_ > 0) most = trial_prefetch_;
    if (progress_.remaining || trial_prefetch_ > 0)
        qos.prefetch_count =
            static_cast<std::uint16_t>(std::min(progress_.remaining.value_or(most), most));
    source_->call(kTransferChannel, qos, nullptr);
    amqp::BasicConsume consume;
    consume.queue = subscription_.queue;
    consume.consumer_tag = consumer_tag_ =
        subscription_.consumer_tag.empty() ? "transfer" : subscription_.consumer_tag;
    consume.no_ack = options_.ack_mode == AckMode::no_ack;
    consume.arguments = consumer_arguments();
    source_->call(
        kTransferChannel, consume, [this, alive = std::weak_ptr(attachment_)](const auto& reply) {
            if (alive.expired() || reply.has_error()) return;
            tries_offset_ = false;
            consuming_ = true;
        });
}

amqp::Table Transfer::consumer_arguments() {
    const amqp::Table& given = subscription_.arguments;
    const bool holds_offset = !held_.empty() && held_.back().offset;
    const auto offset = holds_offset ? *held_.back().offset + 1 : progress_.offset;
    const std::int64_t started_at = progress_.started_at.value_or(0);
    tries_offset_ = offset || started_at > 0;
    if (offset) return without_offset(given).add_long(kOffsetKey, *offset);
    if (started_at > 0)
        return without_offset(given).add_timestamp(
            kOffsetKey, static_cast<std::uint64_t>(started_at));
    if (options_.remembers_start && !progress_.started_at && starts_at_end(given))
        progress_.started_at = context_.clock.now().wall.count() / 1000;
    return given;
}

void Transfer::on_delivery(std::uint64_t tag, CarriedMessage&& message) {
    if (large_body_ > 0) end_large_body();
    // Such a delivery is requeued when the channel closes.
    if (has_enough()) return;
    if (held_.empty()) moved_at_ = context_.clock.now().monotonic;
    Held& one = held_.emplace_back();
    one.message = std::move(message);
    if (options_.ack_mode != AckMode::no_ack) one.tag = tag;
    if (options_.may_be_stream && !is_queue_) one.offset = stream_offset_of(one.message);
    if (one.offset && !note_offset(one)) return held_.pop_back();
    if (progress_.started_at) progress_.started_at = 0;
    if (options_.rewrite && !options_.rewrite(one.message)) one.state = State::confirmed;
    if (!passed_probes_.empty()) [[unlikely]] {
        const bool may_be_probe = one.message.redelivered || has_given_back_;
        if (may_be_probe && passed_probes_.extract(delivery_hash_of(one.message)))
            one.state = State::confirmed;
        else
            passed_probes_.clear();
        has_given_back_ = has_given_back_ && !passed_probes_.empty();
    }
    one.bytes = sizeof one + one.message.properties.size() + one.message.body.size();
    if (one.message.original_properties) one.bytes += one.message.original_properties->size();
    held_bytes_ += one.bytes;
    context_.held_bytes += one.bytes;
}

/// Returns false if the message lies beyond the transfer's end. It is the last of the held ones.
bool Transfer::note_offset(Held& one) {
    const std::int64_t offset = one.offset.value_or(0);
    if (progress_.last_offset) {
        const std::int64_t after = *progress_.last_offset - offset;
        progress_.remaining =
            after < 0 ? held_.size() - 1 : held_.size() + static_cast<std::uint64_t>(after);
        if (after < 0) return false;
    }
    one.checksum = checksum_of(one.message);
    if (!progress_.offset) progress_.offset = offset;
    if (!progress_.mark) progress_.mark = StreamMark{offset, one.checksum};
    return true;
}

/// After the source has ended a wait, as RabbitMQ does at its consumer timeout, the transfer takes
/// only an eighth of what has just passed without a wait. Otherwise a slow destination would let
/// the last messages of a full prefetch time out again and again.
void Transfer::widen_prefetch(std::uint64_t moved) {
    moved_on_trial_ += moved;
    if (moved_on_trial_ < std::uint64_t{trial_prefetch_} * kTrialGrowth * kTrialGrowth) return;
    trial_prefetch_ *= kTrialGrowth;
    if (!consumer_tag_.empty()) cancel();
}

/// A return has no publish number, so it is matched by content. Equal messages are
/// interchangeable. If the broker has changed the properties, all candidates count as returned,
/// which may duplicate a message but loses none.
void Transfer::on_return(const CarriedMessage& message) {
    std::vector<Held*> similar;
    for (Held* const one : sent_) {
        if (!one || one->state != State::sent) continue;
        const CarriedMessage& sent = one->message;
        if (sent.routing_key != message.routing_key || !have_same_body(sent, message)) continue;
        if (sent.exchange == message.exchange && sent.properties == message.properties) {
            similar = {one};
            break;
        }
        similar.push_back(one);
    }
    for (Held* const one : similar) one->state = State::returned;
}

void Transfer::on_confirm(std::uint64_t number, bool multiple, bool accepted) {
    if (number < first_number_ || number - first_number_ >= sent_.size()) return;
    const bool may_grow = context_.clock.now().monotonic >= careful_until_;
    const std::size_t last = number - first_number_;
    for (std::size_t i = multiple ? 0 : last; i <= last; ++i) {
        Held* const one = std::exchange(sent_[i], nullptr);
        if (!one) continue;
        --in_flight_;
        if (accepted && one->state == State::sent) {
            one->state = State::confirmed;
            if (refusal_) continue;
            stalled_ = false;
            if (may_grow) ++window_;
            continue;
        }
        if (!refusal_) refusal_ = accepted ? Refusal::unroutable : Refusal::nacked;
        one->state = State::waiting;
        stalled_ = true;
        window_ = 1;
        next_ = 0;
    }
    for (; !sent_.empty() && !sent_.front(); ++first_number_) sent_.pop_front();
}

void Transfer::advance() {
    publish();
    const std::uint64_t moved = acknowledge();
    if (trial_prefetch_ > 0 && !held_back_) widen_prefetch(moved);
    update_consumer();
    if (moved > 0) moved_at_ = context_.clock.now().monotonic;
    update_reservations(held_bytes_ - spilled_bytes_ + output_memory());
    if (large_body_ > 0 && !reservation_.is_reserved()) admit_body();
    const bool full = holds_its_share() || context_.held_bytes > context_.held_bytes_max;
    if (source_) source_->pause_reading(full && !held_.empty() && !reservation_.is_reserved());
    if (moved > 0) events_.on_moved(moved);
    if (!refusal_ || in_flight_ > 0 || std::exchange(refusal_reported_, true)) return;
    if (const CarriedMessage* const first = first_held()) events_.on_refused(*refusal_, *first);
}

void Transfer::publish() {
    if (!publish_until_short()) reloading_.cancel();
}

/// Returns true if it has stopped at a body that waits for memory.
bool Transfer::publish_until_short() {
    if (!destination_ || refusal_ || first_is_aside_ || has_unreadable_ || is_stopped_)
        return false;
    const bool confirms = options_.ack_mode == AckMode::on_confirm;
    for (; next_ < held_.size(); ++next_) {
        Held& one = held_[next_];
        if (one.state != State::waiting) continue;
        if (in_flight_ >= window_ || destination_->unsent_bytes() > kUnsentBytesMax) return false;
        if (one.message.is_spilled() && !reload(one)) return true;
        destination_->publish(kTransferChannel, one.message, confirms && options_.mandatory);
        one.state = confirms ? State::sent : State::confirmed;
        if (!confirms) continue;
        sent_.push_back(&one);
        ++in_flight_;
    }
    return false;
}

/// Returns the number of messages that have left.
std::uint64_t Transfer::acknowledge() {
    std::uint64_t moved = 0;
    std::uint64_t last_tag = 0;
    while (!held_.empty() && held_.front().state == State::confirmed) {
        last_tag = std::max(last_tag, held_.front().tag);
        moved += held_.front().is_probe ? 0 : 1;
        drop_first();
    }
    if (last_tag > 0) source_->send(kTransferChannel, amqp::BasicAck{last_tag, true});
    if (!refusal_ || refusal_reported_ || in_flight_ > 0) return moved;
    // Messages that have overtaken a refused one leave now, so that they are not delivered again.
    // Those of a stream stay, because its position is a single offset.
    const auto has_left = [](const Held& one) {
        return one.state == State::confirmed && !one.offset;
    };
    for (const Held& one : held_) {
        if (!has_left(one)) continue;
        if (one.tag > 0) source_->send(kTransferChannel, amqp::BasicAck{one.tag, false});
        moved += one.is_probe ? 0 : 1;
        count_as_moved(one);
    }
    next_ = 0;
    std::erase_if(held_, has_left);
    return moved;
}

void Transfer::drop_first() {
    const Held& first = held_.front();
    if (first.offset) {
        progress_.offset = *first.offset + 1;
        progress_.mark = StreamMark{*first.offset, first.checksum};
    }
    count_as_moved(first);
    held_.pop_front();
    if (next_ > 0) --next_;
}

/// A probe counts when the source has delivered it again.
void Transfer::count_as_moved(const Held& one) {
    if (one.is_probe) passed_probes_.insert(delivery_hash_of(one.message));
    if (!one.is_probe && progress_.remaining > 0u) --*progress_.remaining;
    release(one);
}

// ---- Staying within the memory of the context: admitting large bodies, and moving the bodies of a
// waiting transfer to disk and back

namespace {

constexpr Milliseconds kWaitingAfter{1000};
/// A smaller body takes less memory than the record of its place on disk.
constexpr std::size_t kSpilledBodyMin = 128;
/// A transfer reads this far beyond its first message, to get replies and to find smaller messages.
constexpr std::uint64_t kReadAheadMin = 256 * 1024;

}  // namespace

std::string too_large_text(std::uint64_t size, std::uint64_t limit) {
    return fmt::format(
        "a message of {} bytes is too large for this node's memory: links carry at most {} bytes, "
        "a quarter of vm_memory_high_watermark",
        size,
        limit);
}

void Transfer::on_large_body(std::uint64_t size) {
    if (has_enough()) return source_->continue_body(false);
    if (size > context_.body_bytes_max && options_.ack_mode == AckMode::no_ack) {
        too_large_ = size;
        return source_->continue_body(false);
    }
    large_body_ = size;
    large_body_at_ = context_.clock.now().monotonic;
    largest_body_ = std::max(largest_body_, size);
}

/// Earlier messages are acknowledged before a body that never fits ends the source, so that they
/// are not delivered again.
void Transfer::admit_body() {
    const std::uint64_t held = held_bytes_ + output_memory();
    if (large_body_ > context_.body_bytes_max) {
        if (!held_.empty()) return;
        too_large_ = large_body_;
        return fail_source({0, too_large_text(too_large_, context_.body_bytes_max), false});
    }
    if (holds_its_share()) return;
    if (reservation_.reserve(large_body_, held)) source_->continue_body(true);
}

/// The rest of a crowded spill place is kept for the first messages of transfers. Any transfer may
/// have to wait soon, so the spilled bytes then count as memory when it reads ahead.
bool Transfer::holds_its_share() const {
    if (held_bytes_ > options_.held_bytes_max) return true;
    const SpillPlace& place = context_.spill_place;
    if (!place.is_crowded || held_.empty()) return false;
    return held_bytes_ - held_.front().bytes + large_body_ > kReadAheadMin &&
           context_.held_bytes + place.used_bytes > context_.held_bytes_max;
}

void Transfer::end_large_body() {
    large_body_ = 0;
    reservation_.cancel();
}

std::uint64_t Transfer::output_memory() const {
    return destination_ ? destination_->output_memory() : 0;
}

void Transfer::update_reservations(std::uint64_t bytes) {
    reservation_.update(bytes);
    reloading_.update(bytes);
}

bool Transfer::is_waiting() const {
    return !held_.empty() && context_.clock.now().monotonic >= moved_at_ + kWaitingAfter;
}

void Transfer::check_memory() {
    if (spilled_bytes_ > 0 && context_.spill_place.is_short()) leave_disk();
    if (has_unreadable_) return drop_unreadable();
    update_reservations(held_bytes_ - spilled_bytes_ + output_memory());
    if (is_waiting()) spill();
    if (large_body_ > 0 || spilled_bytes_ > 0 || reloading_.is_queued()) advance();
}

void Transfer::spill() {
    const Milliseconds now = context_.clock.now().monotonic;
    // A body that was just loaded stays for its confirm, unless it has been refused already.
    const bool has_failed = !context_.spill_place.error.empty();
    if (now < spill_at_ && (has_failed || in_flight_ > 0 || !refusal_)) return;
    spill_at_ = now + kWaitingAfter;
    for (Held& one : held_) {
        const std::size_t size = one.message.body.size();
        if (size < kSpilledBodyMin) continue;
        if (!spill_body(one.message, spill_file_)) return;
        spilled_bytes_ += size;
        context_.held_bytes -= size;
    }
    // The properties stay in memory, but they must not keep a turn from other transfers.
    update_reservations(output_memory());
}

/// A disk alarm blocks the links that would free their spilled bodies. So these return to memory.
/// Those that do not fit stay, because their source might drop them.
void Transfer::leave_disk() {
    for (Held& one : held_) {
        const bool fits = context_.held_bytes + one.message.body_size() <= context_.held_bytes_max;
        if (one.message.is_spilled() && (!fits || !load(one))) return;
        one.message.body_on_disk.reset();
    }
}

bool Transfer::reload(Held& one) {
    const std::uint64_t size = one.message.body_size();
    // Only what is on its way counts as held, because the later messages wait for this one.
    if (!reloading_.reserve(size, in_flight_ + output_memory())) return false;
    reloading_.cancel();
    return load(one);
}

bool Transfer::load(Held& one) {
    const std::uint64_t size = one.message.body_size();
    has_unreadable_ = !load_body(one.message);
    if (has_unreadable_) return false;
    spilled_bytes_ -= size;
    context_.held_bytes += size;
    spill_at_ = context_.clock.now().monotonic + kWaitingAfter;
    return true;
}

/// The source delivers the messages again.
void Transfer::drop_unreadable() {
    has_unreadable_ = false;
    detach_source();
    std::ranges::fill(sent_, nullptr);
    in_flight_ = next_ = 0;
    first_is_aside_ = false;
    keep_as_probes(0);
    events_.on_source_failed(
        {0, "a message that waited on this node's disk cannot be read", false});
}

bool Transfer::can_give_back() const {
    return source_ && held_back_ && options_.ack_mode != AckMode::no_ack && !progress_.offset;
}

bool Transfer::holds_expiring() const {
    return std::ranges::any_of(held_, [](const Held& one) {
        return amqp::Properties(one.message.properties).expiration().has_value();
    });
}

void Transfer::give_back() {
    leave_source();
    largest_body_ = 0;
    has_given_back_ = true;
    // The first message finds out when the destination accepts messages again.
    std::size_t kept = held_.size();
    while (kept > 1 && held_[kept - 1].state == State::waiting) --kept;
    keep_as_probes(kept);
    next_ = 0;
}

void Transfer::take_back() {
    if (!has_given_back_ || in_flight_ > 0 || held_.empty() || !held_.back().is_probe) return;
    keep_as_probes(0);
    next_ = trial_prefetch_ = 0;
}

void Transfer::release(const Held& one) {
    const std::uint64_t spilled = one.message.is_spilled() ? one.message.body_size() : 0;
    held_bytes_ -= one.bytes;
    spilled_bytes_ -= spilled;
    context_.held_bytes -= one.bytes - spilled;
}

}  // namespace lvt::broker
