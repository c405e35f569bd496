#include "broker/sqs/queues/publisher.h"

#include <utility>

namespace lvt::sqs {

void Publisher::Waiting::end(PublishEnd end) {
    if (std::exchange(over, true)) return;
    std::exchange(done, nullptr)(end);
    for (const Done& follower : std::exchange(followers, {})) follower(end);
}

std::uint64_t Publisher::await(Done done) {
    if (!std::exchange(open_, true)) {
        channel_ = session_.open(*this);
        session_.perform(channel_, amqp::ConfirmSelect{});
        numbers_before_ = last_number_;
    }
    const std::uint64_t number = ++last_number_;
    waiting_.push_back({number, std::move(done)});
    return number;
}

std::uint64_t Publisher::publish(broker::MessagePtr message, Done done) {
    const std::uint64_t number = await(std::move(done));
    session_.publish(channel_, number - numbers_before_, std::move(message));
    return number;
}

std::uint64_t Publisher::publish_once(broker::DeduplicatedSend send, Done done) {
    const std::uint64_t number = await(std::move(done));
    session_.publish_once(channel_, number - numbers_before_, std::move(send));
    return number;
}

void Publisher::after(std::uint64_t number, Done done) {
    const std::uint64_t first = waiting_.empty() ? last_number_ + 1 : waiting_.front().number;
    if (number < first || waiting_[number - first].over) return done(PublishEnd::durable);
    waiting_[number - first].followers.push_back(std::move(done));
}

void Publisher::on_confirm(const broker::Confirm& confirm) {
    const PublishEnd end = confirm.nack ? PublishEnd::refused : PublishEnd::durable;
    for (std::uint64_t seqno = confirm.first; seqno <= confirm.last; ++seqno) {
        const std::uint64_t number = seqno + numbers_before_;
        if (waiting_.empty() || number < waiting_.front().number) continue;
        waiting_[number - waiting_.front().number].end(end);
    }
    while (!waiting_.empty() && waiting_.front().over) waiting_.pop_front();
}

void Publisher::on_failed(const amqp::AmqpError& /*error*/) {
    open_ = false;
    for (Waiting& one : std::exchange(waiting_, {})) one.end(PublishEnd::lost);
}

}  // namespace lvt::sqs
