#include "broker/core/definitions/new_features.h"

#include "broker/core/definitions/link_records.h"
#include "broker/core/definitions/vhost_protection.h"
#include "broker/core/topology/queue_arguments.h"

#include <fmt/format.h>

namespace lvt::broker {

namespace {

bool needs_deduplication(const Topology& topology, const amqp::TableView::Entry& entry) {
    const QueueArgument* const key = find_policy_key(entry.first);
    return key && key->policy.is_of_deduplication && !topology.supports(FeatureLevel::v0_4);
}

bool is_new_policy_entry(const amqp::TableView::Entry& entry, bool of_operator) {
    const QueueArgument* const key = find_policy_key(entry.first);
    if (!key) return false;
    if (key->policy.is_new || (of_operator && key->policy.is_new_for_operators)) return true;
    return entry.first == "delivery-limit" && entry.second.integer().value_or(0) < 0;
}

/// Names what the command uses of the new features, or returns an empty string.
Bytes new_feature_of(const MetadataCommand& command) {
    if (const auto* const policy = std::get_if<PutPolicy>(&command)) {
        for (const auto& entry : policy->definition.view()) {
            if (is_new_policy_entry(entry, policy->of_operator))
                return fmt::format("'{}' of policy '{}'", entry.first, policy->name);
        }
    } else if (const auto* const exchange = std::get_if<PutExchange>(&command)) {
        const auto type = routing_type(exchange->type, exchange->arguments);
        if (type && *type > ExchangeType::random)
            return fmt::format(
                "exchange '{}' of type {}", exchange->name, exchange_type_name(*type));
    } else if (const auto* const queue = std::get_if<PutQueue>(&command)) {
        if (declared_type(queue->arguments) == QueueType::stream)
            return fmt::format("stream '{}' in vhost '{}'", queue->name, queue->vhost);
    } else if (const auto* const binding = std::get_if<PutBinding>(&command)) {
        if (binding->source == kEventExchange)
            return fmt::format("a binding to {}", kEventExchange);
    } else if (const auto* const parameter = std::get_if<PutGlobalParameter>(&command)) {
        if (parameter->name.starts_with(kLinkRecordPrefix))
            return "starting a shovel or a federation link";
        if (const auto vhost = protected_vhost(parameter->name))
            return fmt::format("the deletion protection of virtual host '{}'", *vhost);
    }
    return {};
}

}  // namespace

Bytes missing_support(const Topology& topology, const MetadataCommand& command) {
    if (const auto* const policy = std::get_if<PutPolicy>(&command)) {
        for (const auto& entry : policy->definition.view()) {
            if (!needs_deduplication(topology, entry)) continue;
            return fmt::format(
                "'{}' of policy '{}': this needs version 0.4.0 or later on every member of the "
                "cluster",
                entry.first,
                policy->name);
        }
    }
    if (topology.supports(FeatureLevel::v0_3)) return {};
    const Bytes feature = new_feature_of(command);
    if (feature.empty()) return {};
    return feature + ": this needs version 0.3.0 or later on every member of the cluster";
}

void drop_unsupported_keys(const Topology& topology, PutPolicy& policy) {
    amqp::Table kept;
    for (const auto& entry : policy.definition.view()) {
        const bool is_too_new = !topology.supports(FeatureLevel::v0_3) &&
                                is_new_policy_entry(entry, policy.of_operator);
        if (!is_too_new && !needs_deduplication(topology, entry))
            kept.add_value(entry.first, entry.second);
    }
    policy.definition = std::move(kept);
}

}  // namespace lvt::broker
