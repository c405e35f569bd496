#include "broker/core/context/change_pipeline.h"

#include "broker/core/context/removals.h"
#include "broker/core/topology/topology_errors.h"
#include "broker/core/topology/virtual_host.h"

#include <algorithm>
#include <utility>

namespace lvt::broker {
namespace {

template <class M>
const M* without_reply(const LaneCommand& command) {
    const M* const method = method_as<M>(command);
    return method && method->no_wait ? method : nullptr;
}

bool is_auto_delete(const VirtualHost& vhost, ByteView name) {
    const Exchange* const exchange = vhost.find_exchange(name);
    return exchange && exchange->auto_delete;
}

/// Dead letters are a route to other queues.
bool has_dead_letters(const VirtualHost& vhost, ByteView name) {
    const QueueEntry* const queue = vhost.find_queue(name);
    return queue && queue->settings.dead_letter_exchange;
}

/// The destination is left out, because only a match matters.
template <class Bind>
BindingKey key_of_binding(const Bind& method) {
    return {true, {}, method.routing_key, Bytes(method.arguments.bytes())};
}

bool may_acknowledge(const LaneCommand& command) {
    return std::holds_alternative<Settle>(command) || method_as<amqp::TxCommit>(command);
}

/// Returns true if the script has a command that `matches`. `known` keeps that result for the next
/// call, which the caller makes before each command.
bool leads_to(
    const std::list<LaneCommand>& script, bool (*matches)(const LaneCommand&),
    std::optional<bool>& known) {
    if (matches(script.front())) {
        known.reset();
        return true;
    }
    if (!known) known = std::ranges::any_of(script, matches);
    return *known;
}

}  // namespace

ChangePipeline::Method ChangePipeline::describe_publish(const Message& message) {
    const ByteView exchange = message.exchange();
    if (exchange.empty()) return {.names = {Name{Kind::queue, message.routing_key()}}};
    return {.names = {Name{Kind::exchange, exchange}}};
}

ChangePipeline::Method ChangePipeline::describe_binding(
    std::vector<Name> names, BindingKey key, const VirtualHost& vhost, Rules rules) {
    const bool keeps_exchange = std::ranges::any_of(names, [&](const Name& name) {
        return name.first == Kind::exchange && is_auto_delete(vhost, name.second);
    });
    const Exchange* const source = vhost.find_exchange(names.back().second);
    return {
        keeps_exchange ? kBinds | kKeepsExchange : kBinds,
        keeps_exchange || rules.is_near_limit ? kRemoves : kUnbinds,
        std::move(names),
        std::nullopt,
        std::move(key),
        source ? source->type() : ExchangeType::fanout};
}

/// Returns nothing for a command that may depend on any change, such as a commit.
std::optional<ChangePipeline::Method> ChangePipeline::describe(
    const LaneCommand& command, const VirtualHost& vhost, Rules rules) {
    const auto queue = [](ByteView name) { return Name{Kind::queue, without_line_ends(name)}; };
    const auto exchange = [](ByteView name) {
        return Name{Kind::exchange, without_line_ends(name)};
    };
    if (const auto* const publish = std::get_if<Publish>(&command); publish && rules.may_hurry)
        return describe_publish(*publish->message);
    const Effects changes_count = rules.is_near_limit ? kDeclares | kRemoves : kNoEffect;
    // A script may remove the routes to a queue so that the queue stays empty.
    if (const auto* const m = without_reply<amqp::QueuePurge>(command))
        return Method{kNoEffect, kRemovesRoute, {queue(m->queue)}};
    if (const auto* const m = without_reply<amqp::QueueDelete>(command)) {
        // The client can still learn that the deletion has failed.
        if ((m->if_empty || m->if_unused) && !rules.may_hurry) return std::nullopt;
        const Name name = queue(m->queue);
        const Effects effect = has_dead_letters(vhost, name.second) ? kRemovesRoute : kDeletesQueue;
        // Another node may propose the deletion, which could then overtake a new binding.
        return Method{effect, kBinds, {name}, name};
    }
    // A script may use an exclusive queue as a lock.
    if (const auto* const m = without_reply<amqp::QueueDeclare>(command); m && !m->exclusive)
        return Method{kDeclares, changes_count, {queue(m->queue)}, queue(m->queue)};
    if (const auto* const m = without_reply<amqp::ExchangeDeclare>(command)) {
        const Name name = exchange(m->exchange);
        const Effects deletes_old = is_auto_delete(vhost, name.second) ? kRemoves : kNoEffect;
        return Method{kDeclares, changes_count | deletes_old, {name}, name};
    }
    if (const auto* const m = without_reply<amqp::QueueBind>(command))
        return describe_binding(
            {queue(m->queue), exchange(m->exchange)}, key_of_binding(*m), vhost, rules);
    if (const auto* const m = without_reply<amqp::ExchangeBind>(command))
        return describe_binding(
            {exchange(m->destination), exchange(m->source)}, key_of_binding(*m), vhost, rules);
    if (const auto* const m = without_reply<amqp::ExchangeUnbind>(command)) {
        return Method{
            kRemovesRoute | kUnbinds, kBinds, {exchange(m->destination), exchange(m->source)}};
    }
    if (const auto* const m = without_reply<amqp::ExchangeDelete>(command); m && !m->if_unused)
        return Method{
            kRemovesRoute, kKeepsExchange, {exchange(m->exchange)}, exchange(m->exchange)};
    return std::nullopt;
}

/// A late removal would take the messages of the next program. A late end of the connection would
/// do that too, or lock it out. But an ack must not overtake the publish of its job's result.
bool ChangePipeline::must_hurry(const std::list<LaneCommand>& script) {
    const bool has_ack = leads_to(script, may_acknowledge, has_ack_);
    return leads_to(script, may_remove_messages, has_removal_) || (holds_queues_ && !has_ack);
}

bool ChangePipeline::needs_pending_binding(const LaneCommand& command) const {
    const auto* const publish = std::get_if<Publish>(&command);
    if (!publish) return false;
    const auto routes = pending_routes_.find(publish->message->exchange());
    if (routes == pending_routes_.end()) return false;
    const Exchange& exchange = routes->second;
    const ExchangeType type = exchange.type();
    // With any other type, each binding can change the route of each message.
    if (type != ExchangeType::direct && type != ExchangeType::topic &&
        type != ExchangeType::headers)
        return true;
    std::vector<Destination> matches;
    exchange.match(*publish->message, {}, 0, matches);
    return !matches.empty();
}

bool ChangePipeline::admit(
    const std::list<LaneCommand>& script, const VirtualHost& vhost, Rules rules) {
    admitted_ = describe(script.front(), vhost, rules);
    is_hurried_ = rules.may_hurry && must_hurry(script);
    // The empty name stands for a new queue, or for the one that was declared last.
    const bool has_empty_name =
        admitted_ && std::ranges::any_of(admitted_->names, &Bytes::empty, &Name::second);
    const auto is_pending = [this](const Name& name) { return pending_names_.contains(name); };
    const bool names_pending = admitted_ && std::ranges::any_of(admitted_->names, is_pending);
    if (rules.may_hurry) {
        if (!admitted_) admitted_ = Method{.effect = kAnyEffect};
        if (is_hurried_ || rules.declaration == Declaration::repeats) return true;
        if (rules.declaration == Declaration::needs_deletions) return pending_effects_ == kNoEffect;
        if (needs_pending_binding(script.front())) return false;
        return !names_pending && !(has_empty_name && (pending_effects_ & kDeclares) != 0);
    }
    if (has_empty_name) admitted_.reset();
    if (!admitted_) return pending_effects_ == kNoEffect;
    return !names_pending && (admitted_->depends_on & pending_effects_) == 0;
}

bool ChangePipeline::add_admitted() {
    std::optional<Method> method = std::exchange(admitted_, std::nullopt);
    if (!method || method->effect == kNoEffect) return false;
    pending_effects_ |= method->effect;
    if (method->changed) pending_names_.insert(std::move(*method->changed));
    if (method->binding) {
        const Bytes& source = method->names.back().second;
        Exchange& routes =
            pending_routes_.try_emplace(source, source, method->source_type).first->second;
        routes.bind(std::move(*method->binding), {});
    }
    return true;
}

}  // namespace lvt::broker
