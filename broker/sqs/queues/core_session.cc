#include "broker/sqs/queues/core_session.h"

#include "broker/core/delivery/leases.h"

#include <limits>
#include <utility>

namespace lvt::sqs {

using broker::ConsumerSlot;
using broker::DeliveryIndex;

namespace {

std::unique_ptr<amqp::BasicConsume> consume_method(ConsumerSlot slot, const Bytes& queue) {
    auto method = std::make_unique<amqp::BasicConsume>();
    method->queue = queue;
    method->consumer_tag = "sqs-" + std::to_string(slot);
    method->no_wait = true;
    return method;
}

}  // namespace

CoreSession::CoreSession(Submit submit, Bytes vhost)
    : submit_(std::move(submit)), vhost_(std::move(vhost)) {}

void CoreSession::begin() {
    id_ = {0, id_.epoch + 1};
    while (ending_slots_.contains(id_.slot)) ++id_.slot;
    open_ = true;
    blocked_ = false;
    closing_.clear();
    broker::LoginRequest login;
    login.internal = login.owner = true;
    login.peer = "SQS";
    batch_.emplace_back(broker::Login{id_, std::move(login)});
    constexpr std::uint16_t channel_max = std::numeric_limits<std::uint16_t>::max();
    amqp::Table properties;
    properties.add_bool(broker::kNackOnAlarm, true);
    batch_.emplace_back(broker::OpenVhost{
        id_, broker::VhostRequest{vhost_, std::move(properties), channel_max, 0, 0}});
}

broker::ChannelId CoreSession::open(std::shared_ptr<ChannelUser> user) {
    if (!open_) begin();
    ChannelId channel;
    do {
        channel = ChannelId(++last_channel_);
    } while (channel.value() == 0 || users_.contains(channel) || closing_.contains(channel));
    users_[channel] = std::move(user);
    batch_.emplace_back(broker::OpenChannel{id_, channel});
    return channel;
}

void CoreSession::close(ChannelId channel, std::vector<broker::SlotProgress> progress) {
    if (users_.erase(channel) == 0) return;
    closing_.insert(channel);
    batch_.emplace_back(broker::CloseChannel{id_, channel, std::move(progress)});
}

void CoreSession::perform(ChannelId channel, amqp::Method method) {
    batch_.emplace_back(
        broker::Perform{id_, channel, std::make_unique<amqp::Method>(std::move(method))});
}

void CoreSession::publish(ChannelId channel, std::uint64_t seqno, broker::MessagePtr message) {
    batch_.emplace_back(broker::Publish{id_, channel, false, seqno, std::move(message), nullptr});
}

void CoreSession::consume(ChannelId channel, ConsumerSlot slot, const Bytes& queue) {
    batch_.emplace_back(broker::Consume{id_, channel, slot, consume_method(slot, queue)});
}

void CoreSession::claim(
    ChannelId channel, ConsumerSlot slot, const Bytes& queue, storage::Seq seq) {
    broker::ClaimList claims;
    claims.next = 1;
    claims.messages.push_back({0, seq, broker::ClaimState::held});
    batch_.emplace_back(
        broker::Attach{id_, channel, slot, consume_method(slot, queue), std::move(claims)});
}

void CoreSession::cancel(
    ChannelId channel, ConsumerSlot slot, std::optional<DeliveryIndex> encoded) {
    batch_.emplace_back(broker::Cancel{
        id_,
        channel,
        slot,
        encoded.value_or(0),
        Bytes("sqs-" + std::to_string(slot)),
        false,
        !encoded});
}

void CoreSession::settle(
    ChannelId channel, ConsumerSlot slot, DeliveryIndex index, broker::Outcome outcome) {
    // Messages that are done with in their order are one command.
    if (auto* const last = batch_.empty() ? nullptr : std::get_if<broker::Settle>(&batch_.back());
        last && last->session == id_ && last->channel == channel && last->slot == slot &&
        last->outcome == outcome && last->first + last->count == index) {
        ++last->count;
        return;
    }
    batch_.emplace_back(broker::Settle{id_, channel, slot, outcome, index, 1});
}

void CoreSession::lease(
    ChannelId channel, std::uint64_t number, std::vector<broker::LeasedMessage> messages) {
    batch_.emplace_back(broker::Lease{id_, channel, number, std::move(messages)});
}

void CoreSession::take_held(
    ChannelId channel, ConsumerSlot slot, std::uint64_t number, const Bytes& queue) {
    batch_.emplace_back(broker::TakeHeld{id_, channel, slot, number, queue});
}

void CoreSession::flush() {
    if (taken_bytes_ > 0)
        batch_.emplace_back(broker::DeliveriesTaken{id_, std::exchange(taken_bytes_, 0)});
    if (!batch_.empty()) submit_(std::exchange(batch_, {}));
}

std::shared_ptr<ChannelUser> CoreSession::user_of(ChannelId channel) const {
    const auto found = users_.find(channel);
    return found == users_.end() ? nullptr : found->second;
}

void CoreSession::on_effects(broker::EffectBatch& batch) {
    std::set<ChannelId> concerned;
    for (broker::LaneEffect& effect : batch) {
        if (std::holds_alternative<broker::SessionClosed>(effect))
            ending_slots_.erase(broker::session_of(effect).slot);
        if (broker::session_of(effect) != id_) continue;
        std::visit(
            [&](const auto& one) {
                if constexpr (requires { one.channel; }) concerned.insert(one.channel);
            },
            static_cast<const broker::LaneEffectVariant&>(effect));
        on_effect(effect);
    }
    batch.clear();
    for (const ChannelId channel : concerned)
        if (const auto user = user_of(channel)) user->on_turn_end();
    flush();
}

void CoreSession::on_effect(broker::LaneEffect& effect) {
    if (auto* const deliver = std::get_if<broker::Deliver>(&effect)) {
        taken_bytes_ += deliver->message->charge();
        if (const auto user = user_of(deliver->channel)) user->on_deliver(*deliver);
    } else if (const auto* const confirm = std::get_if<broker::Confirm>(&effect)) {
        if (const auto user = user_of(confirm->channel)) user->on_confirm(*confirm);
    } else if (const auto* const reply = std::get_if<broker::Reply>(&effect)) {
        if (const auto user = user_of(reply->channel)) user->on_reply(*reply->method);
    } else if (const auto* const gone = std::get_if<broker::ConsumerCancelled>(&effect)) {
        if (const auto user = user_of(gone->channel)) user->on_cancelled(gone->slot);
    } else if (const auto* const closed = std::get_if<broker::ChannelClosed>(&effect)) {
        closing_.erase(closed->channel);
    } else if (const auto* const failed = std::get_if<broker::ChannelFailed>(&effect)) {
        const auto user = users_.extract(failed->channel);
        if (!user.empty()) user.mapped()->on_failed(*failed->error);
    } else if (const auto* const ended = std::get_if<broker::SessionFailed>(&effect)) {
        on_session_failed(*ended->error);
    } else if (const auto* const blocked = std::get_if<broker::Blocked>(&effect)) {
        blocked_ = !blocked->reason.empty();
    }
}

void CoreSession::on_session_failed(const amqp::AmqpError& error) {
    if (!std::exchange(open_, false)) return;
    std::vector<broker::SlotProgress> progress;
    for (const auto& [channel, user] : users_) user->add_progress(progress);
    batch_.emplace_back(broker::CloseSession{id_, std::move(progress)});
    ending_slots_.insert(id_.slot);
    taken_bytes_ = 0;
    const auto users = std::exchange(users_, {});
    for (const auto& [channel, user] : users) user->on_failed(error);
}

}  // namespace lvt::sqs
