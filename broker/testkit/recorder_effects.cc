// Recorder: the effects that clients get.
#include "broker/management/json/json_values.h"
#include "broker/testkit/celery.h"
#include "broker/testkit/recorder.h"

#include <algorithm>
#include <utility>

namespace lvt::testkit {

namespace {

/// Takes out the oldest method of this name that waits for its answer.
std::optional<ClientChannel::Awaited> take_awaited(ClientChannel& channel, std::string_view name) {
    const auto found = std::ranges::find_if(
        channel.awaited, [name](const auto& one) { return one.names.method == name; });
    if (found == channel.awaited.end()) return std::nullopt;
    ClientChannel::Awaited out = std::move(*found);
    channel.awaited.erase(found);
    return out;
}

}  // namespace

void Recorder::on_effect(broker::LaneIndex lane, const broker::LaneEffect& any) {
    ++(lane == kSocketLane ? activity_ : own_activity_);
    const broker::SessionId session = session_of(any);
    Client* const client = find(lane, session);
    if (!client) return;
    // On an open connection the effect replies to a renewal, and a refusal ends in a usual close.
    const auto* const login = client->is_open ? nullptr : std::get_if<broker::LoginDecided>(&any);
    if (login && !login->accepted) {
        const Bytes text = fmt::format("login was refused for user '{}'", client->user);
        add_close(*client, {}, amqp::AmqpError{amqp::ReplyCode::access_refused, text}, false);
    }
    if ((login && !login->accepted) || std::holds_alternative<broker::SessionClosed>(any)) {
        clients_.erase({lane, session.slot, session.epoch});
        return;
    }
    if (std::holds_alternative<broker::VhostOpened>(any)) {
        client->is_open = true;
        if (client->has_socket()) add("connect", client)["user"] = broker::json_text(client->user);
    }
    const auto channel = client->channels.find(channel_of(any));
    if (channel == client->channels.end()) return;
    const Place place{lane, *client, channel->first, channel->second};
    const auto visit = [&](const auto& one) {
        if constexpr (requires { this->give(place, one); }) this->give(place, one);
    };
    std::visit(visit, any);
}

void Recorder::deliver(const Place& place, const broker::Deliver& effect, Delivery delivery) {
    if (place.channel.is_closing) return;
    delivery.is_held = !place.client.is_sqs();
    delivery.is_redelivery = effect.redelivered;
    delivery.faults_before = place.client.faults;
    if (delivery.is_held) {
        boost::json::object& fields = add_of_delivery("deliver", place, delivery);
        fields["redelivered"] = effect.redelivered;
        fields["auto_ack"] = effect.no_ack;
    }
    if (!effect.no_ack) place.channel.unacked[{effect.slot, effect.index}] = std::move(delivery);
}

void Recorder::give(const Place& place, const broker::Deliver& effect) {
    const auto found = place.channel.consumers.find(effect.slot);
    if (found == place.channel.consumers.end() || found->second.drops) return;
    const Subscription& consumer = found->second;
    if (effect.no_ack && place.client.has_socket() &&
        !is_celery_housekeeping(consumer.queue, *effect.message)) {
        record_.note_auto_ack(
            fmt::format("{} on queue '{}'", place.client.describe(consumer.tag), consumer.queue));
    }
    deliver(place, effect, {consumer.queue, consumer.tag, effect.message});
}

void Recorder::give(const Place& place, const broker::GotMessage& got) {
    const auto get = take_awaited(place.channel, amqp::BasicGet::kName);
    if (!get) return;
    deliver(
        place,
        {got.session, got.channel, got.redelivered, got.no_ack, 0, got.index, {}},
        {place.channel.resolve(*get->names.queue), {}, got.message});
}

void Recorder::give(const Place& place, const broker::Confirm& effect) {
    auto& unconfirmed = place.channel.unconfirmed;
    for (auto at = unconfirmed.lower_bound(effect.first);
         at != unconfirmed.end() && at->first <= effect.last;
         at = unconfirmed.erase(at))
        add(effect.nack ? "nack" : "confirm", &place.client, place.id, at->second);
}

void Recorder::give(const Place& place, const broker::ReturnMessage& effect) {
    // The broker's own sessions set `mandatory` only to learn whether a message was routed.
    if (!place.client.has_socket()) return;
    add("return", &place.client, place.id, effect.message)["code"] = static_cast<int>(effect.code);
}

void Recorder::give(const Place& place, const broker::Reply& effect) {
    const MethodNames reply = names_of(*effect.method);
    const bool is_committed = std::holds_alternative<amqp::TxCommitOk>(*effect.method);
    if (place.client.traits.commits_wholly &&
        (is_committed || std::holds_alternative<amqp::TxRollbackOk>(*effect.method) ||
         std::holds_alternative<amqp::ChannelClose>(*effect.method)))
        end_transaction(place, is_committed);
    auto done = take_awaited(place.channel, reply.method.substr(0, reply.method.rfind('-')));
    if (!done) return;
    if (reply.queue) {
        if (place.channel.last_queue.empty()) place.channel.last_queue = *reply.queue;
        done->names.queue = reply.queue;
    }
    add_method(place, *done);
}

void Recorder::give(const Place& place, const broker::ConsumerCancelled& effect) {
    const auto found = place.channel.consumers.find(effect.slot);
    if (found != place.channel.consumers.end() && std::exchange(found->second.is_active, false))
        add_cancel(place, found->second, false);
}

void Recorder::give(const Place& place, const broker::ChannelFailed& effect) {
    add_close(place.client, place.id, *effect.error, false);
    place.client.channels.erase(effect.channel);
}

void Recorder::give(const Place& place, const broker::ChannelClosed& effect) {
    // The client may have opened the number again.
    if (place.channel.is_closing) place.client.channels.erase(effect.channel);
}

}  // namespace lvt::testkit
