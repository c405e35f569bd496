#include "broker/core/context/change_pipeline.h"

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

}  // namespace

/// Returns nothing for a command that may depend on any change, such as a publish.
std::optional<ChangePipeline::Method> ChangePipeline::describe(
    const LaneCommand& command, const VirtualHost& vhost, Rules rules) {
    const auto queue = [](ByteView name) { return Name{Kind::queue, without_line_ends(name)}; };
    const auto exchange = [](ByteView name) {
        return Name{Kind::exchange, without_line_ends(name)};
    };
    // A removal can take an auto-delete exchange with it.
    constexpr Effects kRemoves = kDeletesQueue | kRemovesRoute;
    const Effects changes_count = rules.is_near_limit ? kDeclares | kRemoves : kNoEffect;
    // A script may remove the routes to a queue so that the queue stays empty. Once its client has
    // gone, a late purge would take the messages of the next program, which is worse.
    if (const auto* const m = without_reply<amqp::QueuePurge>(command))
        return Method{kNoEffect, rules.awaits_close ? kRemovesRoute : kNoEffect, {queue(m->queue)}};
    if (const auto* const m = without_reply<amqp::QueueDelete>(command)) {
        const Name name = queue(m->queue);
        // Dead letters are a route to other queues.
        const QueueEntry* const entry = vhost.find_queue(name.second);
        const Effects effect =
            entry && entry->settings.dead_letter_exchange ? kRemovesRoute : kDeletesQueue;
        // Another node may propose the deletion, which could then overtake a new binding.
        if (!m->if_empty && !m->if_unused) return Method{effect, kBinds, {name}, true};
        // The client can still learn that the deletion has failed.
        if (rules.awaits_close) return std::nullopt;
        return Method{effect, kBinds | kRemovesRoute, {name}, true};
    }
    // A script may use an exclusive queue as a lock.
    if (const auto* const m = without_reply<amqp::QueueDeclare>(command); m && !m->exclusive)
        return Method{kDeclares, changes_count, {queue(m->queue)}, true};
    if (const auto* const m = without_reply<amqp::ExchangeDeclare>(command)) {
        const Name name = exchange(m->exchange);
        const Exchange* const old = vhost.find_exchange(name.second);
        const Effects deletes_old = old && old->auto_delete ? kRemoves : kNoEffect;
        return Method{kDeclares, changes_count | deletes_old, {name}, true};
    }
    if (const auto* const m = without_reply<amqp::QueueBind>(command))
        return Method{kBinds, kRemoves, {queue(m->queue), exchange(m->exchange)}};
    if (const auto* const m = without_reply<amqp::ExchangeBind>(command))
        return Method{kBinds, kRemoves, {exchange(m->destination), exchange(m->source)}};
    if (const auto* const m = without_reply<amqp::ExchangeUnbind>(command))
        return Method{kRemovesRoute, kBinds, {exchange(m->destination), exchange(m->source)}};
    if (const auto* const m = without_reply<amqp::ExchangeDelete>(command); m && !m->if_unused)
        return Method{kRemovesRoute, kBinds, {exchange(m->exchange)}, true};
    return std::nullopt;
}

bool ChangePipeline::admit(const LaneCommand& command, const VirtualHost& vhost, Rules rules) {
    admitted_ = describe(command, vhost, rules);
    // The empty name stands for a new queue, or for the one that was declared last.
    if (admitted_ && std::ranges::any_of(admitted_->names, &Bytes::empty, &Name::second))
        admitted_.reset();
    if (!admitted_) return pending_effects_ == kNoEffect;
    const auto is_pending = [this](const Name& name) { return pending_names_.contains(name); };
    return (admitted_->depends_on & pending_effects_) == 0 &&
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
