#include "broker/core/topology/argument_rules.h"

#include "broker/core/matching/argument_text.h"
#include "broker/core/matching/consistent_hash.h"
#include "broker/core/topology/exchange.h"
#include "broker/core/topology/queue_arguments.h"

#include <fmt/format.h>

namespace lvt::broker {

using amqp::AmqpError;
using amqp::AmqpResult;
using amqp::FieldValue;
using amqp::Table;

namespace {

constexpr ByteView kConsumerTimeout = "x-consumer-timeout";

/// What is wrong with a value; nothing where it is fine.
using Complaint = std::optional<Bytes>;

Bytes no_integer(const FieldValue& value) {
    return fmt::format("\"expected integer, got {}\"", value.type_name());
}

Bytes wrong_type(const FieldValue& value) {
    return fmt::format("{{unacceptable_type,{}}}", value.type_name());
}

/// The row's words, with the value where {} stands.
Bytes refusal_text(const ArgumentRule& rule, const FieldValue& value) {
    Bytes out(rule.refusal);
    const std::size_t place = out.find("{}");
    if (place != Bytes::npos) out.replace(place, 2, erlang_text(value));
    return out;
}

Complaint complaint(const ArgumentRule& rule, const FieldValue& value, const Table& arguments) {
    const bool is_integer = rule.value.type == ValueType::integer;
    if (!rule.value.has_type(value)) return is_integer ? no_integer(value) : wrong_type(value);
    if (!rule.value.allows(value)) {
        const std::int64_t number = is_integer ? *value.integer() : 0;
        if (number < 0) return fmt::format("{{value_negative,{}}}", number);
        if (!rule.refusal.empty()) return refusal_text(rule, value);
        return fmt::format("{{{},{}}}", number == 0 ? "value_zero" : "value_too_large", number);
    }
    if (!rule.needs.empty() && !arguments.find(rule.needs)) return refusal_text(rule, value);
    return std::nullopt;
}

AmqpError precondition_failed(Bytes text) {
    return {amqp::ReplyCode::precondition_failed, std::move(text)};
}

AmqpError not_for_type(ByteView argument, ByteView queue, ByteView vhost, QueueType type) {
    return precondition_failed(fmt::format(
        "invalid arg '{}' for queue '{}' in vhost '{}' of queue type rabbit_{}_queue",
        argument,
        queue,
        vhost,
        queue_type_name(type)));
}

/// Quorum queues and streams are durable, and belong to no connection or consumer.
AmqpResult<void> check_lasting_properties(
    const amqp::QueueDeclare& declare, ByteView name, ByteView vhost) {
    const char* const property = declare.auto_delete ? "auto-delete"
                                 : declare.exclusive ? "exclusive-owner"
                                 : !declare.durable  ? "non-durable"
                                                     : nullptr;
    if (!property) return {};
    return precondition_failed(
        fmt::format("invalid property '{}' for queue '{}' in vhost '{}'", property, name, vhost));
}

}  // namespace

AmqpError invalid_argument(ByteView argument, ByteView queue, ByteView vhost, ByteView complaint) {
    return precondition_failed(fmt::format(
        "invalid arg '{}' for queue '{}' in vhost '{}': {}", argument, queue, vhost, complaint));
}

AmqpResult<void> check_queue_arguments(
    const amqp::QueueDeclare& declare, ByteView name, ByteView vhost) {
    const Table& arguments = declare.arguments;
    if (arguments.empty()) return {};
    const QueueType type = declared_type(arguments);
    // RabbitMQ looks at all values before it looks for arguments of other types.
    const QueueArgument* misplaced = nullptr;
    for (const QueueArgument& row : queue_arguments()) {
        const ArgumentRule& rule = row.argument;
        const auto value = rule.value.exists() ? arguments.find(row.name) : std::nullopt;
        if (row.policy.is_of_deduplication && arguments.find(row.policy_key()))
            return invalid_argument(
                row.policy_key(), name, vhost, fmt::format("the argument is called {}", row.name));
        if (!value) continue;
        if (!contains(rule.types, type)) {
            if (!misplaced) misplaced = &row;
        } else if (const Complaint wrong = complaint(rule, *value, arguments)) {
            // The errors of other queue types keep RabbitMQ's exact text.
            const bool advises = type == QueueType::stream && !rule.advice.empty();
            const Bytes advice = advises ? fmt::format("; {}", rule.advice) : "";
            return invalid_argument(row.name, name, vhost, *wrong + advice);
        }
    }
    if (misplaced) return not_for_type(misplaced->name, name, vhost, type);
    return type != QueueType::classic ? check_lasting_properties(declare, name, vhost)
                                      : AmqpResult<void>();
}

AmqpResult<void> check_exchange_arguments(const amqp::ExchangeDeclare& declare) {
    if (const auto key = find_deduplication_key(declare.arguments))
        return precondition_failed(fmt::format(
            "invalid arg '{}': exchanges do not deduplicate; set it on their queues", *key));
    if (!routing_type(declare.type, declare.arguments)) {
        return precondition_failed(
            "Invalid argument, 'x-delayed-type' must be an existing exchange type");
    }
    if (declare.type == exchange_type_name(ExchangeType::federation_upstream)) {
        const auto hops = declare.arguments.find("x-max-hops");
        if (!hops) return precondition_failed("Argument x-max-hops missing");
        if (!hops->integer())
            return precondition_failed("Argument x-max-hops must be of type long");
    }
    if (declare.type != exchange_type_name(ExchangeType::consistent_hash)) return {};
    const auto header = declare.arguments.find("hash-header");
    const auto property = declare.arguments.find("hash-property");
    if (header && property) {
        return precondition_failed("hash-header and hash-property are mutually exclusive");
    }
    if (property && !parse_hash_property(property->string().value_or(""))) {
        return precondition_failed(fmt::format("Unsupported property: {}", erlang_text(*property)));
    }
    return {};
}

AmqpResult<void> check_consume_arguments(
    const Table& arguments, const QueueEntry& queue, ByteView vhost,
    const Compatibility& compatibility) {
    if (arguments.empty()) return {};
    const QueueType type = queue.settings.type;
    const auto priority = arguments.find("x-priority");
    if (priority && type == QueueType::stream)
        return not_for_type("x-priority", queue.name, vhost, type);
    if (priority && !priority->integer()) {
        return invalid_argument("x-priority", queue.name, vhost, no_integer(*priority));
    }
    if (const auto timeout = arguments.find(kConsumerTimeout)) {
        if (const Complaint wrong = complaint({{ValueType::integer}}, *timeout, arguments))
            return invalid_argument(kConsumerTimeout, queue.name, vhost, *wrong);
    }
    const auto cancel = arguments.find("x-cancel-on-ha-failover");
    if (cancel) {
        if (type != QueueType::classic) {
            return not_for_type("x-cancel-on-ha-failover", queue.name, vhost, type);
        }
        if (!cancel->boolean() && compatibility.checks_ha_failover_argument) {
            return invalid_argument(
                "x-cancel-on-ha-failover", queue.name, vhost, wrong_type(*cancel));
        }
    }
    for (const ByteView name : {"x-stream-offset", "x-stream-filter"}) {
        if (type != QueueType::stream && arguments.find(name))
            return not_for_type(name, queue.name, vhost, type);
    }
    return {};
}

std::optional<Milliseconds> requested_timeout(const Table& consume_arguments) {
    // A century is as good as any longer time, and no timer overflows with it.
    constexpr Milliseconds kLongest = std::chrono::years(100);
    const auto value = consume_arguments.find(kConsumerTimeout);
    const Milliseconds timeout(value ? value->integer().value_or(0) : 0);
    if (timeout <= Milliseconds(0)) return std::nullopt;
    return std::min(timeout, kLongest);
}

AmqpResult<std::optional<Bytes>> exchange_argument(
    const Table& arguments, ByteView argument, ByteView of, ByteView name, ByteView vhost) {
    const auto value = arguments.find(argument);
    if (!value) return std::optional<Bytes>();
    if (value->tag == 'S') return std::optional<Bytes>(Bytes(*value->string()));
    return precondition_failed(fmt::format(
        "invalid type '{}' for arg '{}' in {} '{}' in vhost '{}'",
        value->type_name(),
        argument,
        of,
        name,
        vhost));
}

}  // namespace lvt::broker
