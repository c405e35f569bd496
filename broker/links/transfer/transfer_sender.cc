#include "broker/links/transfer/transfer_sender.h"

#include "broker/links/transfer/carried_message.h"

#include <algorithm>

namespace lvt::broker {

void TransferSender::attach(AmqpEndpoint& destination, ChannelEvents events) {
    destination_ = &destination;
    events.on_return = [this](CarriedMessage&& message) { on_return(message); };
    events.on_confirm = std::bind_front(&TransferSender::on_confirm, this);
    destination.listen(kTransferChannel, std::move(events));
    if (options_.ack_mode == AckMode::on_confirm)
        destination.call(kTransferChannel, amqp::ConfirmSelect{}, nullptr);
    publish();
}

void TransferSender::detach() {
    if (!destination_) return;
    std::exchange(destination_, nullptr)->listen(kTransferChannel, {});
    stalled_ = stalled_ || in_flight_ > 0;
    was_first_alone_ = in_flight_ == 1 && !refusal_;
    for (HeldMessage* const one : std::exchange(sent_, {}))
        if (one) one->state = HeldMessage::State::waiting;
    first_number_ = window_ = 1;
    in_flight_ = next_ = 0;
    forget_refusal();
}

void TransferSender::resume() {
    // For this long, messages go one at a time, so that none overtakes a refused one.
    constexpr Milliseconds kCarefulPeriod{1000};
    forget_refusal();
    careful_until_ = clock_.now().monotonic + kCarefulPeriod;
    publish();
}

void TransferSender::end_aside(bool stored) {
    using enum HeldMessage::State;
    if (std::exchange(first_is_aside_, false) && stored) {
        std::ranges::find(held_.all(), waiting, &HeldMessage::state)->state = confirmed;
        stalled_ = false;
    }
    if (stored) forget_refusal();
}

void TransferSender::forget_sent() {
    std::ranges::fill(sent_, nullptr);
    in_flight_ = next_ = 0;
    first_is_aside_ = false;
}

void TransferSender::forget_refusal() {
    refusal_.reset();
    refusal_reported_ = false;
}

std::optional<TransferRefusal> TransferSender::take_refusal() {
    if (!has_new_refusal()) return std::nullopt;
    refusal_reported_ = true;
    return refusal_;
}

void TransferSender::publish() {
    if (!publish_until_short()) memory_.cancel_reload();
}

/// Returns true if it has stopped at a body that waits for memory.
bool TransferSender::publish_until_short() {
    using enum HeldMessage::State;
    // Nothing is published while this much waits for the destination's socket.
    constexpr std::size_t kUnsentBytesMax = std::size_t{256} * 1024;
    if (!destination_ || refusal_ || first_is_aside_ || memory_.has_unreadable() || is_stopped_)
        return false;
    const bool confirms = options_.ack_mode == AckMode::on_confirm;
    for (; next_ < held_.size(); ++next_) {
        HeldMessage& one = held_.all()[next_];
        if (one.state != waiting) continue;
        if (in_flight_ >= window_ || destination_->unsent_bytes() > kUnsentBytesMax) return false;
        if (one.message.is_spilled() && !memory_.reload(one, in_flight_ + output_bytes()))
            return true;
        destination_->publish(kTransferChannel, one.message, confirms && options_.mandatory);
        one.state = confirms ? sent : confirmed;
        if (!confirms) continue;
        sent_.push_back(&one);
        ++in_flight_;
    }
    return false;
}

/// A return has no publish number, so it is matched by content. Equal messages are
/// interchangeable. If the broker has changed the properties, all candidates count as returned,
/// which may duplicate a message but loses none.
void TransferSender::on_return(const CarriedMessage& message) {
    std::vector<HeldMessage*> similar;
    for (HeldMessage* const one : sent_) {
        if (!one || one->state != HeldMessage::State::sent) continue;
        const CarriedMessage& sent = one->message;
        if (sent.routing_key != message.routing_key || !have_same_body(sent, message)) continue;
        if (sent.exchange == message.exchange && sent.properties == message.properties) {
            similar = {one};
            break;
        }
        similar.push_back(one);
    }
    for (HeldMessage* const one : similar) one->state = HeldMessage::State::returned;
}

void TransferSender::on_confirm(std::uint64_t number, bool multiple, bool accepted) {
    if (number < first_number_ || number - first_number_ >= sent_.size()) return;
    const bool may_grow = clock_.now().monotonic >= careful_until_;
    const std::size_t last = number - first_number_;
    for (std::size_t i = multiple ? 0 : last; i <= last; ++i) {
        HeldMessage* const one = std::exchange(sent_[i], nullptr);
        if (!one) continue;
        --in_flight_;
        if (accepted && one->state == HeldMessage::State::sent) {
            one->state = HeldMessage::State::confirmed;
            if (refusal_) continue;
            stalled_ = false;
            if (may_grow) ++window_;
            continue;
        }
        if (!refusal_) refusal_ = accepted ? TransferRefusal::unroutable : TransferRefusal::nacked;
        one->state = HeldMessage::State::waiting;
        stalled_ = true;
        window_ = 1;
        next_ = 0;
    }
    for (; !sent_.empty() && !sent_.front(); ++first_number_) sent_.pop_front();
}

}  // namespace lvt::broker
