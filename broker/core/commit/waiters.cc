#include "broker/core/commit/waiters.h"

namespace lvt::broker {

bool Waiters::run_due(const CommitBuilder& commits, WaiterListener& listener) {
    bool any = false;
    while (!waiters_.empty() && commits.durable(waiters_.front().ticket)) {
        Waiter waiter = waiters_.pop_front();
        listener.on_due(waiter);
        any = true;
    }
    return any;
}

std::unordered_map<std::uint64_t, std::uint64_t> Waiters::unconfirmed() const {
    std::unordered_map<std::uint64_t, std::uint64_t> out;
    for (std::size_t i = 0; i < waiters_.size(); ++i) {
        if (const auto* const run = std::get_if<Waiter::ConfirmRun>(&waiters_[i].action))
            out[waiters_[i].channel.incarnation] += run->last - run->first + 1;
    }
    return out;
}

std::vector<ChannelKey> Waiters::refuse_all() {
    std::vector<ChannelKey> out;
    for (std::size_t i = 0; i < waiters_.size(); ++i) {
        Waiter& waiter = waiters_[i];
        if (auto* const leased = std::get_if<Waiter::Leased>(&waiter.action)) {
            leased->answer.nack = true;
        } else if (const auto* const held = std::get_if<Waiter::HeldReply>(&waiter.action)) {
            if (held->method && std::holds_alternative<amqp::TxCommitOk>(*held->method))
                out.push_back(waiter.channel);
        }
    }
    return out;
}

}  // namespace lvt::broker
