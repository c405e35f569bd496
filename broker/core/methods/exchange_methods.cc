#include "broker/core/methods/exchange_methods.h"

#include "broker/core/context/deprecation.h"
#include "broker/core/context/sessions.h"
#include "broker/core/matching/header_index.h"
#include "broker/core/methods/event_access.h"
#include "broker/core/methods/queue_methods.h"
#include "broker/core/topology/argument_check.h"
#include "broker/core/topology/argument_rules.h"
#include "broker/core/topology/configured_rules.h"
#include "broker/core/topology/definition_size.h"
#include "broker/core/topology/topology_errors.h"

#include <algorithm>

namespace lvt::broker {

using amqp::AmqpError;
using amqp::ReplyCode;

namespace {

/// Returns an error if the exchange exists, and does not match the declaration.
Done check_existing(const SessionState& session, const amqp::ExchangeDeclare& method) {
    const Exchange* const exchange = session.vhost->find_exchange(method.exchange);
    return exchange ? check_equivalent(*exchange, method, session.vhost->name()) : Done();
}

bool has_exchange_type(
    const CoreContext& core, const VirtualHost& vhost, const amqp::ExchangeDeclare& method) {
    if (!parse_exchange_type(method.type) && method.type != kDelayedMessageType) return false;
    if (!core.observer) return true;
    const PutExchange put{
        vhost.name(), method.exchange, method.type, false, false, false, method.arguments};
    return core.observer->check_definition(put).empty();
}

std::size_t count_hash_words(ByteView key) {
    std::size_t count = 0;
    for (std::size_t at = key.find('#'); at != ByteView::npos; at = key.find('#', at + 1)) {
        const bool ends_word = at + 1 == key.size() || key[at + 1] == '.';
        if (ends_word && (at == 0 || key[at - 1] == '.')) ++count;
    }
    return count;
}

}  // namespace

Done ExchangeMethods::run(ChannelState& channel, const amqp::ExchangeDeclare& method) {
    SessionState& session = *channel.session;
    VirtualHost& vhost = *session.vhost;
    amqp::ExchangeDeclare declare = method;
    declare.exchange = without_line_ends(method.exchange);
    const Bytes& name = declare.exchange;
    const Exchange* const exchange = vhost.find_exchange(name);
    if (method.passive) {
        if (name.empty()) return default_exchange_refused();
        LVT_TRY(check_any_right(core_.topology, session, "exchange", name));
        if (!exchange) return not_found("exchange", name, vhost);
        const bool made_durable = exchange->durable && !exchange->predeclared;
        sessions_.reply_unchanged(channel, made_durable, method.no_wait, amqp::ExchangeDeclareOk{});
        return {};
    }
    if (!has_exchange_type(core_, vhost, method)) {
        const bool closes = core_.options.compatibility.unknown_exchange_type_closes_connection;
        AmqpError error{
            closes ? ReplyCode::command_invalid : ReplyCode::precondition_failed,
            method.type.empty() ? "invalid exchange type ''"
                                : fmt::format("unknown exchange type '{}'", method.type)};
        error.hard = closes;
        return error;
    }
    if (name.empty()) return default_exchange_refused();
    LVT_TRY(check_right(core_.topology, session, Right::configure, "exchange", name));
    if (exchange) return answer(channel, declare);
    if (name.starts_with("amq.")) return reserved_name("exchange", name);
    return make(channel, declare);
}

Done ExchangeMethods::make(ChannelState& channel, const amqp::ExchangeDeclare& method) {
    SessionState& session = *channel.session;
    VirtualHost& vhost = *session.vhost;
    const Bytes& name = method.exchange;
    LVT_TRY_ASSIGN(
        const auto alternate,
        exchange_argument(method.arguments, "alternate-exchange", "exchange", name, vhost.name()));
    LVT_TRY(check_forwarding(core_.topology, session, "exchange", name, alternate));
    LVT_TRY(check_exchange_arguments(method));
    LVT_TRY(check_new_exchange(
        core_.topology, core_.options.rules.limits, vhost.name(), name, method.type));
    PutExchange put{
        vhost.name(),
        name,
        method.type,
        method.durable,
        method.auto_delete,
        method.internal,
        method.arguments};
    LVT_TRY(core_.pinned.check_definitions(added_size(core_.topology, put)));
    return changes_.make<amqp::ExchangeDeclare>(
        channel, std::move(put), [this, method](ChannelState& c) { return answer(c, method); });
}

Done ExchangeMethods::answer(ChannelState& channel, const amqp::ExchangeDeclare& method) {
    const VirtualHost& vhost = *channel.session->vhost;
    const Exchange* const exchange = vhost.find_exchange(method.exchange);
    if (!exchange) return not_found("exchange", method.exchange, vhost);
    LVT_TRY(check_existing(*channel.session, method));
    const bool made_durable = exchange->durable && !exchange->predeclared;
    sessions_.reply_unchanged(channel, made_durable, method.no_wait, amqp::ExchangeDeclareOk{});
    return {};
}

Done ExchangeMethods::run(ChannelState& channel, const amqp::ExchangeDelete& method) {
    SessionState& session = *channel.session;
    VirtualHost& vhost = *session.vhost;
    const Bytes name = without_line_ends(method.exchange);
    if (name.empty()) return default_exchange_refused();
    if (name.starts_with("amq.")) {
        return AmqpError{
            ReplyCode::access_refused,
            fmt::format(
                "deletion of system exchange '{}' in vhost '{}' not allowed", name, vhost.name())};
    }
    LVT_TRY(check_right(core_.topology, session, Right::configure, "exchange", name));
    const Exchange* const exchange = vhost.find_exchange(name);
    if (exchange && method.if_unused && !exchange->bindings().empty()) {
        return AmqpError{
            ReplyCode::precondition_failed,
            fmt::format("exchange '{}' in vhost '{}' in use", name, vhost.name())};
    }
    const auto answer = [this, no_wait = method.no_wait](ChannelState& c) -> Done {
        sessions_.reply_unchanged(c, true, no_wait, amqp::ExchangeDeleteOk{});
        return {};
    };
    if (!exchange) return answer(channel);
    return changes_.make<amqp::ExchangeDelete>(channel, DeleteExchange{vhost.name(), name}, answer);
}

Done ExchangeMethods::check_new_binding(
    const SessionState& session, const Exchange& source, const PutBinding& binding) const {
    if (!binding.to_queue && binding.destination == kEventExchange)
        return reserved_name("exchange", kEventExchange);
    if (source.name() == kEventExchange) {
        LVT_TRY(check_event_reader(
            core_, session, fmt::format("binding to exchange '{}'", kEventExchange)));
    }
    constexpr DeprecatedFeature kWildcards = DeprecatedFeature::many_topic_wildcards;
    if (source.type() == ExchangeType::topic && count_hash_words(binding.routing_key) > 2 &&
        !use_deprecated(core_, session, kWildcards, source.name()))
        return deprecated_feature_denied(kWildcards);
    return {};
}

amqp::AmqpResult<std::optional<MetadataCommand>> ExchangeMethods::plan(
    const ChannelState& channel, const BindingRequest& request) const {
    const SessionState& session = *channel.session;
    std::optional<MetadataCommand> nothing;
    const Topology& topology = core_.topology;
    const VirtualHost& vhost = *session.vhost;
    const char* const kind = request.to_queue ? "queue" : "exchange";
    const bool to_default = !request.to_queue && request.destination.empty();
    const Done write = check_right(
        topology,
        session,
        Right::write,
        kind,
        to_default ? ByteView("amq.default") : request.destination);
    if (write.has_error()) return write.error();
    if (to_default || request.source.empty()) return default_exchange_refused();
    if (request.bind || !session.traits.subscribes_to_topics) {
        LVT_TRY(check_source_right(topology, session, request.source, request.routing_key));
    }
    const Exchange* const source = vhost.find_exchange(request.source);
    Destination destination;
    if (request.to_queue)
        destination.queue = vhost.find_queue(request.destination);
    else
        destination.exchange = vhost.find_exchange(request.destination);
    const bool found = destination.queue || destination.exchange;
    if (!request.bind && (!source || !found)) return nothing;
    if (!source) return not_found("exchange", request.source, vhost);
    if (!found) return not_found(kind, request.destination, vhost);
    const BindingKey key{
        request.to_queue,
        request.destination,
        Bytes(request.routing_key),
        Bytes(request.arguments.bytes())};
    const bool bound = source->bindings().contains(key);
    if (!request.bind && !bound) return nothing;
    const QueueEntry* const queue = destination.queue;
    if (queue && is_locked(*queue, session)) return locked(*queue);
    const auto command = [&]<class Command>(const Command&) -> std::optional<MetadataCommand> {
        return Command{
            vhost.name(),
            source->name(),
            request.to_queue,
            request.destination,
            key.routing_key,
            request.arguments};
    };
    if (!request.bind) return command(DeleteBinding{});
    if (bound) return nothing;
    Done valid = source->check_binding(key);
    if (valid.has_value())
        valid = check_new_binding(session, *source, std::get<PutBinding>(*command(PutBinding{})));
    if (valid.has_error()) return valid.error();
    LVT_TRY(core_.pinned.check_definitions(added_size(topology, *command(PutBinding{}))));
    return command(PutBinding{});
}

template <class M, class Ok>
Done ExchangeMethods::bind(ChannelState& channel, const BindingRequest& request, bool no_wait) {
    core_.client_work.add_route(HeaderIndex::work_of(request.arguments.bytes()));
    LVT_TRY_ASSIGN(auto command, plan(channel, request));
    const auto answer = [this, no_wait](ChannelState& c) -> Done {
        sessions_.reply_unchanged(c, true, no_wait, Ok{});
        return {};
    };
    if (!command) return answer(channel);
    return changes_.make<M>(channel, std::move(*command), answer);
}

Done ExchangeMethods::run(ChannelState& channel, const amqp::ExchangeBind& method) {
    return bind<amqp::ExchangeBind, amqp::ExchangeBindOk>(
        channel,
        {true,
         false,
         without_line_ends(method.source),
         without_line_ends(method.destination),
         method.routing_key,
         method.arguments},
        method.no_wait);
}

Done ExchangeMethods::run(ChannelState& channel, const amqp::ExchangeUnbind& method) {
    return bind<amqp::ExchangeUnbind, amqp::ExchangeUnbindOk>(
        channel,
        {false,
         false,
         without_line_ends(method.source),
         without_line_ends(method.destination),
         method.routing_key,
         method.arguments},
        method.no_wait);
}

Done ExchangeMethods::run(ChannelState& channel, const BindAll& command) {
    const BindingKeys& wanted = *command.bindings;
    const amqp::Table no_arguments;
    ChangeDefinitions request;
    std::uint64_t bytes = 0;
    for (const Bytes& key : wanted.keys) {
        core_.client_work.add_method();
        LVT_TRY_ASSIGN(
            auto change,
            plan(channel, {true, true, wanted.exchange, wanted.queue, key, no_arguments}));
        if (!change) continue;
        bytes += added_size(core_.topology, *change);
        request.commands.push_back(std::move(*change));
    }
    LVT_TRY(core_.pinned.check_definitions(bytes));
    return changes_.make_all<amqp::QueueBind>(channel, request, [this](ChannelState& c) -> Done {
        sessions_.reply_unchanged(c, true, false, amqp::QueueBindOk{});
        return {};
    });
}

Done ExchangeMethods::run(ChannelState& channel, const CheckRead& command) {
    const auto& [exchange, key] = *command.target;
    LVT_TRY(check_source_right(core_.topology, *channel.session, exchange, key));
    sessions_.reply(channel, amqp::AccessRequestOk{});
    return {};
}

Done ExchangeMethods::run(ChannelState& channel, const amqp::QueueBind& method) {
    LVT_TRY_ASSIGN(const auto name, resolve_queue_name(channel, method.queue));
    // If the method names neither a queue nor a key, the queue's name is the key.
    const bool by_name = method.queue.empty() && method.routing_key.empty();
    return bind<amqp::QueueBind, amqp::QueueBindOk>(
        channel,
        {true,
         true,
         without_line_ends(method.exchange),
         without_line_ends(name),
         by_name ? name : method.routing_key,
         method.arguments},
        method.no_wait);
}

Done ExchangeMethods::run(ChannelState& channel, const amqp::QueueUnbind& method) {
    LVT_TRY_ASSIGN(const auto name, resolve_queue_name(channel, method.queue));
    const bool by_name = method.queue.empty() && method.routing_key.empty();
    return bind<amqp::QueueUnbind, amqp::QueueUnbindOk>(
        channel,
        {false,
         true,
         without_line_ends(method.exchange),
         without_line_ends(name),
         by_name ? name : method.routing_key,
         method.arguments},
        false);
}

}  // namespace lvt::broker
