#include "broker/session/core_client.h"

#include "protocol/base/assert.h"

#include <utility>

namespace lvt::broker {

void CoreClient::log_in(LoginRequest request) {
    ASSERT(phase_ == Phase::idle);
    phase_ = Phase::logging_in;
    user_ = request.user;
    submit(Login{id_, std::move(request)});
}

void CoreClient::open_vhost(VhostRequest request) { submit(OpenVhost{id_, std::move(request)}); }

void CoreClient::close(std::vector<SlotProgress> progress) {
    if (!is_active()) return;
    phase_ = Phase::closing;
    pending_.drop_all();
    submit(CloseSession{id_, std::move(progress)});
}

bool CoreClient::open_channel(
    ChannelId channel, bool wants_answer, bool is_exempt, bool renews_queue) {
    if (is_open(channel)) return false;
    if (open_channels_.size() <= channel.value()) open_channels_.resize(channel.value() + 1U);
    open_channels_[channel.value()] = true;
    submit(OpenChannel{id_, channel, wants_answer && limits_channels_, is_exempt, renews_queue});
    return true;
}

void CoreClient::close_channel(ChannelId channel, std::vector<SlotProgress> progress) {
    if (is_open(channel)) open_channels_[channel.value()] = false;
    ++unanswered_closes_[channel];
    pending_.drop_channel(channel);
    submit(CloseChannel{id_, channel, std::move(progress)});
}

void CoreClient::perform(ChannelId channel, amqp::Method method) {
    submit(Perform{id_, channel, std::make_unique<amqp::Method>(std::move(method))});
}

void CoreClient::consume(ChannelId channel, ConsumerSlot slot, amqp::BasicConsume method) {
    submit(Consume{id_, channel, slot, std::make_unique<amqp::BasicConsume>(std::move(method))});
}

void CoreClient::observe(const LaneEffect& effect) {
    if (const auto* const delivery = std::get_if<Deliver>(&effect)) {
        observe(*delivery);
    } else if (const auto* const decided = std::get_if<LoginDecided>(&effect)) {
        on_login(*decided);
    } else if (std::holds_alternative<VhostOpened>(effect)) {
        if (phase_ == Phase::opening) phase_ = Phase::open;
    } else if (std::holds_alternative<SessionClosed>(effect)) {
        phase_ = Phase::closed;
    } else if (const auto* const failed = std::get_if<ChannelFailed>(&effect)) {
        if (!is_open(failed->channel) || unanswered_closes(failed->channel) > 0) return;
        open_channels_[failed->channel.value()] = false;
        pending_.drop_channel(failed->channel);
    } else if (const auto* const closed = std::get_if<ChannelClosed>(&effect)) {
        const auto found = unanswered_closes_.find(closed->channel);
        if (found != unanswered_closes_.end() && --found->second == 0)
            unanswered_closes_.erase(found);
    } else if (const auto* const limit = std::get_if<LimitChannels>(&effect)) {
        limits_channels_ = limit->on;
    } else if (const auto* const throttle = std::get_if<Throttle>(&effect)) {
        is_throttled_ = throttle->on;
    } else if (const auto* const blocked = std::get_if<Blocked>(&effect)) {
        blocked_reason_ = blocked->reason;
    }
}

/// A renewed secret may change the user's rights, but not its name.
void CoreClient::on_login(const LoginDecided& decided) {
    if (!decided.accepted) return;
    is_impersonator_ = decided.impersonator;
    if (phase_ != Phase::logging_in) return;
    phase_ = Phase::opening;
    if (!decided.user->empty()) user_ = *decided.user;
}

void CoreClient::report_taken() {
    const std::uint64_t taken = received_bytes_ - pending_.bytes();
    received_bytes_ -= taken;
    if (is_active()) submit(DeliveriesTaken{id_, taken});
}

}  // namespace lvt::broker
