#include "broker/testkit/recorder.h"

#include "broker/core/api/tables.h"
#include "broker/core/context/session_state.h"
#include "broker/core/message/message_copy.h"
#include "broker/core/message/reply_to.h"
#include "broker/core/topology/delay_placement.h"
#include "broker/core/topology/topology.h"
#include "broker/core/topology/virtual_host.h"
#include "broker/management/json/json_values.h"
#include "broker/sqs/endpoint.h"
#include "broker/testkit/celery.h"

#include <algorithm>
#include <utility>

namespace lvt::testkit {

namespace json = boost::json;
using broker::json_text;

namespace {

void put_route(json::object& fields, const broker::Route& route) {
    std::vector<Bytes> names;
    const auto add = [&](const broker::QueueEntry& queue) {
        if (queue.delays_for)
            fields["delayed"] = true;
        else
            names.push_back(queue.name);
    };
    for (const broker::Queue* const queue : route.queues) add(queue->entry);
    for (const broker::QueueEntry* const queue : route.elsewhere) add(*queue);
    std::ranges::sort(names);
    fields["queues"] = broker::json_texts(names);
}

}  // namespace

Recorder::Recorder(
    unsigned node, const broker::Core& core, SharedState& kit, std::function<void()> request_turn)
    : node_(node),
      core_(core),
      kit_(kit),
      clock_(kit.clock),
      record_(kit.record),
      request_turn_(std::move(request_turn)) {}

Client* Recorder::find(broker::LaneIndex lane, broker::SessionId id) {
    const auto found = clients_.find({lane, id.slot, id.epoch});
    return found == clients_.end() ? nullptr : &found->second;
}

const broker::ChannelState* Recorder::find_in_core(
    broker::LaneIndex lane, broker::SessionId id, broker::ChannelId channel) const {
    const auto& sessions = core_.sessions()[lane];
    auto* const session = id.slot < sessions.size() ? sessions[id.slot].get() : nullptr;
    return session && session->id == id && !session->closing ? session->channel(channel) : nullptr;
}

void Recorder::forget_deliveries() {
    for (auto& [key, client] : clients_)
        for (auto& [id, channel] : client.channels) channel.unacked.clear();
}

void Recorder::note_lost(const Client& client, const ClientChannel& channel) {
    if (!client.has_socket() || channel.is_closing) return;
    for (const auto& [key, delivery] : channel.unacked) note_lost(client, delivery);
    for (const auto& [slot, consumer] : channel.consumers)
        if (consumer.is_active) note_lost(client, Delivery{consumer.queue, consumer.tag, {}});
}

void Recorder::note_lost(const Client& client, const Delivery& delivery) {
    // Without a rule, the cause is the outage of a node, which a transient message may not outlive.
    const bool is_due = (client.is_sqs() || delivery.tag.empty()) && delivery.message &&
                        (client.is_sqs() || client.faults > 0 || delivery.message->persistent());
    kit_.lost_consumers.add(
        client.vhost,
        delivery.queue,
        {client.describe(delivery.tag), client.is_link()},
        is_due ? &*delivery.message : nullptr);
}

std::map<storage::QueueUid, std::vector<broker::MessagePreview>> Recorder::fetched_ahead() const {
    std::map<storage::QueueUid, std::vector<broker::MessagePreview>> out;
    for (const auto& [key, client] : clients_) {
        if (!client.is_sqs()) continue;
        for (const auto& [id, channel] : client.channels) {
            const broker::ChannelState* const state = find_in_core(sqs_lane_, client.id, id);
            if (!state || channel.is_closing) continue;
            for (const auto& [place, delivery] : channel.unacked) {
                broker::Consumer* const consumer = state->consumer(place.first);
                const auto* const found = consumer ? consumer->unacked.find(place.second) : nullptr;
                if (!found || delivery.is_held || !delivery.message) continue;
                out[found->queue].push_back(
                    {.position = found->entry.seq,
                     .message = delivery.message,
                     .redelivered = delivery.is_redelivery});
            }
        }
    }
    return out;
}

broker::MessagePtr Recorder::copy_for_record(const broker::Message& message) {
    return broker::as_seen(pool_, broker::copy_of(pool_, message));
}

json::object& Recorder::add(
    std::string_view kind, const Client* client, broker::ChannelId channel,
    const broker::MessagePtr& message) {
    Event& event = events_.emplace_back();
    event.message = message;
    json::object& fields = event.fields;
    fields = {{"kind", kind}, {"time_ms", clock_.now().wall.count()}, {"node", node_}};
    if (client) {
        fields["connection"] = json_text(client->name);
        fields["protocol"] = client->protocol;
        fields["vhost"] = json_text(client->vhost);
        if (client->has_socket() && channel.value() != 0) fields["channel"] = channel.value();
    }
    if (message) {
        // Clients of SQS know nothing of the exchange that delays their messages.
        const bool is_hidden =
            message->exchange() == broker::delay_exchange(message->routing_key());
        fields["exchange"] = json_text(is_hidden ? ByteView() : message->exchange());
        fields["routing_key"] = json_text(message->routing_key());
    }
    return fields;
}

json::object& Recorder::add_of_queue(
    std::string_view kind, const broker::QueueEntry& queue, const broker::MessagePtr& message) {
    ++own_activity_;
    json::object& fields = add(kind, nullptr, {}, message);
    fields["vhost"] = json_text(queue.vhost->name());
    if (!queue.delays_for) fields["queue"] = json_text(queue.name);
    return fields;
}

json::object& Recorder::add_of_delivery(
    std::string_view kind, const Place& place, const Delivery& delivery) {
    const bool is_poll = !place.client.has_socket() || delivery.tag.empty();
    if (kind == "deliver" && is_poll && delivery.message) {
        kit_.lost_consumers.note_poll(place.client.vhost, delivery.queue, *delivery.message);
    } else if ((kind == "deliver" || kind == "consume") && place.channel.has_active(delivery.tag)) {
        // Another node's effects may arrive after their consumer is lost, and prove no return.
        kit_.lost_consumers.remove(place.client.vhost, delivery.queue);
    }
    json::object& fields = add(kind, &place.client, place.id, delivery.message);
    fields["queue"] = json_text(delivery.queue);
    if (place.client.has_socket() && !delivery.tag.empty())
        fields["consumer_tag"] = json_text(delivery.tag);
    return fields;
}

void Recorder::add_outcome(const Place& place, const Delivery& delivery, broker::Outcome outcome) {
    const bool is_ack = outcome == broker::Outcome::ack;
    json::object& fields = add_of_delivery(is_ack ? "ack" : "reject", place, delivery);
    if (is_ack) return place.client.note_ack(delivery);
    const bool requeues = outcome == broker::Outcome::requeue;
    fields["requeue"] = requeues;
    // The consumer may be on its way out. If it stays, the redelivery ends the loss.
    if (requeues && place.client.is_recovering && !delivery.tag.empty())
        note_lost(place.client, delivery);
}

void Recorder::add_close(
    const Client& client, broker::ChannelId channel, const std::optional<amqp::AmqpError>& error,
    bool by_client) {
    // The broker's own sessions end after each request, which is of no interest unless it fails.
    if (!client.has_socket() && (!error || client.is_sqs())) return;
    json::object& fields = add("close", &client, channel);
    fields["scope"] = channel.value() == 0 ? "connection" : "channel";
    fields["by"] = error ? "broker" : by_client ? "client" : "network";
    fields["code"] = error ? static_cast<int>(error->code) : by_client ? 200 : 0;
    fields["text"] = json_text(error ? error->reply_text() : Bytes());
}

void Recorder::add_cancel(const Place& place, const Subscription& consumer, bool by_client) {
    if (!place.client.has_socket()) return;
    if (consumer.is_faulted || place.client.lacks_channel)
        note_lost(place.client, Delivery{consumer.queue, consumer.tag, {}});
    add_of_delivery("cancel", place, {consumer.queue, consumer.tag, {}})["by"] =
        by_client ? "client" : "broker";
}

void Recorder::add_method(const Place& place, const ClientChannel::Awaited& done) {
    const MethodNames& names = done.names;
    const std::string_view kind = names.method.substr(names.method.find('.') + 1);
    if (kind == "consume") {
        Subscription& consumer = place.channel.consumers[done.slot];
        consumer.queue = place.channel.resolve(consumer.queue);
        consumer.is_accepted = true;
        if (!place.client.has_socket()) return;
        add_of_delivery(kind, place, {consumer.queue, consumer.tag, {}})["auto_ack"] =
            consumer.no_ack;
        return;
    }
    // The SQS endpoint manages exchanges of its own, for delays.
    if (names.passive || kind == "get" || (place.client.is_sqs() && names.exchange)) return;
    json::object& fields = add(kind, &place.client, place.id);
    if (names.queue) fields["queue"] = json_text(place.channel.resolve(*names.queue));
    if (names.exchange) fields["exchange"] = json_text(*names.exchange);
    if (names.destination) fields["destination"] = json_text(*names.destination);
    if (names.routing_key) fields["routing_key"] = json_text(*names.routing_key);
    if (kind == "delete" && names.queue)
        kit_.lost_consumers.remove(place.client.vhost, place.channel.resolve(*names.queue));
    if (kind == "purge" && names.queue)
        kit_.lost_consumers.note_gone(place.client.vhost, place.channel.resolve(*names.queue), {});
    if (kind == "bind" && names.exchange) {
        broker::PutBinding binding;
        binding.source = *names.exchange;
        (void)kit_.features.check(binding);
    }
}

void Recorder::on_published(
    const broker::ChannelState& channel, const broker::Message& message,
    const broker::Route& route) {
    const Client* const client = find(channel.session->lane, channel.session->id);
    if (!client || broker::is_table_name(message.exchange())) return;
    // The core may have rewritten the message's headers, so it is not the same object.
    const auto redriven = std::ranges::find_if(redriven_, [&](const broker::MessagePtr& one) {
        return client->is_sqs() && one->route() == message.route() && one->body() == message.body();
    });
    if (redriven != redriven_.end()) {
        redriven_.erase(redriven);
        return;
    }
    json::object& fields = add("publish", client, channel.id, copy_for_record(message));
    put_route(fields, route);
    if (message.exchange().empty() && message.routing_key().starts_with(broker::kReplyToPrefix))
        fields["queues"].get_array().emplace_back(broker::kReplyTo);
}

void Recorder::on_discarded(
    const broker::QueueEntry& queue, const broker::Message& message, broker::DeathReason reason) {
    constexpr const char* reasons[] = {"rejected", "expired", "maxlen", "delivery_limit"};
    const broker::MessagePtr copy = copy_for_record(message);
    kit_.lost_consumers.note_gone(queue.vhost->name(), queue.name, &message);
    if (reason == broker::DeathReason::expired) add_of_queue("expire", queue, copy);
    const auto& exchange = queue.settings.dead_letter_exchange;
    json::object& fields = add_of_queue(exchange ? "dead_letter" : "drop", queue, copy);
    fields["reason"] = reasons[static_cast<int>(reason)];
    if (!exchange) return;
    fields["dead_letter_exchange"] = json_text(*exchange);
    fields["queues"] = json::array();
}

void Recorder::on_refused(
    const broker::QueueEntry& queue, const broker::Message& message, const char* reason) {
    json::object& fields = add_of_queue("drop", queue, copy_for_record(message));
    fields["reason"] = reason;
    fields["refused"] = true;
}

Bytes Recorder::check_definition(const broker::MetadataCommand& command) {
    return kit_.features.check(command);
}

void Recorder::on_settings(broker::QueueEntry& queue) { kit_.features.adjust(queue); }

void Recorder::on_forwarded(
    const broker::QueueEntry& from, const broker::Message& message, const broker::Route& route) {
    ++own_activity_;
    if (from.delays_for)
        return put_route(add_of_queue("delay_end", from, copy_for_record(message)), route);
    // The retry of a dead letter has no event of its own.
    json::object* const last = events_.empty() ? nullptr : &events_.back().fields;
    if (last && last->at("kind") == "dead_letter" && last->at("queue") == json_text(from.name))
        put_route(*last, route);
}

void Recorder::on_unused(const broker::QueueEntry& queue, const char* reason) {
    kit_.lost_consumers.remove(queue.vhost->name(), queue.name);
    if (!queue.going && !queue.is_judged) add_of_queue("delete", queue, {})["reason"] = reason;
}

void Recorder::on_lease(
    broker::SessionId session, broker::ChannelId id, const sqs::Lease& lease,
    sqs::LeaseEvent event) {
    Client* const client = find(sqs_lane_, session);
    ClientChannel* const channel = client ? client->open_channel(id) : nullptr;
    if (!channel) return;
    Delivery& delivery = channel->unacked[{lease.slot, lease.index}];
    if (!delivery.message) {
        // The endpoint has claimed the message for an expired handle, which causes no Deliver.
        const broker::ChannelState* const state = find_in_core(sqs_lane_, session, id);
        broker::Consumer* const consumer = state ? state->consumer(lease.slot) : nullptr;
        if (const auto* const claimed = consumer ? consumer->unacked.find(lease.index) : nullptr)
            delivery.message = claimed->entry.message;
        delivery.queue = channel->consumers[lease.slot].queue;
    }
    ++own_activity_;
    delivery.is_held = event == sqs::LeaseEvent::received || event == sqs::LeaseEvent::resumed;
    delivery.is_redelivery = true;
    if (event == sqs::LeaseEvent::resumed) return;
    const Place place{sqs_lane_, *client, id, *channel};
    if (event == sqs::LeaseEvent::received) {
        json::object& fields = add_of_delivery("deliver", place, delivery);
        fields["redelivered"] = lease.receives > 1;
        fields["auto_ack"] = false;
    } else {
        const bool is_deleted = event == sqs::LeaseEvent::deleted;
        add_outcome(place, delivery, is_deleted ? broker::Outcome::ack : broker::Outcome::requeue);
    }
    request_turn_();
}

bool Recorder::keeps_message(
    broker::SessionId session, broker::ChannelId id, const sqs::Lease& lease,
    ByteView receipt_handle) {
    Client* const client = find(sqs_lane_, session);
    ClientChannel* const channel = client ? client->open_channel(id) : nullptr;
    if (!channel) return false;
    // A reset forgets the deliveries whose messages it drops.
    const auto found = channel->unacked.find({lease.slot, lease.index});
    if (found == channel->unacked.end() || !on_delete_(receipt_handle)) return false;
    note_lost(*client, found->second);
    return true;
}

void Recorder::on_redrive(
    broker::SessionId session, ByteView source, ByteView target, const broker::MessagePtr& original,
    const broker::MessagePtr& copy) {
    redriven_.push_back(copy);
    const Client* const client = find(sqs_lane_, session);
    if (client) kit_.lost_consumers.note_gone(client->vhost, Bytes(source), &*original);
    json::object& fields = add("dead_letter", client, {}, original);
    fields["queue"] = json_text(source);
    fields["reason"] = "delivery_limit";
    fields["dead_letter_exchange"] = "";
    fields["queues"] = broker::json_texts({Bytes(target)});
}

// ---- The commands of clients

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
        const auto name = open->request->client_properties.find("connection_name");
        if (const auto text = name ? name->string() : std::nullopt) client->name = *text;
        if (!open->request->client_id.empty()) client->name = open->request->client_id;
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
    client.protocol = lane == kSocketLane                 ? (family.empty() ? "amqp" : family)
                      : request.traits.times_own_messages ? "sqs"
                      : request.peer.empty()              ? "http"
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

// ---- The effects that clients get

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
