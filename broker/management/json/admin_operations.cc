#include "broker/management/json/admin_operations.h"

#include "broker/auth/password_hash.h"
#include "broker/management/json/global_parameters.h"
#include "broker/management/json/json_values.h"
#include "broker/management/json/table_json.h"
#include "protocol/base/split.h"
#include "protocol/base/text.h"

#include <boost/json/serialize.hpp>

namespace lvt::broker {

namespace json = boost::json;

bool is_storable_hash(ByteView hash, ByteView algorithm) {
    return hash.empty() || is_password_hash(hash, algorithm);
}

std::vector<Bytes> parse_tags(const json::value& value, ByteView blanks) {
    std::vector<Bytes> tags;
    const auto add = [&](ByteView text) {
        if (const ByteView tag = trimmed(text, blanks); !tag.empty()) tags.emplace_back(tag);
    };
    if (const json::string* const text = value.if_string()) {
        for (const ByteView part : split(*text, ',')) add(part);
    } else if (const json::array* const all = value.if_array()) {
        for (const json::value& one : *all)
            if (one.is_string()) add(one.get_string());
    }
    return tags;
}

DescribeVhost current_description(const Topology& topology, const Bytes& vhost) {
    const VhostDefinitions& known = topology.definitions(vhost);
    return {vhost, known.description, known.tags, known.default_queue_type};
}

void set_default_queue_type(DescribeVhost& about, ByteView type) {
    about.default_queue_type = type == "undefined" ? ByteView() : type;
}

amqp::Table limits_without(const amqp::Table& limits, ByteView name) {
    amqp::Table others;
    for (const auto& [key, value] : limits.view())
        if (key != name) others.add_value(key, value);
    return others;
}

Result<PutGlobalParameter> make_global_parameter(Bytes name, const json::value& value) {
    if (is_of_broker(name)) return Error{ErrorKind::invalid, "a name must not begin with a zero"};
    if (name == kClusterNameParameter && !value.is_string())
        return Error{ErrorKind::invalid, "the name of the cluster must be a string"};
    return PutGlobalParameter{std::move(name), json::serialize(value)};
}

std::optional<MetadataCommand> global_parameter_deletion(Bytes name) {
    if (is_of_broker(name)) return std::nullopt;
    return DeleteGlobalParameter{std::move(name)};
}

std::optional<MetadataCommand> parameter_deletion(const VhostParameter& parameter) {
    if (parameter.component == kOperatorPolicyComponent)
        return DeletePolicy{parameter.vhost, parameter.name, true};
    if (parameter.component == kVhostLimitsComponent && parameter.name == "limits")
        return PutLimits{false, parameter.vhost, {}};
    // Parameters of the other components are stored as global parameters.
    if (auto stored = global_name(parameter)) return DeleteGlobalParameter{std::move(*stored)};
    return std::nullopt;
}

JsonRows permission_rows(const Topology& topology, NameFilter user, NameFilter vhost) {
    JsonRows rows;
    for (const auto& [name, record] : topology.users()) {
        if (user && name != *user) continue;
        for (const auto& [host, permissions] : record.permissions) {
            if (vhost && host != *vhost) continue;
            rows.push_back(
                {{"user", json_text(name)},
                 {"vhost", json_text(host)},
                 {"configure", json_text(permissions.configure.source())},
                 {"write", json_text(permissions.write.source())},
                 {"read", json_text(permissions.read.source())}});
        }
    }
    return rows;
}

JsonRows topic_permission_rows(const Topology& topology, NameFilter user, NameFilter vhost) {
    JsonRows rows;
    for (const auto& [name, record] : topology.users()) {
        if (user && name != *user) continue;
        for (const auto& [host, exchanges] : record.topic_permissions) {
            if (vhost && host != *vhost) continue;
            for (const auto& [exchange, permissions] : exchanges)
                rows.push_back(
                    {{"user", json_text(name)},
                     {"vhost", json_text(host)},
                     {"exchange", json_text(exchange)},
                     {"write", json_text(permissions.write_source)},
                     {"read", json_text(permissions.read_source)}});
        }
    }
    return rows;
}

json::object policy_value(const Policy& policy) {
    return {
        {"pattern", json_text(policy.pattern)},
        {"apply-to", json_text(policy.apply_to)},
        {"priority", policy.priority},
        {"definition", json_of(policy.definition)}};
}

json::object policy_row(ByteView vhost, ByteView name, const Policy& policy) {
    json::object row{{"vhost", json_text(vhost)}, {"name", json_text(name)}};
    for (auto& [key, value] : policy_value(policy)) row[key] = std::move(value);
    return row;
}

JsonRows policy_rows(const Topology& topology, ByteView vhost, bool of_operator) {
    const VhostDefinitions& all = topology.definitions(vhost);
    JsonRows rows;
    for (const auto& [name, policy] : of_operator ? all.operator_policies : all.policies)
        rows.push_back(policy_row(vhost, name, policy));
    return rows;
}

}  // namespace lvt::broker
