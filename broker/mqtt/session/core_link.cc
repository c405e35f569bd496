#include "broker/mqtt/session/core_link.h"

#include "broker/core/message/publish_check.h"

#include <algorithm>

namespace lvt::broker::mqtt {

void CoreLink::open(ChannelId channel) {
    is_open_.at(channel.value()) = true;
    parts_.commands.emplace_back(OpenChannel{parts_.id, channel});
    if (channel == kTopologyChannel) return;
    auto select = std::make_unique<amqp::Method>(amqp::ConfirmSelect{true});
    parts_.commands.emplace_back(Perform{parts_.id, channel, std::move(select)});
}

void CoreLink::close_topology_channel() {
    is_open_[kTopologyChannel.value()] = false;
    parts_.commands.emplace_back(CloseChannel{parts_.id, kTopologyChannel, {}});
    requests_.shrink_to_fit();
}

void CoreLink::request(ChannelId channel, LaneCommand command, Done done) {
    submit(channel, std::move(command));
    requests_.push_back({channel, std::move(done)});
}

void CoreLink::perform(amqp::Method method, Done done, ChannelId channel) {
    auto boxed = std::make_unique<amqp::Method>(std::move(method));
    request(channel, Perform{parts_.id, channel, std::move(boxed)}, std::move(done));
}

void CoreLink::may_publish(ByteView exchange, ByteView key, std::function<void(bool)> done) {
    // The core checks the permissions first, and otherwise answers with this fault.
    constexpr amqp::ReplyCode kPermitted = amqp::ReplyCode::precondition_failed;
    perform(
        refused_publish(Bytes(exchange), Bytes(key), {kPermitted, "a permission check"}),
        [done = std::move(done)](const amqp::AmqpError* error) {
            done(error && error->code == kPermitted);
        });
}

void CoreLink::acknowledge(ConsumerSlot slot, DeliveryIndex index) {
    CommandBatch& commands = parts_.commands;
    Settle* const last = commands.empty() ? nullptr : std::get_if<Settle>(&commands.back());
    if (last && last->session == parts_.id && last->slot == slot &&
        last->first + last->count == index)
        ++last->count;
    else
        commands.emplace_back(Settle(parts_.id, kConsumeChannel, slot, Outcome::ack, index));
}

void CoreLink::store(MessagePtr message, std::function<void(bool)> done) {
    const std::uint64_t seqno = done ? ++last_seqno_ : 0;
    submit(
        kConsumeChannel, Publish{parts_.id, kConsumeChannel, false, seqno, std::move(message), {}});
    if (done) stores_.emplace(seqno, std::move(done));
}

CoreLink::Done CoreLink::take_request(ChannelId channel) {
    const auto found = std::ranges::find(requests_, channel, &Request::channel);
    if (found == requests_.end()) return nullptr;
    Done done = std::move(found->done);
    requests_.erase(found);
    return done;
}

void CoreLink::on_reply(const Reply& reply) {
    if (const Done done = take_request(reply.channel)) done(nullptr);
}

void CoreLink::on_confirm(const Confirm& confirm) {
    for (std::uint64_t seqno = confirm.first; seqno <= confirm.last; ++seqno)
        if (const auto store = stores_.extract(seqno)) store.mapped()(!confirm.nack);
}

CoreLink::Done CoreLink::on_failure(ChannelId channel) {
    is_open_.at(channel.value()) = false;
    Done done = take_request(channel);
    std::erase_if(requests_, [&](const Request& one) { return one.channel == channel; });
    if (channel == kConsumeChannel) {
        stores_.clear();
        last_seqno_ = 0;
    }
    return done;
}

}  // namespace lvt::broker::mqtt
