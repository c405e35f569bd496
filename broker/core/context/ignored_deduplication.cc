#include "broker/core/context/ignored_deduplication.h"

#include "broker/core/topology/queue_arguments.h"
#include "protocol/base/log_text.h"

#include <fmt/format.h>

namespace lvt::broker {

namespace {

constexpr std::size_t kWarningsRemembered = 1000;
constexpr ByteView kOnlyQueuesDeduplicate = "exchanges do not deduplicate; set it on their queues";

/// Returns the option that the entry names, with or without x-, unless it turns deduplication off.
const QueueArgument* deduplication_option(const amqp::TableView::Entry& entry) {
    const ByteView name = entry.first;
    if (name.find("deduplication") == ByteView::npos && name.find("cache") == ByteView::npos)
        return nullptr;
    const QueueArgument* const option = find_policy_key(name);
    if (!option || !option->policy.is_of_deduplication) return nullptr;
    const bool is_off =
        option->argument.value.type == ValueType::boolean && !entry.second.boolean().value_or(true);
    return is_off ? nullptr : option;
}

struct IgnoringObject {
    ByteView kind;
    ByteView name;
    ByteView vhost;
};

void log_ignored(CoreContext& core, const IgnoringObject& object, ByteView key, ByteView reason) {
    const Bytes text = fmt::format(
        "'{}' of {} '{}' in vhost '{}' is ignored: {}",
        key,
        object.kind,
        log_text(object.name),
        log_text(object.vhost),
        reason);
    if (core.logged_warnings.size() > kWarningsRemembered) core.logged_warnings.clear();
    if (core.logged_warnings.insert(std::hash<Bytes>()(text)).second)
        core.log.log(LogLevel::warning, "{}", text);
}

Bytes describe_valid_values(const ValueRule& rule) {
    if (rule.type == ValueType::boolean) return "a boolean";
    if (rule.type == ValueType::text) return "a string";
    if (rule.max == ValueRule().max) return "a positive integer";
    return fmt::format("an integer from {} to {}", rule.min, rule.max);
}

/// Returns an empty string if the argument has its effect.
Bytes reason_for_ignoring(
    const QueueEntry& queue, const QueueArgument& option, const amqp::TableView::Entry& argument) {
    const amqp::FieldValue& value = argument.second;
    const ValueRule& rule = option.argument.value;
    if (queue.is_stream) return "streams do not deduplicate";
    if (ByteView(argument.first) != option.name)
        return fmt::format("the argument is called '{}'", option.name);
    if (!rule.has_type(value))
        return fmt::format(
            "it must be {}, but has the type {}", describe_valid_values(rule), value.type_name());
    if (!rule.allows(value)) return fmt::format("it must be {}", describe_valid_values(rule));
    const auto is_equal = [&](const std::optional<amqp::FieldValue>& other) {
        return other && other->integer() == value.integer() &&
               other->boolean() == value.boolean() && other->string() == value.string();
    };
    if (!is_equal(queue.arguments.find(option.name)) && !is_equal(queue.policy.find(option.name)) &&
        !is_equal(queue.policy.find(option.policy_key())))
        return "a redeclare does not change an existing queue; use a policy";
    const bool is_on = queue.settings.deduplicates || rule.type == ValueType::boolean;
    return is_on ? "" : "x-message-deduplication is not true";
}

void warn_of_policy(
    CoreContext& core, const IgnoringObject& policy, const amqp::Table& keys, ByteView reason) {
    for (const auto& entry : keys.view())
        if (deduplication_option(entry)) log_ignored(core, policy, entry.first, reason);
}

}  // namespace

void warn_of_ignored_deduplication(
    CoreContext& core, const QueueEntry& queue, const amqp::Table& arguments) {
    for (const auto& entry : arguments.view()) {
        const QueueArgument* const option = deduplication_option(entry);
        const Bytes reason = option ? reason_for_ignoring(queue, *option, entry) : Bytes();
        if (!reason.empty())
            log_ignored(core, {"queue", queue.name, queue.vhost->name()}, entry.first, reason);
    }
    // A queue's own argument may turn off what a policy sets for many queues.
    if (queue.settings.deduplicates || queue.policy.empty() ||
        queue.arguments.find("x-message-deduplication"))
        return;
    warn_of_policy(
        core,
        {"policy", queue.policy_name, queue.vhost->name()},
        queue.policy,
        "message-deduplication is not true");
}

void warn_of_exchange_deduplication(
    CoreContext& core, ByteView vhost, ByteView exchange, const amqp::Table& arguments) {
    for (const auto& entry : arguments.view()) {
        if (deduplication_option(entry))
            log_ignored(core, {"exchange", exchange, vhost}, entry.first, kOnlyQueuesDeduplicate);
    }
}

void warn_of_ignored_deduplication(CoreContext& core, const MetadataCommand& command) {
    if (const auto* const exchange = std::get_if<PutExchange>(&command))
        warn_of_exchange_deduplication(core, exchange->vhost, exchange->name, exchange->arguments);
    const auto* const policy = std::get_if<PutPolicy>(&command);
    if (!policy || (policy->apply_to != "exchanges" && policy->apply_to != "streams")) return;
    warn_of_policy(
        core,
        {"policy", policy->name, policy->vhost},
        policy->definition,
        policy->apply_to == "streams" ? "streams do not deduplicate" : kOnlyQueuesDeduplicate);
}

void warn_of_ignored_deduplication(CoreContext& core) {
    for (const auto& [vhost_name, vhost] : core.topology.vhosts()) {
        for (const auto& [name, exchange] : vhost->exchanges())
            warn_of_exchange_deduplication(core, vhost_name, name, exchange->arguments);
        for (const auto& [name, policy] : core.topology.definitions(vhost_name).policies)
            warn_of_ignored_deduplication(
                core,
                PutPolicy{vhost_name, name, false, {}, policy.apply_to, 0, policy.definition});
    }
}

}  // namespace lvt::broker
