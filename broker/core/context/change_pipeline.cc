#include "broker/core/context/change_pipeline.h"

#include "broker/core/context/removals.h"
#include "broker/core/message/message_copy.h"
#include "broker/core/topology/topology_errors.h"
#include "broker/core/topology/virtual_host.h"

#include <algorithm>
#include <utility>

namespace lvt::broker {
namespace {

/// Returns the method if nobody reads a reply to it.
template <class M>
const M* unanswered(const LaneCommand& command, const ChangePipeline::Rules& rules) {
    const M* const method = method_as<M>(command);
    return method && (method->no_wait || rules.is_client_gone) ? method : nullptr;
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
    std::vector<Name> names, const VirtualHost& vhost, const Rules& rules) {
    const bool keeps_exchange = std::ranges::any_of(names, [&](const Name& name) {
        return name.first == Kind::exchange && is_auto_delete(vhost, name.second);
    });
    return {
        keeps_exchange ? kBinds | kKeepsExchange : kBinds,
        keeps_exchange || rules.is_near_limit ? kRemoves : kUnbinds,
        std::move(names)};
}

/// Returns nothing for a command that may depend on any change, such as a commit.
std::optional<ChangePipeline::Method> ChangePipeline::describe(
    const LaneCommand& command, const VirtualHost& vhost, const Rules& rules) {
    const auto queue = [](ByteView name) { return Name{Kind::queue, without_line_ends(name)}; };
    const auto exchange = [](ByteView name) {
        return Name{Kind::exchange, without_line_ends(name)};
    };
    const Effects changes_count = rules.is_near_limit ? kDeclares | kRemoves : kNoEffect;
    // A script may remove the routes to a queue so that the queue stays empty.
    if (const auto* const m = unanswered<amqp::QueuePurge>(command, rules))
        return Method{kNoEffect, kRemovesRoute, {queue(m->queue)}};
    if (const auto* const m = unanswered<amqp::QueueDelete>(command, rules)) {
        // The client can still learn that the deletion has failed.
        if ((m->if_empty || m->if_unused) && !rules.is_client_gone) return std::nullopt;
        const Name name = queue(m->queue);
        const Effects effect = has_dead_letters(vhost, name.second) ? kRemovesRoute : kDeletesQueue;
        // Another node may propose the deletion, which could then overtake a new binding.
        return Method{effect, kBinds, {name}, name};
    }
    // A script may use an exclusive queue as a lock.
    if (const auto* const m = unanswered<amqp::QueueDeclare>(command, rules); m && !m->exclusive) {
        if (m->passive) return Method{kNoEffect, changes_count, {queue(m->queue)}};
        return Method{kDeclares, changes_count, {queue(m->queue)}, queue(m->queue)};
    }
    if (const auto* const m = unanswered<amqp::ExchangeDeclare>(command, rules)) {
        const Name name = exchange(m->exchange);
        const Effects deletes_old = is_auto_delete(vhost, name.second) ? kRemoves : kNoEffect;
        if (m->passive) return Method{kNoEffect, changes_count | deletes_old, {name}};
        return Method{kDeclares, changes_count | deletes_old, {name}, name};
    }
    if (const auto* const m = unanswered<amqp::QueueBind>(command, rules))
        return describe_binding({queue(m->queue), exchange(m->exchange)}, vhost, rules);
    if (const auto* const m = unanswered<amqp::ExchangeBind>(command, rules))
        return describe_binding({exchange(m->destination), exchange(m->source)}, vhost, rules);
    if (const auto* const m = unanswered<amqp::ExchangeUnbind>(command, rules)) {
        return Method{
            kRemovesRoute | kUnbinds, kBinds, {exchange(m->destination), exchange(m->source)}};
    }
    if (const auto* const m = unanswered<amqp::ExchangeDelete>(command, rules); m && !m->if_unused)
        return Method{
            kRemovesRoute, kKeepsExchange, {exchange(m->exchange)}, exchange(m->exchange)};
    return std::nullopt;
}

bool ChangePipeline::exists(const VirtualHost& vhost, const Name& name) {
    if (name.first == Kind::queue) return vhost.find_queue(name.second) != nullptr;
    return vhost.find_exchange(name.second) != nullptr;
}

bool ChangePipeline::is_yet_to_create(const VirtualHost& vhost, const Name& name) const {
    const auto pending = pending_.names.find(name);
    return pending != pending_.names.end() && pending->second && !exists(vhost, name);
}

/// Returns true if the admitted command declares an object that neither exists nor is pending.
bool ChangePipeline::admitted_creates(const VirtualHost& vhost) const {
    if (!admitted_ || admitted_->effect != kDeclares) return false;
    const Name& name = admitted_->names.front();
    return name.second.empty() || (!exists(vhost, name) && !is_yet_to_create(vhost, name));
}

/// A script that runs at once publishes by the routes from before it, so only a message that
/// reaches no queue counts. Once a part of the script has run in order, each queue counts.
bool ChangePipeline::would_be_lost(const Message& message, const VirtualHost& vhost) const {
    if (message.exchange().empty()) {
        std::vector<Bytes> names = published_copy_keys(message);
        names.emplace_back(message.routing_key());
        const auto is_new = [&](const Bytes& name) {
            return is_yet_to_create(vhost, {Kind::queue, name});
        };
        const auto is_there = [&](const Bytes& name) { return exists(vhost, {Kind::queue, name}); };
        return std::ranges::any_of(names, is_new) &&
               (has_begun_in_order_ || std::ranges::none_of(names, is_there));
    }
    if (!vhost.find_exchange(message.exchange()))
        return is_yet_to_create(vhost, {Kind::exchange, Bytes(message.exchange())});
    if (pending_.bindings.empty()) return false;
    const std::vector<Bytes> keys = published_copy_keys(message);
    const std::set<ByteView> before = PendingBindings::receivers_before(message, keys, vhost);
    if (!has_begun_in_order_ && !before.empty()) return false;
    return !std::ranges::includes(before, pending_.bindings.receivers_after(message, keys, vhost));
}

/// Returns true if the command would fail or have no effect before the pending changes are applied.
bool ChangePipeline::needs_pending_change(
    const LaneCommand& command, const VirtualHost& vhost) const {
    if (const auto* const publish = publish_in(command))
        return would_be_lost(*publish->message, vhost);
    if (!admitted_ || may_remove_messages(command)) return false;
    if (admitted_->effect == kDeclares) {
        const auto pending = pending_.names.find(admitted_->names.front());
        return pending != pending_.names.end() && !pending->second && exists(vhost, pending->first);
    }
    return std::ranges::any_of(admitted_->names, [&](const Name& name) {
        // The empty name stands for the queue that was declared last.
        return name.second.empty() ? pending_.created.contains(Kind::queue)
                                   : is_yet_to_create(vhost, name);
    });
}

ChangePipeline::Verdict ChangePipeline::admit_in_order() {
    // The empty name stands for a new queue, or for the one that was declared last.
    if (!admitted_ || std::ranges::any_of(admitted_->names, &Bytes::empty, &Name::second)) {
        admitted_.reset();
        return pending_.effects == kNoEffect ? Verdict::runs : Verdict::waits;
    }
    const auto is_pending = [this](const Name& name) { return pending_.names.contains(name); };
    const bool depends = std::ranges::any_of(admitted_->names, is_pending) ||
                         (admitted_->depends_on & pending_.effects) != 0;
    return depends ? Verdict::waits : Verdict::runs;
}

ChangePipeline::Verdict ChangePipeline::admit(
    const std::list<DeferredCommand>& script, const VirtualHost& vhost, const Rules& rules) {
    admitted_ = describe(script.front(), vhost, rules);
    is_hurried_ = false;
    if (!rules.is_client_gone) {
        has_begun_in_order_ = true;
        has_removed_in_order_ |=
            admitted_ ? (admitted_->effect & kRemoves) != 0 : may_remove_messages(script.front());
    }
    if (!rules.is_client_gone || pace_ == Pace::in_order) return admit_in_order();
    const bool needs_change = !has_overtaken_ && needs_pending_change(script.front(), vhost);
    const bool creates = admitted_creates(vhost);
    const bool may_exceed_limit = creates && rules.is_near_limit && pending_.effects != kNoEffect;
    // As a dead letter or after a delay, any message may need the route that is being replaced.
    const bool may_lack_route = has_removed_in_order_ && publish_in(script.front()) != nullptr;
    if (pace_ == Pace::undecided && (needs_change || may_exceed_limit || may_lack_route)) {
        // A late removal would take the messages of the next program. A late end of the connection
        // would do that too, or lock it out.
        const bool must_hurry = holds_queues_ || std::ranges::any_of(script, may_remove_messages);
        pace_ = must_hurry ? Pace::at_once : Pace::in_order;
        if (!must_hurry) return pending_.effects == kNoEffect ? admit_in_order() : Verdict::waits;
    }
    if (creates) {
        // Only the script's own objects count, because the others may be about to be deleted.
        const Kind kind = admitted_->names.front().first;
        const auto created = pending_.created.find(kind);
        const std::uint64_t limit = kind == Kind::queue ? rules.queues_max : rules.exchanges_max;
        if (created != pending_.created.end() && created->second >= limit) return Verdict::waits;
    }
    is_hurried_ = true;
    if (!admitted_) admitted_ = Method{.effect = kOtherEffect};
    has_overtaken_ |= needs_change;
    return needs_change ? Verdict::overtakes : Verdict::runs;
}

bool ChangePipeline::add_admitted(const ChangeDefinitions& request, const VirtualHost& vhost) {
    const std::optional<Method> method = std::exchange(admitted_, std::nullopt);
    if (!method || method->effect == kNoEffect) return false;
    pending_.effects |= method->effect;
    if (const std::optional<Name>& name = method->changed) {
        const bool declares = method->effect == kDeclares;
        const bool is_new = pending_.names.insert_or_assign(*name, declares).second;
        if (declares && (is_new || name->second.empty())) ++pending_.created[name->first];
    }
    for (const MetadataCommand& command : request.commands) pending_.bindings.add(command, vhost);
    return true;
}

void ChangePipeline::clear() {
    pending_ = {};
    admitted_.reset();
}

}  // namespace lvt::broker
