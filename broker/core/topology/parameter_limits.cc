#include "broker/core/topology/parameter_limits.h"

#include "broker/core/topology/topology.h"
#include "broker/core/topology/vhost_parameter.h"

#include <fmt/format.h>

#include <set>

namespace lvt::broker {
namespace {

constexpr ByteView kPolicyComponent = "policy";

/// Each pair is a virtual host and a name.
using ParameterNames = std::set<std::pair<Bytes, Bytes>>;

std::optional<VhostParameter> parameter_set_by(const MetadataCommand& command) {
    if (const auto* const put = std::get_if<PutPolicy>(&command)) {
        const ByteView component = put->of_operator ? kOperatorPolicyComponent : kPolicyComponent;
        return VhostParameter{put->vhost, Bytes(component), put->name};
    }
    if (const auto* const put = std::get_if<PutLimits>(&command);
        put && !put->of_user && !put->limits.empty())
        return VhostParameter{put->name, Bytes(kVhostLimitsComponent), {}};
    const auto* const put = std::get_if<PutGlobalParameter>(&command);
    return put ? vhost_parameter(put->name) : std::nullopt;
}

ParameterNames existing_parameters(const Topology& topology, ByteView component) {
    ParameterNames names;
    for (const auto& [stored_name, value] : topology.global_parameters())
        if (const auto one = vhost_parameter(stored_name); one && one->component == component)
            names.emplace(one->vhost, one->name);
    for (const auto& [vhost, contents] : topology.vhosts()) {
        const VhostDefinitions& all = topology.definitions(vhost);
        if (component == kVhostLimitsComponent && !all.limits.empty()) names.emplace(vhost, "");
        if (component != kPolicyComponent && component != kOperatorPolicyComponent) continue;
        for (const auto& [name, policy] :
             component == kPolicyComponent ? all.policies : all.operator_policies)
            names.emplace(vhost, name);
    }
    return names;
}

Bytes exceeded_size(ByteView what, std::size_t bytes, const CountLimit& limit) {
    if (!limit || bytes <= *limit) return {};
    return fmt::format("{} exceeds the maximum of {} bytes", what, *limit);
}

Bytes exceeded_size(const ResourceLimits& limits, const MetadataCommand& command) {
    if (const auto* const put = std::get_if<PutPolicy>(&command)) {
        Bytes text = exceeded_size("policy name", put->name.size(), limits.policy_name_bytes);
        if (!text.empty()) return text;
        return exceeded_size(
            "policy definition", put->definition.bytes().size(), limits.policy_definition_bytes);
    }
    const auto* const put = std::get_if<PutGlobalParameter>(&command);
    // The names of the broker's own records begin with a zero byte.
    if (!put || put->name.starts_with('\0')) return {};
    Bytes text = exceeded_size("global parameter name", put->name.size(), limits.global_name_bytes);
    if (!text.empty()) return text;
    return exceeded_size("global parameter value", put->value.size(), limits.global_value_bytes);
}

}  // namespace

Bytes exceeded_parameter_limit(
    const Topology& topology, const ResourceLimits& limits,
    const std::vector<MetadataCommand>& commands) {
    std::map<Bytes, ParameterNames> by_component;
    for (const MetadataCommand& command : commands) {
        if (Bytes text = exceeded_size(limits, command); !text.empty()) return text;
        const auto parameter = limits.parameters.empty() ? std::nullopt : parameter_set_by(command);
        if (!parameter) continue;
        const auto limit = limits.parameters.find(parameter->component);
        if (limit == limits.parameters.end() || !limit->second) continue;
        const auto [entry, is_first] = by_component.try_emplace(parameter->component);
        ParameterNames& names = entry->second;
        if (is_first) names = existing_parameters(topology, parameter->component);
        if (names.emplace(parameter->vhost, parameter->name).second &&
            names.size() > *limit->second)
            return fmt::format(
                "component {} is limited to {}", parameter->component, *limit->second);
    }
    return {};
}

}  // namespace lvt::broker
