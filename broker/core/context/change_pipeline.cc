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

}  // namespace

ChangePipeline::Method ChangePipeline::describe_binding(
    std::vector<Name> names, const VirtualHost& vhost, Rules rules) {
    const bool keeps_exchange = std::ranges::any_of(names, [&](const Name& name) {
        return name.first == Kind::exchange && is_auto_delete(vhost, name.second);
    });
    return {
        keeps_exchange ? kBinds | kKeepsExchange : kBinds,
        keeps_exchange || rules.is_near_limit ? kRemoves : kUnbinds,
        std::move(names)};
}

/// Returns nothing for a command that may depend on any change, such as a publish or a commit.
std::optional<ChangePipeline::Method> ChangePipeline::describe(
    const LaneCommand& command, const VirtualHost& vhost, Rules rules) {
    const auto queue = [](ByteView name) { return Name{Kind::queue, without_line_ends(name)}; };
    const auto exchange = [](ByteView name) {
        return Name{Kind::exchange, without_line_ends(name)};
    };
    const Effects changes_count = rules.is_near_limit ? kDeclares | kRemoves : kNoEffect;
    // A script may remove the routes to a queue so that the queue stays empty.
    if (const auto* const m = without_reply<amqp::QueuePurge>(command))
        return Method{kNoEffect, kRemovesRoute, {queue(m->queue)}};
    if (const auto* const m = without_reply<amqp::QueueDelete>(command)) {
        // The client can still learn that the deletion has failed.
        if (m->if_empty || m->if_unused) return std::nullopt;
        const Name name = queue(m->queue);
        const Effects effect = has_dead_letters(vhost, name.second) ? kRemovesRoute : kDeletesQueue;
        // Another node may propose the deletion, which could then overtake a new binding.
        return Method{effect, kBinds, {name}, true};
    }
    // A script may use an exclusive queue as a lock.
    if (const auto* const m = without_reply<amqp::QueueDeclare>(command); m && !m->exclusive)
        return Method{kDeclares, changes_count, {queue(m->queue)}, true};
    if (const auto* const m = without_reply<amqp::ExchangeDeclare>(command)) {
        const Name name = exchange(m->exchange);
        const Effects deletes_old = is_auto_delete(vhost, name.second) ? kRemoves : kNoEffect;
        return Method{kDeclares, changes_count | deletes_old, {name}, true};
    }
    if (const auto* const m = without_reply<amqp::QueueBind>(command))
        return describe_binding({queue(m->queue), exchange(m->exchange)}, vhost, rules);
    if (const auto* const m = without_reply<amqp::ExchangeBind>(command))
        return describe_binding({exchange(m->destination), exchange(m->source)}, vhost, rules);
    if (const auto* const m = without_reply<amqp::ExchangeUnbind>(command)) {
        return Method{
            kRemovesRoute | kUnbinds, kBinds, {exchange(m->destination), exchange(m->source)}};
    }
    if (const auto* const m = without_reply<amqp::ExchangeDelete>(command); m && !m->if_unused)
        return Method{kRemovesRoute, kKeepsExchange, {exchange(m->exchange)}, true};
    return std::nullopt;
}

bool ChangePipeline::leads_to_removal(const std::list<LaneCommand>& script) {
    if (may_remove_messages(script.front())) {
        has_removal_.reset();
        return true;
    }
    if (!has_removal_) has_removal_ = std::ranges::any_of(script, may_remove_messages);
    return *has_removal_;
}

bool ChangePipeline::admit(
    const std::list<LaneCommand>& script, const VirtualHost& vhost, Rules rules) {
    // Once the client has gone, a late removal would take the messages of the next program.
    if (rules.may_hurry && leads_to_removal(script)) {
        admitted_ = Method{kHurried, kNoEffect, {}};
        return true;
    }
    admitted_ = describe(script.front(), vhost, rules);
    // The empty name stands for a new queue, or for the one that was declared last.
    if (admitted_ && std::ranges::any_of(admitted_->names, &Bytes::empty, &Name::second))
        admitted_.reset();
    if (!admitted_) return pending_effects_ == kNoEffect;
    const auto is_pending = [this](const Name& name) { return pending_names_.contains(name); };
    return ((admitted_->depends_on | kHurried) & pending_effects_) == 0 &&
           std::ranges::none_of(admitted_->names, is_pending);
}

bool ChangePipeline::add_admitted() {
    std::optional<Method> method = std::exchange(admitted_, std::nullopt);
    if (!method || method->effect == kNoEffect) return false;
    pending_effects_ |= method->effect;
    if (method->changes_name) pending_names_.insert(std::move(method->names.front()));
    return true;
}

}  // namespace lvt::broker
