#include "broker/client/channel.h"

namespace lvt::api {

void Channel::call(amqp::Method method, OnReply on_reply) {
    if (!is_open()) return;
    calls_.push_back(std::move(on_reply));
    if (!must_wait()) return send(std::move(method));
    unsent_.emplace_back([this, method = std::move(method)] { send(method); });
}

void Channel::send(amqp::Method method) {
    is_committing_ = std::holds_alternative<amqp::TxCommit>(method);
    transport_->call(number_, std::move(method));
}

void Channel::publish(const Outgoing& message) {
    if (!is_open()) return;
    if (!must_wait()) return transport_->publish(number_, message);
    unsent_.emplace_back([this, message] { transport_->publish(number_, message); });
}

void Channel::settle(std::uint64_t tag, Verdict verdict, Milliseconds delay) {
    if (!is_open()) return;
    if (!must_wait()) return transport_->settle(number_, tag, verdict, delay);
    unsent_.emplace_back([=, this] { transport_->settle(number_, tag, verdict, delay); });
}

void Channel::close() {
    if (is_open_.exchange(false)) transport_->close_channel(number_);
}

void Channel::on_reply(const amqp::Method& reply) {
    if (calls_.empty()) return;
    const OnReply done = std::move(calls_.front());
    calls_.pop_front();
    if (std::holds_alternative<amqp::TxCommitOk>(reply) ||
        std::holds_alternative<amqp::ChannelClose>(reply) ||
        std::holds_alternative<amqp::TxRollbackOk>(reply))
        is_committing_ = false;
    for (; !is_committing_ && !unsent_.empty(); unsent_.pop_front()) unsent_.front()();
    if (done) done(reply);
}

void Channel::end(const std::optional<Error>& error, bool of_connection) {
    const Events last = std::exchange(events, {});
    const std::deque<OnReply> calls = std::exchange(calls_, {});
    unsent_.clear();
    if (!is_open_.exchange(false) || !error) return;
    for (const OnReply& done : calls)
        if (done) done(*error);
    if (last.on_lost) last.on_lost(*error, of_connection);
}

}  // namespace lvt::api
