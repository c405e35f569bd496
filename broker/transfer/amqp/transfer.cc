#include "broker/transfer/amqp/transfer.h"

#include "protocol/amqp/properties.h"

#include <algorithm>
#include <utility>

namespace lvt::broker {

namespace {

constexpr ByteView kOffsetKey = "x-stream-offset";
/// Nothing is published while this much waits for the destination's socket.
constexpr std::size_t kUnsentBytesMax = 256 * 1024;
/// After a refusal, messages go one at a time for this long, so that none overtakes a refused one.
constexpr Milliseconds kCarefulPeriod{1000};

std::optional<std::int64_t> stream_offset_of(const CarriedMessage& message) {
    const auto headers = amqp::Properties(message.properties).headers();
    const auto offset = headers ? amqp::TableView(*headers).find(kOffsetKey) : std::nullopt;
    return offset ? offset->integer() : std::nullopt;
}

amqp::Table without_offset(const amqp::Table& arguments) {
    amqp::Table out;
    for (const auto& [name, value] : arguments.view())
        if (name != kOffsetKey) out.add_value(name, value);
    return out;
}

bool starts_at_end(const amqp::Table& arguments) {
    const auto offset = arguments.find(kOffsetKey);
    return !offset || offset->string() == "next" || offset->string() == "last";
}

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
    context_.held_bytes -= held_bytes_;
}

void Transfer::attach_source(AmqpEndpoint& source, Subscription subscription) {
    source_ = &source;
    subscription_ = std::move(subscription);
    attachment_ = std::make_shared<bool>();
    ChannelEvents events;
    events.on_delivery = std::bind_front(&Transfer::on_delivery, this);
    events.on_turn_end = [this] { advance(); };
    events.on_cancel = [this] {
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
    AmqpEndpoint& source = *source_;
    detach_source();
    if (!is_queue) return events_.on_source_failed(error);
    options_.may_be_stream = false;
    progress_.offset.reset();
    if (progress_.started_at) progress_.started_at = 0;
    for (Held& one : held_) one.offset.reset();
    attach_source(source, subscription_);
}

void Transfer::detach_source() {
    if (!source_) return;
    source_->listen(kTransferChannel, {});
    std::exchange(source_, nullptr)->pause_reading(false);
    attachment_.reset();
    consumer_tag_.clear();
    consuming_ = cancelling_ = tries_offset_ = false;
    for (Held& one : held_) one.tag = 0;
    // These messages exist nowhere else.
    if (options_.ack_mode == AckMode::no_ack || subscription_.is_exclusive) return;
    std::ranges::fill(sent_, nullptr);
    in_flight_ = next_ = 0;
    while (!held_.empty() && held_.front().state == State::confirmed) drop_first();
    const bool stalled = stalled_ || (destination_ && !destination_->blocked_reason().empty());
    // A stream has no delivery limit, so it needs no probe.
    const std::size_t kept = stalled && !progress_.offset ? 1 : 0;
    for (; held_.size() > kept; held_.pop_back()) release(held_.back());
    if (held_.empty()) {
        refusal_.reset();
        refusal_reported_ = false;
        return;
    }
    held_.front().state = State::waiting;
    held_.front().is_probe = true;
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

void Transfer::set_prefetch(std::uint16_t prefetch) {
    options_.prefetch = prefetch;
    if (!consumer_tag_.empty()) cancel();
}

void Transfer::set_remaining(std::uint64_t count) {
    progress_.remaining = count;
    update_consumer();
}

void Transfer::rewind() {
    if (progress_.offset) progress_.offset = 0;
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
    const bool wanted = !paused_ && !probing && !has_enough();
    if (wanted && consumer_tag_.empty()) subscribe();
    if (!wanted && !consumer_tag_.empty()) cancel();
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
    const std::uint64_t most = options_.prefetch > 0 ? options_.prefetch : UINT16_MAX;
    if (progress_.remaining)
        qos.prefetch_count = static_cast<std::uint16_t>(std::min(*progress_.remaining, most));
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
    // Such a delivery is requeued when the channel closes.
    if (has_enough()) return;
    Held& one = held_.emplace_back();
    one.message = std::move(message);
    if (options_.ack_mode != AckMode::no_ack) one.tag = tag;
    if (options_.may_be_stream) one.offset = stream_offset_of(one.message);
    if (one.offset < 0 || one.offset == INT64_MAX) one.offset.reset();
    if (!progress_.offset) progress_.offset = one.offset;
    if (progress_.started_at) progress_.started_at = 0;
    if (options_.rewrite && !options_.rewrite(one.message)) one.state = State::confirmed;
    one.bytes = sizeof one + one.message.properties.size() + one.message.body.size();
    held_bytes_ += one.bytes;
    context_.held_bytes += one.bytes;
}

/// A return has no publish number, so it is matched by content. Equal messages are
/// interchangeable. If the broker has changed the properties, all candidates count as returned,
/// which may duplicate a message but loses none.
void Transfer::on_return(const CarriedMessage& message) {
    std::vector<Held*> similar;
    for (Held* const one : sent_) {
        if (!one || one->state != State::sent) continue;
        const CarriedMessage& sent = one->message;
        if (sent.routing_key != message.routing_key || sent.body != message.body) continue;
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
    update_consumer();
    const bool full =
        held_bytes_ > options_.held_bytes_max || context_.held_bytes > context_.held_bytes_max;
    if (source_) source_->pause_reading(full && !held_.empty());
    if (moved > 0) events_.on_moved(moved);
    if (!refusal_ || in_flight_ > 0 || std::exchange(refusal_reported_, true)) return;
    if (const CarriedMessage* const first = first_held()) events_.on_refused(*refusal_, *first);
}

void Transfer::publish() {
    if (!destination_ || refusal_) return;
    const bool confirms = options_.ack_mode == AckMode::on_confirm;
    for (; next_ < held_.size(); ++next_) {
        Held& one = held_[next_];
        if (one.state != State::waiting) continue;
        if (in_flight_ >= window_ || destination_->unsent_bytes() > kUnsentBytesMax) return;
        destination_->publish(kTransferChannel, one.message, confirms && options_.mandatory);
        one.state = confirms ? State::sent : State::confirmed;
        if (!confirms) continue;
        sent_.push_back(&one);
        ++in_flight_;
    }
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
        if (progress_.remaining > 0u) --*progress_.remaining;
        release(one);
    }
    next_ = 0;
    return moved + std::erase_if(held_, has_left);
}

void Transfer::drop_first() {
    const Held& first = held_.front();
    if (first.offset) progress_.offset = *first.offset + 1;
    if (!first.is_probe && progress_.remaining > 0u) --*progress_.remaining;
    release(first);
    held_.pop_front();
    if (next_ > 0) --next_;
}

void Transfer::release(const Held& one) {
    held_bytes_ -= one.bytes;
    context_.held_bytes -= one.bytes;
}

}  // namespace lvt::broker
