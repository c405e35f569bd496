#include "broker/mqtt/session/core_link.h"

#include <algorithm>

namespace lvt::broker::mqtt {

void CoreLink::request(ChannelId channel, LaneCommand command, Done done) {
    submit(channel, std::move(command));
    requests_.push_back({channel, std::move(done)});
}

void CoreLink::perform(amqp::Method method, Done done, ChannelId channel) {
    auto boxed = std::make_unique<amqp::Method>(std::move(method));
    request(channel, Perform{core_.id(), channel, std::move(boxed)}, std::move(done));
}

void CoreLink::may_publish(ByteView exchange, ByteView key, Done done, ChannelId channel) {
    const RoutingTarget target{Bytes(exchange), Bytes(key)};
    request(channel, CheckWrite{core_.id(), channel, target}, std::move(done));
}

void CoreLink::may_read(ByteView exchange, ByteView key, Done done) {
    const RoutingTarget target{Bytes(exchange), Bytes(key)};
    request(kTopologyChannel, CheckRead{core_.id(), kTopologyChannel, target}, std::move(done));
}

void CoreLink::bind_all(BindingKeys bindings, Done done) {
    request(
        kTopologyChannel,
        BindAll{core_.id(), kTopologyChannel, std::move(bindings)},
        std::move(done));
}

void CoreLink::join_group(Bytes queue) {
    submit(kTopologyChannel, JoinGroup{core_.id(), kTopologyChannel, std::move(queue)});
}

void CoreLink::leave_group(Bytes queue, Done done) {
    request(
        kGroupChannel, LeaveGroup{core_.id(), kGroupChannel, std::move(queue)}, std::move(done));
}

void CoreLink::delete_leftover(Bytes queue, Done done) {
    request(
        kTopologyChannel,
        DeleteLeftover{core_.id(), kTopologyChannel, std::move(queue)},
        std::move(done));
}

void CoreLink::store(MessagePtr entry, std::function<void(bool)> done) {
    const std::uint64_t seqno = done ? ++last_seqno_ : 0;
    submit(kConsumeChannel, WriteTable{core_.id(), kConsumeChannel, seqno, std::move(entry)});
    if (done) stores_.emplace(seqno, std::move(done));
}

void CoreLink::confirm_acks(std::function<void(bool)> done) {
    submit(kConsumeChannel, AwaitDurable{core_.id(), kConsumeChannel, ++last_seqno_});
    stores_.emplace(last_seqno_, std::move(done));
}

CoreLink::Done CoreLink::take_request(ChannelId channel) {
    const auto found = std::ranges::find(requests_, channel, &Request::channel);
    if (found == requests_.end()) return nullptr;
    Done done = std::move(found->done);
    requests_.erase(found);
    return done;
}

void CoreLink::on_reply(const Reply& reply) {
    if (const auto* const declared = std::get_if<amqp::QueueDeclareOk>(reply.method.get()))
        declared_messages_ = declared->message_count;
    if (const Done done = take_request(reply.channel)) done(nullptr);
}

void CoreLink::on_confirm(const Confirm& confirm) {
    for (std::uint64_t seqno = confirm.first; seqno <= confirm.last; ++seqno)
        if (const auto store = stores_.extract(seqno)) store.mapped()(!confirm.nack);
}

CoreLink::Done CoreLink::on_failure(ChannelId channel) {
    Done done = take_request(channel);
    std::erase_if(requests_, [&](const Request& one) { return one.channel == channel; });
    if (channel == kConsumeChannel) {
        stores_.clear();
        last_seqno_ = 0;
    }
    return done;
}

}  // namespace lvt::broker::mqtt
