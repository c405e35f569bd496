#include "broker/links/transfer/transfer_consumer.h"

#include "broker/links/transfer/carried_message.h"

#include <algorithm>

namespace lvt::broker {

void TransferConsumer::attach(
    AmqpEndpoint& source, Subscription subscription, ChannelEvents events) {
    source_ = &source;
    subscription_ = std::move(subscription);
    attachment_ = std::make_shared<bool>();
    source.listen(kTransferChannel, std::move(events));
    update();
}

void TransferConsumer::detach() {
    source_->listen(kTransferChannel, {});
    std::exchange(source_, nullptr)->pause_reading(false);
    attachment_.reset();
    consumer_tag_.clear();
    consuming_ = cancelling_ = tries_offset_ = false;
    gets_ = 0;
}

/// A stream has other reasons for 406, such as a missing prefetch count, which must not discard the
/// offset.
bool TransferConsumer::rejects_offset(const EndpointError& error) const {
    return tries_offset_ && error.code == 406 && error.text.contains(ByteView(kOffsetKey)) &&
           !subscription_.arguments.find(kOffsetKey);
}

void TransferConsumer::pause(bool paused) {
    paused_ = paused;
    update();
}

void TransferConsumer::hold_back(bool held_back) {
    held_back_ = held_back;
    moved_on_trial_ = 0;
    update();
}

void TransferConsumer::suspend(bool suspended) {
    suspended_ = suspended;
    update();
}

void TransferConsumer::set_prefetch(std::uint16_t prefetch) {
    prefetch_ = prefetch;
    if (!consumer_tag_.empty()) cancel();
}

void TransferConsumer::poll() {
    is_source_empty_ = false;
    update();
}

void TransferConsumer::update() {
    if (!source_ || cancelling_) return;
    const bool probing = !held_.empty() && held_.all().front().is_probe;
    const bool wanted =
        !paused_ && !held_back_ && !suspended_ && !probing && !position_.has_enough();
    if (wanted && consumer_tag_.empty()) subscription_.is_polled ? get_more() : subscribe();
    if (!wanted && !consumer_tag_.empty()) cancel();
}

void TransferConsumer::set_trial(bool is_on) {
    trial_prefetch_ = is_on ? 1 : 0;
    moved_on_trial_ = 0;
}

/// After the source has ended a wait, as a broker does at its consumer timeout, the transfer takes
/// only an eighth of what has just passed without a wait. Otherwise a slow destination would let
/// the last messages of a full prefetch time out again and again.
void TransferConsumer::on_moved(std::uint64_t count) {
    constexpr std::uint32_t kTrialGrowth = 8;
    if (trial_prefetch_ == 0 || held_back_) return;
    moved_on_trial_ += count;
    if (moved_on_trial_ < std::uint64_t{trial_prefetch_} * kTrialGrowth * kTrialGrowth) return;
    trial_prefetch_ *= kTrialGrowth;
    if (!consumer_tag_.empty()) cancel();
}

void TransferConsumer::get_more() {
    // Leveret may refuse basic.get to a client that holds more messages.
    constexpr std::size_t kPolledMax = 16;
    const auto on_reply = [this, alive = std::weak_ptr(attachment_)](const auto& reply) {
        if (alive.expired() || reply.has_error()) return;
        --gets_;
        is_source_empty_ = std::holds_alternative<amqp::BasicGetEmpty>(*reply);
    };
    const amqp::BasicGet get{.queue = subscription_.queue};
    const std::size_t most = std::min<std::size_t>(prefetch_, kPolledMax);
    for (; !is_source_empty_ && held_.size() + gets_ < most; ++gets_)
        source_->call(kTransferChannel, get, on_reply);
}

void TransferConsumer::cancel() {
    cancelling_ = true;
    const amqp::BasicCancel method{std::exchange(consumer_tag_, {}), false};
    source_->call(
        kTransferChannel, method, [this, alive = std::weak_ptr(attachment_)](const auto& reply) {
            if (alive.expired() || reply.has_error()) return;
            cancelling_ = false;
            update();
        });
}

void TransferConsumer::subscribe() {
    amqp::BasicQos qos;
    qos.prefetch_count = prefetch_;
    std::uint64_t most = prefetch_ > 0 ? prefetch_ : UINT16_MAX;
    if (trial_prefetch_ >= most) trial_prefetch_ = 0;
    if (trial_prefetch_ > 0) most = trial_prefetch_;
    const std::optional<std::uint64_t> remaining = position_.progress().remaining;
    if (remaining || trial_prefetch_ > 0)
        qos.prefetch_count = static_cast<std::uint16_t>(std::min(remaining.value_or(most), most));
    source_->call(kTransferChannel, qos, nullptr);
    amqp::BasicConsume consume;
    consume.queue = subscription_.queue;
    consume.consumer_tag = consumer_tag_ =
        subscription_.consumer_tag.empty() ? "transfer" : subscription_.consumer_tag;
    consume.no_ack = ack_mode_ == AckMode::no_ack;
    const auto resumed = position_.resume_arguments(subscription_.arguments, clock_.now().wall);
    tries_offset_ = resumed.has_value();
    consume.arguments = resumed.value_or(subscription_.arguments);
    source_->call(
        kTransferChannel, consume, [this, alive = std::weak_ptr(attachment_)](const auto& reply) {
            if (alive.expired() || reply.has_error()) return;
            tries_offset_ = false;
            consuming_ = true;
        });
}

}  // namespace lvt::broker
