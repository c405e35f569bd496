#include "broker/management/views/definition_rows.h"

#include "broker/core/api/nested_json.h"
#include "broker/core/core.h"
#include "broker/core/definitions/default_queue_type.h"
#include "broker/core/definitions/vhost_protection.h"
#include "broker/management/json/global_parameters.h"
#include "broker/management/json/json_values.h"
#include "broker/management/json/link_parameters.h"
#include "broker/management/json/table_json.h"
#include "broker/management/views/feature_flags.h"

#include <algorithm>

namespace lvt::broker {

namespace json = boost::json;

json::object vhost_row(const Core& core, const VirtualHost& vhost) {
    const Topology& topology = core.topology();
    const VhostDefinitions& about = topology.definitions(vhost.name());
    const ByteView own = about.default_queue_type;
    const ByteView type = own.empty() ? configured_queue_type(core.features()) : own;
    return {
        {"name", json_text(vhost.name())},
        {"description", json_text(about.description)},
        {"tags", json_texts(about.tags)},
        {"default_queue_type", json_text(type.empty() ? "classic" : type)},
        {"protected_from_deletion", is_protected(topology, vhost.name())},
        {"tracing", vhost.tracing}};
}

JsonRows user_limit_rows(const Topology& topology, NameFilter user) {
    JsonRows rows;
    for (const auto& [name, record] : topology.users())
        if (!record.limits.empty() && (!user || name == *user))
            rows.push_back({{"user", json_text(name)}, {"value", json_of(record.limits)}});
    return rows;
}

JsonRows vhost_limit_rows(const Topology& topology, const std::vector<Bytes>& vhosts) {
    JsonRows rows;
    for (const Bytes& name : vhosts)
        if (const amqp::Table& limits = topology.definitions(name).limits; !limits.empty())
            rows.push_back({{"vhost", json_text(name)}, {"value", json_of(limits)}});
    return rows;
}

JsonRows parameter_rows(
    const Topology& topology, const std::vector<Bytes>& vhosts, bool has_secrets) {
    JsonRows rows;
    const auto add = [&rows](const VhostParameter& parameter, json::value value) {
        rows.push_back(
            {{"value", std::move(value)},
             {"vhost", json_text(parameter.vhost)},
             {"component", json_text(parameter.component)},
             {"name", json_text(parameter.name)}});
    };
    for (const Bytes& vhost : vhosts) {
        const VhostDefinitions& all = topology.definitions(vhost);
        for (const auto& [name, policy] : all.operator_policies)
            add({vhost, Bytes(kOperatorPolicyComponent), name}, policy_value(policy));
        if (!all.limits.empty())
            add({vhost, Bytes(kVhostLimitsComponent), "limits"}, json_of(all.limits));
    }
    for (const auto& [name, value] : topology.global_parameters()) {
        const auto parameter = vhost_parameter(name);
        if (!parameter || std::ranges::count(vhosts, parameter->vhost) == 0) continue;
        if (has_secrets || parameter->component != kAccessKeyComponent)
            add(*parameter, shown_parameter(value, has_secrets));
    }
    return rows;
}

JsonRows global_parameter_rows(const Topology& topology, std::string_view configured_name) {
    JsonRows rows;
    rows.push_back(
        {{"name", kClusterNameParameter},
         {"value", json_text(cluster_name(topology, configured_name))}});
    for_each_parameter_of_users(topology, [&rows](const Bytes& name, const Bytes& value) {
        if (name != kClusterNameParameter)
            rows.push_back({{"name", json_text(name)}, {"value", parse_nested_json(value)}});
    });
    return rows;
}

JsonRows feature_flag_rows(std::string_view version) {
    JsonRows rows;
    for (const FeatureFlag& one : feature_flags(version))
        rows.push_back(
            {{"name", one.name},
             {"desc", one.description},
             {"doc_url", one.guide},
             {"state", "enabled"},
             {"stability", "stable"},
             {"provided_by", one.provided_by}});
    return rows;
}

}  // namespace lvt::broker
