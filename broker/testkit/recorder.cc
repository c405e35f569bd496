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

#include <algorithm>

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
    if (!queue.going) add_of_queue("delete", queue, {})["reason"] = reason;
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

}  // namespace lvt::testkit
