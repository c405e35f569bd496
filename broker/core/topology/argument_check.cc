#include "broker/core/topology/argument_check.h"

#include "broker/core/matching/argument_text.h"
#include "broker/core/topology/queue_arguments.h"

#include <fmt/format.h>

namespace lvt::broker {

using amqp::AmqpError;
using amqp::AmqpResult;
using amqp::FieldValue;

namespace {

AmqpError inequivalent(
    ByteView argument, ByteView kind, ByteView name, ByteView vhost, Bytes what) {
    return {
        amqp::ReplyCode::precondition_failed,
        fmt::format(
            "inequivalent arg '{}' for {} '{}' in vhost '{}': {}",
            argument,
            kind,
            name,
            vhost,
            what)};
}

Bytes received_but(ByteView received, ByteView current) {
    return fmt::format("received '{}' but current is '{}'", received, current);
}

/// Why the argument differs; nothing where it is the same. Numbers of any width, times and strings of any kind are the same by value.
std::optional<Bytes> difference(
    const std::optional<FieldValue>& current, const std::optional<FieldValue>& received) {
    const auto described = [](const FieldValue& value) {
        return fmt::format("the value '{}' of type '{}'", erlang_text(value), value.type_name());
    };
    if (!current && !received) return std::nullopt;
    if (!current) return fmt::format("received {} but current is none", described(*received));
    if (!received) return fmt::format("received none but current is {}", described(*current));
    const auto scalar = [](const FieldValue& value) {
        return value.integer() || value.tag == 'T' ? 'I' : value.string() ? 'S' : value.tag;
    };
    if (scalar(*current) == scalar(*received) && erlang_text(*current) == erlang_text(*received)) {
        return std::nullopt;
    }
    return received_but(erlang_text(*received), erlang_text(*current));
}

/// Absent, or what holds then anyway.
bool is_default(const ArgumentRule& rule, const std::optional<FieldValue>& value) {
    return !value || (!rule.fallback.empty() && value->string() == rule.fallback);
}

/// Returns why the option that the declaration asks for is not in effect on the queue.
std::optional<Bytes> missing_option(
    const QueueEntry& queue, const QueueArgument& row, const amqp::Table& arguments) {
    const auto received = arguments.find(row.name);
    const bool is_flag = row.argument.value.type == ValueType::boolean;
    if (!received || (is_flag && received->boolean() == false)) return std::nullopt;
    auto current = queue.arguments.find(row.name);
    if (!current) current = queue.policy.find(row.policy_key());
    if (!current) current = queue.policy.find(row.name);
    if (is_default(row.argument, current) && is_default(row.argument, received))
        return std::nullopt;
    if (auto why = difference(current, received)) return *why + "; a policy can change it";
    // A stored argument or a policy may have a value that is of no use to this queue.
    if (contains(row.argument.types, queue.settings.type) && row.argument.value.allows(*received))
        return std::nullopt;
    return "this value has no effect on the queue";
}

/// Ages are compared as durations, so that 1D is the same as 24h.
bool is_same_age(const std::optional<FieldValue>& left, const std::optional<FieldValue>& right) {
    const auto age_of = [](const std::optional<FieldValue>& value) {
        return parse_age(value ? value->string().value_or("") : "");
    };
    return age_of(left) && age_of(left) == age_of(right);
}

const char* truth(bool value) { return value ? "true" : "false"; }

}  // namespace

AmqpResult<void> check_equivalent(
    const QueueEntry& queue, const amqp::QueueDeclare& declare, ByteView vhost) {
    // An exclusive queue goes with its connection, so RabbitMQ does not care whether it is durable.
    if (!queue.exclusive && queue.durable != declare.durable) {
        return inequivalent(
            "durable",
            "queue",
            queue.name,
            vhost,
            received_but(truth(declare.durable), truth(queue.durable)));
    }
    if (queue.auto_delete != declare.auto_delete) {
        return inequivalent(
            "auto_delete",
            "queue",
            queue.name,
            vhost,
            received_but(truth(declare.auto_delete), truth(queue.auto_delete)));
    }
    for (const QueueArgument& row : queue_arguments()) {
        const ArgumentRule& rule = row.argument;
        // What a redeclare may leave out must still take effect if it is given.
        if (!rule.compared && !std::holds_alternative<NoEffect>(row.effect)) {
            if (const auto why = missing_option(queue, row, declare.arguments))
                return inequivalent(row.name, "queue", queue.name, vhost, *why);
        }
        if (!rule.value.exists() || !rule.compared || !contains(rule.types, queue.settings.type))
            continue;
        auto current = queue.arguments.find(row.name);
        // An earlier version has made a classic queue from a stream's definition.
        if (row.name == "x-queue-type" && current && current->string() == "stream" &&
            !queue.is_stream)
            current = FieldValue{'S', "classic"};
        const auto received = declare.arguments.find(row.name);
        if (is_default(rule, current) && is_default(rule, received)) continue;
        if (rule.value.type == ValueType::age && is_same_age(current, received)) continue;
        if (const auto why = difference(current, received)) {
            return inequivalent(row.name, "queue", queue.name, vhost, *why);
        }
    }
    return {};
}

AmqpResult<void> check_equivalent(
    const Exchange& exchange, const amqp::ExchangeDeclare& declare, ByteView vhost) {
    const auto differs = [&](const char* argument, ByteView received, ByteView current) {
        return inequivalent(
            argument, "exchange", exchange.name(), vhost, received_but(received, current));
    };
    if (const auto key = find_deduplication_key(declare.arguments))
        return inequivalent(*key, "exchange", exchange.name(), vhost, "only queues deduplicate");
    const char* const type = exchange.type_name();
    if (declare.type != type) return differs("type", declare.type, type);
    if (exchange.durable != declare.durable) {
        return differs("durable", truth(declare.durable), truth(exchange.durable));
    }
    if (exchange.auto_delete != declare.auto_delete) {
        return differs("auto_delete", truth(declare.auto_delete), truth(exchange.auto_delete));
    }
    if (exchange.internal != declare.internal) {
        return differs("internal", truth(declare.internal), truth(exchange.internal));
    }
    const auto why = difference(
        exchange.arguments.find("alternate-exchange"),
        declare.arguments.find("alternate-exchange"));
    if (!why) return {};
    return inequivalent("alternate-exchange", "exchange", exchange.name(), vhost, *why);
}

}  // namespace lvt::broker
