// Recorder: the commands of clients.
#include "broker/core/api/tables.h"
#include "broker/core/topology/topology.h"
#include "broker/testkit/recorder.h"

#include <algorithm>
#include <utility>

namespace lvt::testkit {

namespace {

/// Erases the deliveries of the slot from this index on.
void forget_from(ClientChannel& channel, broker::ConsumerSlot slot, broker::DeliveryIndex index) {
    auto& unacked = channel.unacked;
    unacked.erase(unacked.lower_bound({slot, index}), unacked.lower_bound({slot + 1, 0}));
}

}  // namespace

void Recorder::on_command(broker::LaneIndex lane, const broker::LaneCommand& any, bool by_client) {
    ++(lane == kSocketLane ? activity_ : own_activity_);
    if (const auto* const login = std::get_if<broker::Login>(&any)) {
        if (!login->request->is_renewal) add_client(lane, *login);
        return;
    }
    Client* const client = find(lane, std::visit([](const auto& one) { return one.session; }, any));
    if (!client) return;
    const broker::ChannelId id = channel_of(any);
    if (const auto* const open = std::get_if<broker::OpenVhost>(&any)) {
        client->vhost = open->request->vhost;
        const char* const key = client->traits.has_client_id ? "client_id" : "connection_name";
        const auto name = open->request->client_properties.find(key);
        if (const auto text = name ? name->string() : std::nullopt) client->name = *text;
    } else if (std::holds_alternative<broker::CloseSession>(any)) {
        add_close(*client, id, client->take_error(id), by_client);
        client->is_open = false;
        for (auto& [number, channel] : client->channels) begin_close(*client, channel, by_client);
    } else if (std::holds_alternative<broker::OpenChannel>(any)) {
        client->channels[id] = {};
        client->lacks_channel = false;
    } else if (std::holds_alternative<broker::CloseChannel>(any)) {
        const std::optional<amqp::AmqpError> error = client->take_error(id);
        if (!client->open_channel(id) || !find_in_core(lane, client->id, id)) return;
        begin_close(*client, client->channels[id], !error);
        if (client->is_faulted && error) client->lacks_channel = true;
        add_close(*client, id, error, true);
    } else if (ClientChannel* const channel = client->open_channel(id)) {
        // The core ignores the commands that follow a failed one.
        if (!find_in_core(lane, client->id, id)) return;
        const Place place{lane, *client, id, *channel};
        const auto visit = [&](const auto& one) {
            if constexpr (requires { this->take(place, one); }) this->take(place, one);
        };
        std::visit(visit, any);
    }
}

void Recorder::begin_close(Client& client, ClientChannel& channel, bool by_client) {
    // Many workers react to any error by closing their connection and starting again.
    if ((client.is_faulted && !by_client) || client.lacks_channel ||
        (client.is_recovering && !channel.unacked.empty()))
        note_lost(client, channel);
    channel.is_closing = true;
}

void Recorder::add_client(broker::LaneIndex lane, const broker::Login& login) {
    const broker::LoginRequest& request = *login.request;
    Client& client = clients_[{lane, login.session.slot, login.session.epoch}];
    client.id = login.session;
    client.user = request.user;
    client.traits = request.traits;
    client.name = request.peer.empty() ? "HTTP API" : request.peer;
    const ByteView family = request.traits.family;
    client.protocol = lane == kSocketLane     ? (family.empty() ? "amqp" : family)
                      : request.peer == "SQS" ? "sqs"
                      : request.peer.empty()  ? "http"
                                              : "internal";
    if (client.is_sqs()) sqs_lane_ = lane;
}

void Recorder::on_error(
    broker::SessionId id, broker::ChannelId number, const amqp::AmqpError& error) {
    if (Client* const client = find(kSocketLane, id)) client->errors[number] = error;
}

void Recorder::take(const Place& place, const broker::Publish& command) {
    if (command.publish_seqno != 0 && place.client.has_socket())
        place.channel.unconfirmed[command.publish_seqno] = copy_for_record(*command.message);
}

void Recorder::take(const Place& place, const broker::Settle& command) {
    auto& unacked = place.channel.unacked;
    const auto end = unacked.lower_bound({command.slot, command.first + command.count});
    for (auto at = unacked.lower_bound({command.slot, command.first}); at != end;) {
        if (place.channel.is_transactional) {
            (at++)->second.uncommitted = command.outcome;
            continue;
        }
        if (!place.client.is_sqs()) add_outcome(place, at->second, command.outcome);
        at = unacked.erase(at);
    }
}

void Recorder::end_transaction(const Place& place, bool commits) {
    std::erase_if(place.channel.unacked, [&](auto& entry) {
        const Delivery& delivery = entry.second;
        if (!commits || !delivery.uncommitted) return false;
        add_outcome(place, delivery, *delivery.uncommitted);
        return true;
    });
    for (auto& [key, delivery] : place.channel.unacked) delivery.uncommitted.reset();
}

void Recorder::take(const Place& place, const broker::Perform& command) {
    MethodNames names = names_of(*command.method);
    const std::string_view method = names.method;
    if (method == "tx.select") place.channel.is_transactional = true;
    if (method == "tx.rollback") end_transaction(place, false);
    // A commit inside the process may be rolled back, so its reply decides.
    if (method == "tx.commit" && !place.client.traits.commits_wholly) end_transaction(place, true);
    if (method == "queue.declare") place.channel.last_queue = *names.queue;
    if (method.starts_with("queue.") || method.starts_with("exchange.") || method == "basic.get")
        await(place, {std::move(names)});
}

void Recorder::await(const Place& place, ClientChannel::Awaited method) {
    if (method.names.no_wait) return add_method(place, method);
    place.channel.awaited.push_back(std::move(method));
}

void Recorder::take(const Place& place, const broker::Consume& command) {
    const amqp::BasicConsume& method = *command.method;
    forget_from(place.channel, command.slot, 0);
    // MQTT's reads of its tables are no subscriptions of the client.
    place.channel.consumers.erase(command.slot);
    if (broker::is_table_name(method.queue)) return;
    place.channel.consumers[command.slot] = {method.queue, method.consumer_tag, method.no_ack};
    await(place, {names_of(method), command.slot});
}

void Recorder::take(const Place& place, const broker::Cancel& command) {
    const auto found = place.channel.consumers.find(command.slot);
    if (found == place.channel.consumers.end()) return;
    Subscription& consumer = found->second;
    if (std::exchange(consumer.is_active, false)) add_cancel(place, consumer, !consumer.is_faulted);
    consumer.drops = !command.keep;
    if (consumer.drops) forget_from(place.channel, command.slot, command.encoded);
}

void Recorder::take(const Place& place, const broker::Recover& command) {
    std::erase_if(place.channel.unacked, [&](const auto& entry) {
        const broker::ConsumerSlot slot = entry.first.first;
        const bool is_sent = slot == 0 || std::ranges::any_of(command.progress, [&](auto& sent) {
                                 return sent.slot == slot && entry.first.second < sent.encoded;
                             });
        if (!is_sent || entry.second.uncommitted) return false;
        add_outcome(place, entry.second, broker::Outcome::requeue);
        return true;
    });
}

// The SQS endpoint also fills slots with the following commands.

void Recorder::take(const Place& place, const broker::TakeHeld& command) {
    place.channel.consumers[command.slot] = {*command.queue, {}, false, false};
}

void Recorder::take(const Place& place, const broker::Pick& command) {
    const broker::QueueEntry* const queue = core_.topology().find_entry(command.search->queue);
    place.channel.consumers[command.slot] = {queue ? queue->name : Bytes(), {}, false, false};
}

void Recorder::take(const Place& place, const broker::Attach& command) {
    if (command.method)
        place.channel.consumers[command.slot] = {command.method->queue, {}, false, false};
}

}  // namespace lvt::testkit
