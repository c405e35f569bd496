#include "broker/session/core_session.h"

#include <limits>
#include <utility>

namespace lvt::broker {

namespace {

// Only the SQS API consumes through a local session.
Bytes consumer_tag(ConsumerSlot slot) { return "sqs-" + std::to_string(slot); }

std::unique_ptr<amqp::BasicConsume> consume_method(ConsumerSlot slot, const Bytes& queue) {
    auto method = std::make_unique<amqp::BasicConsume>();
    method->queue = queue;
    method->consumer_tag = consumer_tag(slot);
    method->no_wait = true;
    return method;
}

}  // namespace

CoreSession::CoreSession(Submit submit, LocalLogin login, SessionId id)
    : submit_(std::move(submit)), login_(std::move(login)), first_slot_(id.slot), id_(id) {}

void CoreSession::begin() {
    id_ = {first_slot_, id_.epoch + 1};
    while (ending_slots_.contains(id_.slot)) ++id_.slot;
    open_ = true;
    blocked_ = false;
    closing_.clear();
    LoginRequest login;
    login.internal = true;
    login.user = login_.principal.user;
    login.principal = login_.principal;
    login.owner = login_.owner;
    login.peer = login_.peer;
    batch_.emplace_back(Login{id_, std::move(login)});
    constexpr std::uint16_t channel_max = std::numeric_limits<std::uint16_t>::max();
    amqp::Table properties;
    if (login_.nacks_on_alarm) properties.add_bool(kNackOnAlarm, true);
    batch_.emplace_back(
        OpenVhost{id_, VhostRequest{login_.vhost, std::move(properties), channel_max, 0, 0}});
}

ChannelId CoreSession::open(std::shared_ptr<ChannelUser> user) {
    if (!open_) begin();
    ChannelId channel;
    do {
        channel = ChannelId(++last_channel_);
    } while (channel.value() == 0 || users_.contains(channel) || closing_.contains(channel));
    users_[channel] = std::move(user);
    batch_.emplace_back(OpenChannel{id_, channel});
    return channel;
}

void CoreSession::close(ChannelId channel, std::vector<SlotProgress> progress) {
    if (users_.erase(channel) == 0) return;
    closing_.insert(channel);
    batch_.emplace_back(CloseChannel{id_, channel, std::move(progress)});
}

void CoreSession::perform(ChannelId channel, amqp::Method method) {
    batch_.emplace_back(Perform{id_, channel, std::make_unique<amqp::Method>(std::move(method))});
}

void CoreSession::publish(
    ChannelId channel, std::uint64_t seqno, MessagePtr message, bool mandatory) {
    batch_.emplace_back(Publish{id_, channel, mandatory, seqno, std::move(message), nullptr});
}

void CoreSession::publish_once(ChannelId channel, std::uint64_t seqno, DeduplicatedSend send) {
    batch_.emplace_back(PublishOnce{id_, channel, seqno, std::move(send)});
}

void CoreSession::pick(
    ChannelId channel, ConsumerSlot slot, std::uint64_t number,
    std::shared_ptr<MessageSearch> search) {
    batch_.emplace_back(Pick{id_, channel, slot, number, std::move(search)});
}

void CoreSession::consume(ChannelId channel, ConsumerSlot slot, const Bytes& queue) {
    batch_.emplace_back(Consume{id_, channel, slot, consume_method(slot, queue)});
}

void CoreSession::claim(
    ChannelId channel, ConsumerSlot slot, const Bytes& queue, storage::Seq seq) {
    ClaimList claims;
    claims.next = 1;
    claims.messages.push_back({0, seq, ClaimState::held});
    batch_.emplace_back(Attach{id_, channel, slot, consume_method(slot, queue), std::move(claims)});
}

void CoreSession::cancel(
    ChannelId channel, ConsumerSlot slot, std::optional<DeliveryIndex> encoded) {
    batch_.emplace_back(
        Cancel{id_, channel, slot, encoded.value_or(0), consumer_tag(slot), false, !encoded});
}

void CoreSession::settle(
    ChannelId channel, ConsumerSlot slot, DeliveryIndex index, Outcome outcome) {
    // Consecutive deliveries with the same outcome share one command.
    if (auto* const last = batch_.empty() ? nullptr : std::get_if<Settle>(&batch_.back());
        last && last->session == id_ && last->channel == channel && last->slot == slot &&
        last->outcome == outcome && last->first + last->count == index) {
        ++last->count;
        return;
    }
    batch_.emplace_back(Settle{id_, channel, slot, outcome, index, 1});
}

void CoreSession::lease(
    ChannelId channel, std::uint64_t number, std::vector<LeasedMessage> messages) {
    batch_.emplace_back(Lease{id_, channel, number, std::move(messages)});
}

void CoreSession::take_held(
    ChannelId channel, ConsumerSlot slot, std::uint64_t number, const Bytes& queue) {
    batch_.emplace_back(TakeHeld{id_, channel, slot, number, queue});
}

void CoreSession::recover(ChannelId channel) {
    batch_.emplace_back(Recover{id_, channel, true, {}});
}

void CoreSession::end() {
    if (!std::exchange(open_, false)) return;
    std::vector<SlotProgress> progress;
    for (const auto& [channel, user] : users_) user->add_progress(progress);
    batch_.emplace_back(CloseSession{id_, std::move(progress)});
    ending_slots_.insert(id_.slot);
    taken_bytes_ = 0;
    users_.clear();
}

void CoreSession::flush() {
    if (taken_bytes_ > 0) batch_.emplace_back(DeliveriesTaken{id_, std::exchange(taken_bytes_, 0)});
    if (!batch_.empty()) submit_(std::exchange(batch_, {}));
}

std::shared_ptr<ChannelUser> CoreSession::user_of(ChannelId channel) const {
    const auto found = users_.find(channel);
    return found == users_.end() ? nullptr : found->second;
}

void CoreSession::on_effects(EffectBatch& batch) {
    std::set<ChannelId> concerned;
    for (LaneEffect& effect : batch) {
        if (std::holds_alternative<SessionClosed>(effect))
            ending_slots_.erase(session_of(effect).slot);
        if (session_of(effect) != id_) continue;
        std::visit(
            [&](const auto& one) {
                if constexpr (requires { one.channel; }) concerned.insert(one.channel);
            },
            static_cast<const LaneEffectVariant&>(effect));
        on_effect(effect);
    }
    batch.clear();
    for (const ChannelId channel : concerned)
        if (const auto user = user_of(channel)) user->on_turn_end();
    flush();
}

void CoreSession::on_effect(LaneEffect& effect) {
    if (auto* const deliver = std::get_if<Deliver>(&effect)) {
        taken_bytes_ += deliver->message->charge();
        if (const auto user = user_of(deliver->channel)) user->on_deliver(*deliver);
    } else if (auto* const got = std::get_if<GotMessage>(&effect)) {
        if (const auto user = user_of(got->channel)) user->on_got(*got);
    } else if (const auto* const returned = std::get_if<ReturnMessage>(&effect)) {
        if (const auto user = user_of(returned->channel)) user->on_returned();
    } else if (const auto* const login = std::get_if<LoginDecided>(&effect)) {
        if (!login->accepted)
            on_session_failed({amqp::ReplyCode::access_refused, *login->reason, 0, 0});
    } else if (const auto* const confirm = std::get_if<Confirm>(&effect)) {
        if (const auto user = user_of(confirm->channel)) user->on_confirm(*confirm);
    } else if (const auto* const reply = std::get_if<Reply>(&effect)) {
        if (const auto user = user_of(reply->channel)) user->on_reply(*reply->method);
    } else if (const auto* const gone = std::get_if<ConsumerCancelled>(&effect)) {
        if (const auto user = user_of(gone->channel)) user->on_cancelled(gone->slot);
    } else if (const auto* const closed = std::get_if<ChannelClosed>(&effect)) {
        closing_.erase(closed->channel);
    } else if (const auto* const failed = std::get_if<ChannelFailed>(&effect)) {
        const auto user = users_.extract(failed->channel);
        if (!user.empty()) user.mapped()->on_failed(*failed->error);
    } else if (const auto* const ended = std::get_if<SessionFailed>(&effect)) {
        on_session_failed(*ended->error);
    } else if (const auto* const blocked = std::get_if<Blocked>(&effect)) {
        blocked_ = !blocked->reason.empty();
    }
}

void CoreSession::on_session_failed(const amqp::AmqpError& error) {
    const auto users = users_;
    end();
    for (const auto& [channel, user] : users) user->on_failed(error);
}

}  // namespace lvt::broker
