#include "broker/client/channel.h"

namespace lvt::api {

void Channel::call(amqp::Method method, OnReply on_reply) {
    if (!is_open()) return;
    calls_.push_back(std::move(on_reply));
    transport_->call(number_, std::move(method));
}

void Channel::publish(const Outgoing& message) {
    if (is_open()) transport_->publish(number_, message);
}

void Channel::settle(std::uint64_t tag, Verdict verdict) {
    if (is_open()) transport_->settle(number_, tag, verdict);
}

void Channel::close() {
    if (is_open_.exchange(false)) transport_->close_channel(number_);
}

void Channel::on_reply(const amqp::Method& reply) {
    if (calls_.empty()) return;
    const OnReply done = std::move(calls_.front());
    calls_.pop_front();
    if (done) done(reply);
}

void Channel::end(const std::optional<Error>& error, bool of_connection) {
    const Events last = std::exchange(events, {});
    const std::deque<OnReply> calls = std::exchange(calls_, {});
    if (!is_open_.exchange(false) || !error) return;
    for (const OnReply& done : calls)
        if (done) done(*error);
    if (last.on_lost) last.on_lost(*error, of_connection);
}

}  // namespace lvt::api
