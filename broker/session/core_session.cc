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
    : submit_(std::move(submit)),
      login_(std::move(login)),
      first_slot_(id.slot),
      core_(id, batch_) {}

void CoreSession::begin() {
    SessionId next{first_slot_, id().epoch + 1};
    while (ending_slots_.contains(next.slot)) ++next.slot;
    core_ = CoreClient(next, batch_);
    LoginRequest login;
    login.internal = true;
    login.user = login_.principal.user;
    login.principal = login_.principal;
    login.owner = login_.owner;
    login.peer = login_.peer;
    login.traits = login_.traits;
    login.traits.chooses_prefetch = true;
    core_.log_in(std::move(login));
    constexpr std::uint16_t channel_max = std::numeric_limits<std::uint16_t>::max();
    core_.open_vhost({login_.vhost, {}, channel_max, 0, 0});
}

ChannelId CoreSession::open(std::shared_ptr<ChannelUser> user) {
    if (!core_.is_active()) begin();
    ChannelId channel;
    do {
        channel = ChannelId(++last_channel_);
    } while (channel.value() == 0 || users_.contains(channel) ||
             core_.unanswered_closes(channel) > 0);
    users_[channel] = std::move(user);
    core_.open_channel(channel);
    return channel;
}

void CoreSession::close(ChannelId channel, std::vector<SlotProgress> progress) {
    if (users_.erase(channel) > 0) core_.close_channel(channel, std::move(progress));
}

void CoreSession::publish_once(ChannelId channel, std::uint64_t seqno, DeduplicatedSend send) {
    core_.submit(PublishOnce{id(), channel, seqno, std::move(send)});
}

void CoreSession::pick(
    ChannelId channel, ConsumerSlot slot, std::uint64_t number,
    std::shared_ptr<MessageSearch> search) {
    core_.submit(Pick{id(), channel, slot, number, std::move(search)});
}

void CoreSession::consume(ChannelId channel, ConsumerSlot slot, const Bytes& queue) {
    core_.submit(Consume{id(), channel, slot, consume_method(slot, queue)});
}

void CoreSession::claim(
    ChannelId channel, ConsumerSlot slot, const Bytes& queue, storage::Seq seq) {
    ClaimList claims;
    claims.next = 1;
    claims.messages.push_back({0, seq, ClaimState::held});
    core_.submit(Attach{id(), channel, slot, consume_method(slot, queue), std::move(claims)});
}

void CoreSession::cancel(
    ChannelId channel, ConsumerSlot slot, std::optional<DeliveryIndex> encoded) {
    core_.submit(
        Cancel{id(), channel, slot, encoded.value_or(0), consumer_tag(slot), false, !encoded});
}

void CoreSession::lease(
    ChannelId channel, std::uint64_t number, std::vector<LeasedMessage> messages) {
    core_.submit(Lease{id(), channel, number, std::move(messages)});
}

void CoreSession::take_held(
    ChannelId channel, ConsumerSlot slot, std::uint64_t number, const Bytes& queue) {
    core_.submit(TakeHeld{id(), channel, slot, number, queue});
}

void CoreSession::recover(ChannelId channel) {
    std::vector<SlotProgress> progress;
    users_.at(channel)->add_progress(progress);
    for (const SlotProgress& one : progress)
        core_.settle(channel, {one.slot, 0, one.encoded}, Outcome::requeue, ReturnedBy::unused);
}

void CoreSession::end() {
    if (!core_.is_active()) return;
    std::vector<SlotProgress> progress;
    for (const auto& [channel, user] : users_) user->add_progress(progress);
    core_.close(std::move(progress));
    ending_slots_.insert(id().slot);
    users_.clear();
}

void CoreSession::flush() {
    core_.end_of_turn();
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
        if (session_of(effect) != id()) continue;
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
    core_.observe(effect);
    if (auto* const deliver = std::get_if<Deliver>(&effect)) {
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
    } else if (const auto* const failed = std::get_if<ChannelFailed>(&effect)) {
        const auto user = users_.extract(failed->channel);
        if (!user.empty()) user.mapped()->on_failed(*failed->error);
    } else if (const auto* const ended = std::get_if<SessionFailed>(&effect)) {
        on_session_failed(*ended->error);
    }
}

void CoreSession::on_session_failed(const amqp::AmqpError& error) {
    const auto users = users_;
    end();
    for (const auto& [channel, user] : users) user->on_failed(error);
}

}  // namespace lvt::broker
