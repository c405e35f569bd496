#include "broker/testkit/faults/fault_injector.h"

#include "broker/core/api/tables.h"
#include "broker/core/topology/topology.h"
#include "broker/core/topology/virtual_host.h"
#include "broker/management/json/json_values.h"
#include "broker/management/views/route_preview.h"

#include <algorithm>

namespace lvt::testkit {

using broker::ChannelId;
using broker::LaneCommand;
using broker::LaneEffect;

bool FaultInjector::Victim::holds_back(const LaneCommand& command) const {
    return !held_commands.empty() || !silenced_by.empty() ||
           (!blocked_by.empty() && broker::publish_in(command) != nullptr);
}

FaultInjector::Victim* FaultInjector::find(broker::SessionId id) {
    const auto found = victims_.find(id.slot);
    return found != victims_.end() && found->second.id == id ? &found->second : nullptr;
}

void FaultInjector::later(
    broker::SessionId id, std::function<void(broker::ConnectionDriver&, Time)> action) {
    thread_.call([this, id, action = std::move(action)](broker::Core&, Time now) {
        broker::ConnectionDriver* const driver = lane_.find(id);
        if (!driver) return;
        action(*driver, now);
        driver->touch();
    });
}

void FaultInjector::on_accepted(broker::SessionId session) {
    Victim& victim = victims_[session.slot] = {};
    victim.id = session;
    const std::optional<Fault> fault = fire({"connect"}, nullptr, {});
    if (!fault) return;
    // The connection must not answer the client before it is cut.
    lane_.find(session)->set_silent(true, {});
    act(victim, *fault, {});
    thread_.call([](broker::Core&, Time) {});
}

// Commands.

void FaultInjector::apply(broker::LaneIndex lane, broker::CommandBatch& batch, Time now) {
    for (LaneCommand& command : batch) {
        const auto id = std::visit([](const auto& one) { return one.session; }, command);
        if (Victim* const victim = lane == kSocketLane ? find(id) : nullptr)
            take(*victim, command, now);
        else
            pass(lane, command, now);
    }
    batch.clear();
}

/// The core gets one command at a time, so that its events and the recorder's keep their order.
void FaultInjector::pass(broker::LaneIndex lane, LaneCommand& command, Time now) {
    recorder_.on_command(lane, command, lane != kSocketLane || is_closed_by_client(command));
    single_.push_back(std::move(command));
    core_.apply(lane, single_, now);
}

bool FaultInjector::is_closed_by_client(const LaneCommand& command) {
    const auto* const close = std::get_if<broker::CloseSession>(&command);
    broker::ConnectionDriver* const driver = close ? lane_.find(close->session) : nullptr;
    return driver && driver->session().is_closing_by_client();
}

void FaultInjector::take(Victim& victim, LaneCommand& command, Time now) {
    const ChannelId channel = channel_of(command);
    if (std::holds_alternative<broker::DeliveriesTaken>(command))
        return pass(kSocketLane, command, now);
    if (std::holds_alternative<broker::CloseSession>(command) &&
        (victim.is_doomed || !victim.holds_back(command) || !is_closed_by_client(command))) {
        victim.held_commands.clear();
        update_throttle(victim);
        free_effects(victim, [](ChannelId, std::uint64_t) { return true; });
        return pass(kSocketLane, command, now);
    }
    if (victim.is_doomed) return;
    if (!victim.holds_back(command)) {
        if (std::holds_alternative<broker::CloseChannel>(command)) {
            victim.doomed_channels.erase(channel);
            free_effects(victim, [channel](ChannelId id, std::uint64_t) { return id == channel; });
        }
        if (std::holds_alternative<broker::OpenChannel>(command))
            std::erase_if(victim.confirms, [&](auto& one) { return one.first.first == channel; });
        if (victim.doomed_channels.contains(channel)) return;
        const auto* const publish = broker::publish_in(command);
        if (publish && victim.drops_publishes) {
            if (const std::uint64_t number = publish->publish_seqno)
                injected_.push_back(broker::Confirm{victim.id, channel, false, number, number});
            return;
        }
        auto* const settle = std::get_if<broker::Settle>(&command);
        if (settle && settle->count > 1 &&
            (rules_.wants("basic.ack") || rules_.wants("basic.reject"))) {
            // Rules count messages, because the lane merges acks as the socket happens to be read.
            for (std::uint64_t left = std::exchange(settle->count, 1); left > 0; --left) {
                LaneCommand one = *settle;
                take(victim, one, now);
                ++settle->first;
            }
            return;
        }
        Target target;
        const std::optional<Fault> fault = fire(command, victim.id, target);
        if (fault && !affect(victim, *fault, target, command)) return;
        if (!victim.holds_back(command)) return pass(kSocketLane, command, now);
    }
    victim.held_commands.push_back(std::move(command));
    update_throttle(victim);
}

bool FaultInjector::affect(
    Victim& victim, const Fault& fault, const Target& target, const LaneCommand& command) {
    const auto* const publish = broker::publish_in(command);
    const FaultAction action = fault.action;
    if (action == FaultAction::nack && !fault.stores) {
        const std::uint64_t number = publish->publish_seqno;
        recorder_.on_command(kSocketLane, command, false);
        injected_.push_back(broker::Confirm{victim.id, target.channel, true, number, number});
        return false;
    }
    if (action == FaultAction::nack || action == FaultAction::lose_confirm ||
        (publish && action == FaultAction::hold)) {
        victim.confirms[{target.channel, publish->publish_seqno}] = fault;
        // What the client has sent after this publish is lost, however the socket was read.
        victim.is_doomed = action == FaultAction::lose_confirm;
        return true;
    }
    act(victim, fault, target);
    return !victim.is_doomed && !victim.doomed_channels.contains(target.channel);
}

void FaultInjector::replay(Victim& victim, Time now) {
    for (LaneCommand& command : std::exchange(victim.held_commands, {})) take(victim, command, now);
    update_throttle(victim);
}

// Actions.

void FaultInjector::cut(Victim& victim) {
    victim.is_doomed = true;
    later(victim.id, [this](broker::ConnectionDriver& driver, Time now) {
        driver.cut(now);
        // The lane does not repeat a close that is held back.
        if (Victim* const cut_off = find(driver.id())) replay(*cut_off, now);
    });
}

void FaultInjector::act(Victim& victim, const Fault& fault, const Target& target) {
    ChannelId channel = target.channel;
    if (fault.action == FaultAction::close) {
        if (fault.error.closes_connection()) channel = ChannelId(0);
        if (channel.value() == 0)
            victim.is_doomed = true;
        else
            victim.doomed_channels.insert(channel);
        later(victim.id, [channel, error = fault.error](broker::ConnectionDriver& driver, Time) {
            driver.session().close_with(channel, error);
        });
    } else if (fault.action == FaultAction::silence) {
        victim.silenced_by.insert(fault.id);
        if (auto* const driver = lane_.find(victim.id)) driver->set_silent(true, {});
    } else if (fault.action == FaultAction::hold) {
        victim.held_by.emplace(channel, fault.id);
    } else if (fault.action == FaultAction::block) {
        if (victim.blocked_by.empty())
            injected_.push_back(broker::Blocked{victim.id, "low on memory"});
        victim.blocked_by.insert(fault.id);
    } else if (fault.action == FaultAction::cancel) {
        later(victim.id, [this, target](broker::ConnectionDriver& driver, Time) {
            Client* const client = recorder_.find(kSocketLane, driver.id());
            ClientChannel* const open = client ? client->open_channel(target.channel) : nullptr;
            if (!open || !open->consumers.contains(target.slot)) return;
            Subscription& consumer = open->consumers[target.slot];
            consumer.is_faulted = true;
            driver.session().cancel_consumer(target.channel, consumer.tag);
        });
    } else {
        cut(victim);
    }
}

void FaultInjector::update_throttle(Victim& victim) {
    const bool on = victim.is_throttled_by_core ||
                    (!victim.blocked_by.empty() && !victim.held_commands.empty());
    if (std::exchange(victim.is_throttled, on) != on)
        injected_.push_back(broker::Throttle{victim.id, on});
}

void FaultInjector::free_effects(
    Victim& victim, const std::function<bool(ChannelId, std::uint64_t)>& is_freed) {
    std::erase_if(victim.held_by, [&](const auto& one) { return is_freed(one.first, one.second); });
    for (auto& [rule, effect] : std::exchange(victim.held_effects, {})) {
        if (is_freed(channel_of(effect), rule))
            freed_.push_back(std::move(effect));
        else
            victim.held_effects.emplace_back(rule, std::move(effect));
    }
}

void FaultInjector::release(std::uint64_t rule, Time now) {
    for (auto& [slot, victim] : victims_) {
        free_effects(victim, [rule](ChannelId, std::uint64_t id) { return id == rule; });
        std::erase_if(victim.confirms, [rule](const auto& one) {
            return one.second.id == rule && one.second.action == FaultAction::hold;
        });
        const bool was_blocked = victim.blocked_by.erase(rule) > 0;
        const bool was_silent = victim.silenced_by.erase(rule) > 0;
        if (was_blocked && victim.blocked_by.empty())
            injected_.push_back(broker::Blocked{victim.id, {}});
        if (was_blocked || was_silent) replay(victim, now);
        broker::ConnectionDriver* const driver = lane_.find(victim.id);
        if (driver && was_silent && victim.silenced_by.empty()) driver->set_silent(false, now);
    }
}

void FaultInjector::drop_held(Time now) {
    for (auto& [slot, victim] : victims_) {
        victim.drops_publishes = !victim.blocked_by.empty() || !victim.silenced_by.empty();
        broker::ConnectionDriver* const driver = lane_.find(victim.id);
        if (!driver) continue;
        for (auto& [rule, effect] : std::exchange(victim.held_effects, {})) {
            const auto* const held = std::get_if<broker::Deliver>(&effect);
            if (!held || !driver->session().skip_delivery(*held)) {
                victim.held_effects.emplace_back(rule, std::move(effect));
            } else if (!held->no_ack) {
                LaneCommand ack = broker::Settle(
                    victim.id, held->channel, held->slot, broker::Outcome::ack, held->index);
                pass(kSocketLane, ack, now);
            }
        }
        driver->touch();
    }
}

void FaultInjector::accept_publishes() {
    for (auto& [slot, victim] : victims_) victim.drops_publishes = false;
}

void FaultInjector::list_held(std::vector<Bytes>& out) {
    for (const auto& [slot, victim] : victims_) {
        const Client* const client = recorder_.find(kSocketLane, victim.id);
        if (!client) continue;
        const auto add = [&](std::uint64_t rule, const char* what) {
            out.push_back(
                fmt::format("fault rule {} {} connection '{}'", rule, what, client->name));
        };
        if (!victim.held_effects.empty())
            add(victim.held_effects.front().first, "holds back a delivery or an answer for");
        if (!victim.silenced_by.empty()) add(*victim.silenced_by.begin(), "silences");
        if (!victim.blocked_by.empty() && !victim.held_commands.empty())
            add(*victim.blocked_by.begin(), "blocks a publish of");
    }
}

// Effects.

void FaultInjector::on_output(broker::TurnOutput& output) {
    broker::EffectBatch& out = output.effects[kSocketLane];
    broker::EffectBatch incoming = std::exchange(freed_, {});
    for (LaneEffect& effect : out) incoming.push_back(std::move(effect));
    out.clear();
    for (LaneEffect& effect : incoming) {
        const std::size_t seen = out.size();
        const broker::SessionId id = session_of(effect);
        const bool opens = std::holds_alternative<broker::VhostOpened>(effect);
        if (Victim* const victim = find(id))
            filter(*victim, effect, out);
        else
            out.push_back(std::move(effect));
        for (std::size_t at = seen; at < out.size(); ++at)
            recorder_.on_effect(kSocketLane, out[at]);
        Client* const opened = opens ? recorder_.find(kSocketLane, id) : nullptr;
        if (opened && opened->is_open) fire_now(*opened, {});
    }
    for (LaneEffect& effect : std::exchange(injected_, {})) {
        recorder_.on_effect(kSocketLane, effect);
        out.push_back(std::move(effect));
    }
    // The last lane has the sessions that other nodes forward.
    for (std::size_t lane = kSocketLane + 1; lane + 1 < output.effects.size(); ++lane) {
        for (const LaneEffect& effect : output.effects[lane])
            recorder_.on_effect(static_cast<broker::LaneIndex>(lane), effect);
    }
    recorder_.flush();
}

void FaultInjector::filter(Victim& victim, LaneEffect& effect, broker::EffectBatch& out) {
    if (const auto* const throttle = std::get_if<broker::Throttle>(&effect)) {
        victim.is_throttled_by_core = throttle->on;
        return update_throttle(victim);
    }
    if (victim.is_deaf && !std::holds_alternative<broker::SessionClosed>(effect)) return;
    // The broker cannot wait for the close-ok of a connection whose input is held back.
    if (std::holds_alternative<broker::SessionFailed>(effect) &&
        (!victim.silenced_by.empty() || !victim.held_commands.empty()))
        cut(victim);
    // A publish that fails has no confirm to lose, and the connection must still end.
    if (victim.is_doomed && std::holds_alternative<broker::ChannelFailed>(effect)) cut(victim);
    const ChannelId channel = channel_of(effect);
    const auto* const deliver = std::get_if<broker::Deliver>(&effect);
    Target target;
    const bool may_fire = deliver && !victim.held_by.contains(channel);
    if (const auto fault = may_fire ? fire(*deliver, target) : std::nullopt) {
        act(victim, *fault, target);
        // The lane must still see the deliveries of a closed channel, to return their credit.
        if (victim.doomed_channels.contains(channel)) victim.held_by.emplace(channel, fault->id);
        victim.is_deaf = fault->action == FaultAction::cut ||
                         (fault->action == FaultAction::close && victim.is_doomed);
        if (victim.is_deaf) return;
    }
    const auto held = victim.held_by.find(channel);
    if (held != victim.held_by.end() &&
        (channel.value() != 0 || std::holds_alternative<broker::VhostOpened>(effect)))
        victim.held_effects.emplace_back(held->second, std::move(effect));
    else if (const auto* const confirm = std::get_if<broker::Confirm>(&effect))
        filter_confirm(victim, *confirm, out);
    else
        out.push_back(std::move(effect));
}

void FaultInjector::filter_confirm(Victim& victim, broker::Confirm rest, broker::EffectBatch& out) {
    const auto part = [&](bool nack, std::uint64_t first, std::uint64_t last) {
        return broker::Confirm{rest.session, rest.channel, nack, first, last};
    };
    auto& confirms = victim.confirms;
    for (auto at = confirms.lower_bound({rest.channel, rest.first});
         at != confirms.end() && at->first <= std::pair(rest.channel, rest.last);
         at = confirms.erase(at)) {
        const std::uint64_t number = at->first.second;
        const Fault& fault = at->second;
        if (rest.first < number) out.push_back(part(rest.nack, rest.first, number - 1));
        rest.first = number + 1;
        if (fault.action == FaultAction::lose_confirm) {
            victim.is_deaf = true;
            return cut(victim);
        }
        if (fault.action == FaultAction::nack)
            out.push_back(part(true, number, number));
        else
            victim.held_effects.emplace_back(fault.id, part(rest.nack, number, number));
    }
    if (rest.first <= rest.last) out.push_back(rest);
}

// ---- Which rule fires, and for which client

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
            if (client.traits.uses_tables) trigger.on = {};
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
