// FaultInjector: which rule fires, and for whom.
#include "broker/core/api/tables.h"
#include "broker/core/topology/topology.h"
#include "broker/core/topology/virtual_host.h"
#include "broker/management/json/json_values.h"
#include "broker/management/views/route_preview.h"
#include "broker/testkit/faults/fault_injector.h"

namespace lvt::testkit {

namespace {

/// Returns the trigger of a command, or nothing if it has none.
std::string_view trigger_name(const broker::LaneCommand& command) {
    if (const auto* const settle = std::get_if<broker::Settle>(&command))
        return settle->outcome == broker::Outcome::ack ? "basic.ack" : "basic.reject";
    if (const auto* const perform = std::get_if<broker::Perform>(&command))
        return amqp::method_name(*perform->method);
    // MQTT's use of its tables is no action of the client.
    if (std::holds_alternative<broker::WriteTable>(command)) return "";
    if (broker::publish_in(command)) return "basic.publish";
    if (const auto* const consume = std::get_if<broker::Consume>(&command))
        return broker::is_table_name(consume->method->queue) ? "" : "basic.consume";
    if (std::holds_alternative<broker::Cancel>(command)) return "basic.cancel";
    return std::holds_alternative<broker::OpenVhost>(command) ? "connection.open" : "";
}

bool ends_consumers(FaultAction action) {
    return action == FaultAction::lose_confirm || action == FaultAction::lose_ack ||
           action == FaultAction::close || action == FaultAction::cut ||
           action == FaultAction::silence;
}

void add_consumed_queues(const ClientChannel& channel, std::vector<Bytes>& queues) {
    for (const auto& [slot, consumer] : channel.consumers)
        if (consumer.is_active) queues.push_back(consumer.queue);
}

}  // namespace

std::optional<Fault> FaultInjector::fire(Trigger trigger, Client* client, const Target& target) {
    trigger.node = recorder_.node();
    if (client) {
        trigger.connection = client->name;
        trigger.vhost = client->vhost;
    }
    if (target.message) {
        trigger.exchange = target.message->exchange();
        trigger.routing_key = target.message->routing_key();
    }
    std::optional<Fault> fault = rules_.fire(trigger);
    if (!fault) return fault;
    if (client) {
        ++client->faults;
        client->is_recovering = true;
    }
    if (client && ends_consumers(fault->action)) {
        client->is_faulted = true;
        // The recorder will not see the command, so it knows no consumer yet.
        if (trigger.on == "basic.consume")
            recorder_.note_lost(*client, Delivery{trigger.queues.front(), {}, {}});
    }
    boost::json::object& fields = recorder_.add("fault", client, target.channel, target.message);
    fields["fault"] = fault->id;
    fields["action"] = action_name(fault->action);
    fields["on"] = trigger.on;
    if (trigger.queues.size() == 1) fields["queue"] = broker::json_text(trigger.queues.front());
    return fault;
}

std::optional<Fault> FaultInjector::fire(
    const broker::LaneCommand& command, broker::SessionId id, Target& target) {
    Trigger trigger{trigger_name(command)};
    Client* const client = rules_.wants(trigger.on) ? recorder_.find(kSocketLane, id) : nullptr;
    if (!client) return std::nullopt;
    target.channel = channel_of(command);
    if (std::holds_alternative<broker::OpenVhost>(command)) {
        // The recorder takes the connection's name and virtual host from this command.
        recorder_.on_command(kSocketLane, command, false);
        return fire(std::move(trigger), client, target);
    }
    const ClientChannel* const channel = client->open_channel(target.channel);
    if (!channel) return std::nullopt;
    describe(*client, *channel, command, trigger, target);
    return fire(std::move(trigger), client, target);
}

void FaultInjector::describe(
    const Client& client, const ClientChannel& channel, const broker::LaneCommand& command,
    Trigger& trigger, Target& target) const {
    if (const auto* const publish = broker::publish_in(command)) {
        target.message = publish->message;
        trigger.is_confirmed = publish->publish_seqno != 0;
        const broker::VirtualHost* const vhost = core_.topology().find_vhost(client.vhost);
        const ByteView name = target.message->exchange();
        const auto* const exchange = vhost && !name.empty() ? vhost->find_exchange(name) : nullptr;
        if (!vhost || (!exchange && !name.empty())) return;
        for (const auto* const queue : preview_route(*vhost, exchange, *target.message).queues)
            trigger.queues.push_back(queue->name);
    } else if (const auto* const settle = std::get_if<broker::Settle>(&command)) {
        target.slot = settle->slot;
        const auto found = channel.unacked.find({settle->slot, settle->first});
        if (found == channel.unacked.end()) return;
        target.message = found->second.message;
        trigger.queues.push_back(found->second.queue);
    } else if (const auto* const consume = std::get_if<broker::Consume>(&command)) {
        target.slot = consume->slot;
        trigger.queues.push_back(channel.resolve(consume->method->queue));
    } else if (const auto* const cancel = std::get_if<broker::Cancel>(&command)) {
        const auto found = channel.consumers.find(cancel->slot);
        if (found == channel.consumers.end()) {
            // The read of a table ends with a cancel.
            if (client.traits.stores_state) trigger.on = {};
            return;
        }
        trigger.queues.push_back(found->second.queue);
        // The client has not sent this cancel.
        if (found->second.is_faulted) trigger.on = {};
    } else {
        MethodNames names = names_of(*std::get<broker::Perform>(command).method);
        if (names.queue) trigger.queues.push_back(channel.resolve(*names.queue));
        trigger.exchange = std::move(names.exchange);
        trigger.routing_key = std::move(names.routing_key);
    }
}

std::optional<Fault> FaultInjector::fire(const broker::Deliver& deliver, Target& target) {
    Trigger trigger{"basic.deliver"};
    Client* const client =
        rules_.wants(trigger.on) ? recorder_.find(kSocketLane, deliver.session) : nullptr;
    const ClientChannel* const channel = client ? client->open_channel(deliver.channel) : nullptr;
    if (!channel) return std::nullopt;
    const auto consumer = channel->consumers.find(deliver.slot);
    if (consumer == channel->consumers.end() || consumer->second.drops) return std::nullopt;
    trigger.queues.push_back(consumer->second.queue);
    target = {deliver.channel, deliver.slot, deliver.message};
    return fire(std::move(trigger), client, target);
}

void FaultInjector::fire_now(const Fault& fault) {
    for (auto& [key, client] : recorder_.clients())
        if (client.has_socket() && client.is_open) fire_now(client, fault);
}

void FaultInjector::fire_now(Client& client, const Fault& rule) {
    Victim* const victim = find(client.id);
    if (!victim || victim->blocked_by.contains(rule.id)) return;
    const auto offer = [&](const Target& target, std::vector<Bytes> queues) {
        Trigger trigger{.on = "now", .queues = std::move(queues), .rule = rule.id};
        if (const auto fault = fire(std::move(trigger), &client, target))
            act(*victim, *fault, target);
    };
    const bool closes_channels =
        rule.action == FaultAction::close && !rule.error.closes_connection();
    std::vector<Bytes> queues;
    for (const auto& [id, channel] : client.channels) {
        if (channel.is_closing) continue;
        add_consumed_queues(channel, queues);
        if (closes_channels) offer({id}, std::exchange(queues, {}));
        if (rule.action != FaultAction::cancel) continue;
        for (const auto& [slot, consumer] : channel.consumers)
            if (consumer.is_active) offer({id, slot}, {consumer.queue});
    }
    if (!closes_channels && rule.action != FaultAction::cancel) offer({}, std::move(queues));
}

}  // namespace lvt::testkit
