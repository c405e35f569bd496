#include "broker/links/transfer/transfer.h"

#include "broker/links/transfer/carried_message.h"

#include <algorithm>
#include <utility>

namespace lvt::broker {

Transfer::Transfer(
    EndpointContext& context, TransferOptions options, TransferProgress progress, Events events)
    : context_(context),
      options_(std::move(options)),
      events_(std::move(events)),
      position_(options_, progress, held_, [this] { consumer_.update(); }) {}

Transfer::~Transfer() {
    detach_source();
    detach_destination();
    held_.keep(0);
}

void Transfer::attach_source(AmqpEndpoint& source, Subscription subscription) {
    ChannelEvents events;
    events.on_large_body = std::bind_front(&Transfer::on_large_body, this);
    events.on_delivery = std::bind_front(&Transfer::on_delivery, this);
    events.on_turn_end = [this] { advance(); };
    events.on_cancel = [this] {
        position_.doubt_queue();
        fail_source({0, "the consumer was cancelled: its queue is deleted or down", false});
    };
    events.on_closed = std::bind_front(&Transfer::fail_source, this);
    consumer_.attach(source, std::move(subscription), std::move(events));
}

void Transfer::attach_destination(AmqpEndpoint& destination) {
    ChannelEvents events;
    events.on_turn_end = [this] { advance(); };
    events.on_closed = [this](const EndpointError& error) {
        detach_destination();
        events_.on_destination_failed(error);
    };
    sender_.attach(destination, std::move(events));
}

void Transfer::fail_source(const EndpointError& error) {
    const bool is_queue = consumer_.rejects_offset(error);
    if (error.code == static_cast<int>(amqp::ReplyCode::not_found)) position_.doubt_queue();
    AmqpEndpoint& source = *consumer_.source();
    detach_source();
    if (!is_queue) return events_.on_source_failed(error);
    position_.forget_stream();
    attach_source(source, consumer_.subscription());
}

void Transfer::leave_source() {
    consumer_.detach();
    memory_.end_large_body();
    for (HeldMessage& one : held_.all()) one.tag = 0;
}

void Transfer::detach_source() {
    if (!consumer_.source()) return;
    leave_source();
    // These messages exist nowhere else.
    if (options_.ack_mode == AckMode::no_ack) return;
    sender_.forget_sent();
    while (!held_.empty() && held_.all().front().state == HeldMessage::State::confirmed)
        drop_first();
    const bool stalled = sender_.is_stalled() || consumer_.is_held_back();
    // A stream has no delivery limit, so it needs no probe.
    keep_as_probes(stalled && !position_.progress().offset ? 1 : 0);
    if (!held_.empty()) held_.all().front().state = HeldMessage::State::waiting;
}

void Transfer::keep_as_probes(std::size_t count) {
    held_.keep(count);
    sender_.on_any_removed();
    if (held_.empty()) return sender_.forget_refusal();
    for (HeldMessage& one : held_.all()) one.is_probe = true;
    consumer_.set_trial(true);
}

bool Transfer::can_give_back() const {
    return consumer_.source() && consumer_.is_held_back() && options_.ack_mode != AckMode::no_ack &&
           !position_.progress().offset;
}

void Transfer::give_back() {
    leave_source();
    (void)memory_.take_largest_body();
    has_given_back_ = true;
    // The first message finds out when the destination accepts messages again.
    std::size_t kept = held_.size();
    while (kept > 1 && held_.all()[kept - 1].state == HeldMessage::State::waiting) --kept;
    keep_as_probes(kept);
}

void Transfer::take_back() {
    if (!has_given_back_ || sender_.in_flight() > 0 || held_.empty() ||
        !held_.all().back().is_probe)
        return;
    keep_as_probes(0);
    consumer_.set_trial(false);
}

void Transfer::end_aside(bool stored) {
    sender_.end_aside(stored);
    if (stored) advance();
}

/// Requires that there are passed probes.
bool Transfer::is_passed_probe(const CarriedMessage& message) {
    const bool is_probe = (message.redelivered || has_given_back_) &&
                          !passed_probes_.extract(delivery_hash_of(message)).empty();
    if (!is_probe) passed_probes_.clear();
    has_given_back_ = has_given_back_ && !passed_probes_.empty();
    return is_probe;
}

void Transfer::on_delivery(std::uint64_t tag, CarriedMessage&& message) {
    if (memory_.large_body() > 0) memory_.end_large_body();
    // Such a delivery is requeued when the channel closes.
    if (position_.has_enough()) return;
    HeldMessage one{std::move(message), options_.ack_mode == AckMode::no_ack ? 0 : tag};
    if (!position_.on_delivery(one)) return;
    if (options_.rewrite && !options_.rewrite(one.message))
        one.state = HeldMessage::State::confirmed;
    if (!passed_probes_.empty() && is_passed_probe(one.message)) [[unlikely]]
        one.state = HeldMessage::State::confirmed;
    held_.add(std::move(one));
}

void Transfer::on_large_body(std::uint64_t size) {
    if (position_.has_enough()) return consumer_.source()->continue_body(false);
    if (size <= context_.body_bytes_max || options_.ack_mode != AckMode::no_ack)
        return memory_.begin_large_body(size);
    memory_.note_too_large(size);
    consumer_.source()->continue_body(false);
}

/// Earlier messages are acknowledged before a body that never fits ends the source, so that they
/// are not delivered again.
void Transfer::admit_body() {
    const std::uint64_t size = memory_.large_body();
    if (size <= context_.body_bytes_max) {
        if (memory_.admit_body(sender_.output_bytes())) consumer_.source()->continue_body(true);
    } else if (held_.empty()) {
        memory_.note_too_large(size);
        fail_source({0, too_large_text(size, context_.body_bytes_max), false});
    }
}

void Transfer::advance() {
    sender_.publish();
    const std::uint64_t moved = acknowledge();
    consumer_.on_moved(moved);
    consumer_.update();
    if (moved > 0) held_.note_moved();
    memory_.update(sender_.output_bytes());
    if (memory_.awaits_admission()) admit_body();
    if (AmqpEndpoint* const source = consumer_.source()) source->pause_reading(memory_.is_full());
    if (moved > 0) events_.on_moved(moved);
    const std::optional<TransferRefusal> refusal = sender_.take_refusal();
    if (const CarriedMessage* const first = refusal ? held_.first() : nullptr)
        events_.on_refused(*refusal, *first);
}

/// Returns the number of messages that have left.
std::uint64_t Transfer::acknowledge() {
    std::uint64_t moved = 0;
    std::uint64_t last_tag = 0;
    while (!held_.empty() && held_.all().front().state == HeldMessage::State::confirmed) {
        last_tag = std::max(last_tag, held_.all().front().tag);
        moved += held_.all().front().is_probe ? 0 : 1;
        drop_first();
    }
    if (last_tag > 0) consumer_.source()->send(kTransferChannel, amqp::BasicAck{last_tag, true});
    if (!sender_.has_new_refusal()) return moved;
    // Messages that have overtaken a refused one leave now, so that they are not delivered again.
    // Those of a stream stay, because its position is a single offset.
    const auto has_left = [](const HeldMessage& one) {
        return one.state == HeldMessage::State::confirmed && !one.offset;
    };
    for (const HeldMessage& one : held_.all()) {
        if (!has_left(one)) continue;
        if (one.tag > 0) consumer_.source()->send(kTransferChannel, amqp::BasicAck{one.tag, false});
        moved += one.is_probe ? 0 : 1;
        count_as_moved(one);
    }
    held_.remove_if(has_left);
    sender_.on_any_removed();
    return moved;
}

void Transfer::drop_first() {
    count_as_moved(held_.all().front());
    held_.remove_first();
    sender_.on_first_removed();
}

void Transfer::count_as_moved(const HeldMessage& one) {
    if (one.is_probe) passed_probes_.insert(delivery_hash_of(one.message));
    position_.on_moved(one);
}

void Transfer::check_memory() {
    memory_.leave_short_disk();
    if (memory_.has_unreadable()) return drop_unreadable();
    memory_.update(sender_.output_bytes());
    if (held_.is_waiting()) memory_.spill(sender_.is_refused(), sender_.output_bytes());
    if (memory_.has_waiting_body()) advance();
}

/// The source delivers the messages again.
void Transfer::drop_unreadable() {
    memory_.forget_unreadable();
    detach_source();
    sender_.forget_sent();
    keep_as_probes(0);
    events_.on_source_failed(
        {0, "a message that waited on this node's disk cannot be read", false});
}

}  // namespace lvt::broker
