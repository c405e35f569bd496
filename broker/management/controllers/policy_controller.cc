// /policies, /operator-policies, /parameters.
#include "broker/core/topology/topology.h"
#include "broker/core/topology/vhost_parameter.h"
#include "broker/management/api/decided_rights.h"
#include "broker/management/api/policy_rights.h"
#include "broker/management/controllers/endpoints.h"
#include "broker/management/json/admin_operations.h"
#include "broker/management/json/json_values.h"
#include "broker/management/json/link_parameters.h"
#include "broker/management/json/table_json.h"
#include "broker/management/views/definition_rows.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {

namespace json = boost::json;
using http::Verb;

namespace {

const Policies& policies_of(const Call& call, ByteView vhost, bool of_operator) {
    const VhostDefinitions& all = call.api.core.topology().definitions(vhost);
    return of_operator ? all.operator_policies : all.policies;
}

template <bool OfOperator>
void list_policies(const CallPtr& call) {
    std::vector<json::object> rows;
    for (const Bytes& vhost : call->open_vhosts())
        for (json::object& row : policy_rows(call->api.core.topology(), vhost, OfOperator))
            rows.push_back(std::move(row));
    call->list(std::move(rows));
}

template <bool OfOperator>
void get_policy(const CallPtr& call) {
    const Policies& all = policies_of(*call, call->vhost, OfOperator);
    const auto found = all.find(call->names[1]);
    if (found == all.end()) return call->not_found();
    call->object(policy_row(call->vhost, found->first, found->second));
}

/// What a faulty policy is answered with.
void refuse_policy(const CallPtr& call, ByteView fault) {
    call->bad_request(fmt::format("Validation failed\n\n{}\n", fault));
}

void put_if_permitted(const CallPtr& call, const PutPolicy& policy) {
    const auto put = [call, policy] {
        const auto& policies = policies_of(*call, call->vhost, policy.of_operator);
        call->put({policy}, policies.contains(policy.name));
    };
    if (call->visitor.administrator) return put();
    ask_decider(call, questions_for(policy), [call, policy, put] {
        const Bytes missing = missing_right_for(*call, policy);
        missing.empty() ? put() : call->refuse(missing);
    });
}

void put_policy_from(
    const CallPtr& call, const json::object& given, const Bytes& name, bool of_operator) {
    if (of_operator && call->api.options.operator_policies_fixed && !call->is_from_socket())
        return call->refuse_operator_policies();
    PutPolicy policy;
    policy.vhost = call->vhost;
    policy.name = name;
    policy.of_operator = of_operator;
    // The value of a parameter stands one level deeper than that of a policy.
    call->body = given;
    if (!call->require({"pattern", "definition"})) return;
    policy.pattern = call->text_field("pattern").value_or("");
    policy.apply_to = call->text_field("apply-to").value_or("all");
    if (const json::value* const value = given.if_contains("priority");
        value && !value->is_null()) {
        const auto priority = call->number_field("priority");
        if (!priority || *priority < INT32_MIN || *priority > INT32_MAX)
            return refuse_policy(call, "priority should be number");
        policy.priority = static_cast<std::int32_t>(*priority);
    }
    auto definition = call->table_field("definition");
    if (!definition) return;
    policy.definition = std::move(*definition);
    if (const Bytes fault = fault_in_policy(policy); !fault.empty())
        return refuse_policy(call, fault);
    put_if_permitted(call, policy);
}

template <bool OfOperator>
void put_policy(const CallPtr& call) {
    put_policy_from(call, json::object(call->body), call->names[1], OfOperator);
}

template <bool OfOperator>
void delete_policy(const CallPtr& call) {
    if (OfOperator && call->api.options.operator_policies_fixed && !call->is_from_socket())
        return call->refuse_operator_policies();
    call->remove(DeletePolicy{call->vhost, call->names[1], OfOperator});
}

/// Access keys are credentials, and operator policies and limits exist to restrict policymakers.
bool is_restricted(const Call& call, std::string_view component) {
    return !call.visitor.administrator &&
           (component == kAccessKeyComponent || component == kOperatorPolicyComponent ||
            component == kVhostLimitsComponent);
}

JsonRows parameters(const Call& call, std::string_view component) {
    JsonRows rows =
        parameter_rows(call.api.core.topology(), call.open_vhosts(), call.visitor.administrator);
    std::erase_if(rows, [component](const json::object& row) {
        return !component.empty() && row.at("component").get_string() != component;
    });
    return rows;
}

void list_parameters(const CallPtr& call) {
    call->list(parameters(*call, call->names.empty() ? std::string_view() : call->names[0]));
}

void get_parameter(const CallPtr& call) {
    for (json::object& row : parameters(*call, call->names[0]))
        if (row.at("name").get_string() == call->names[2]) return call->object(std::move(row));
    call->not_found();
}

void put_link_parameter(
    const CallPtr& call, const VhostParameter& parameter, LinkParameterChange change) {
    if (!change.fault.empty()) return refuse_policy(call, change.fault);
    if (!change.unsupported.empty()) return refuse_policy(call, change.unsupported);
    for (const Bytes& vhost : change.local_vhosts) {
        if (call->may_enter(vhost)) continue;
        return refuse_policy(
            call,
            fmt::format("user \"{}\" may not connect to vhost \"{}\"", call->visitor.name, vhost));
    }
    const auto& stored = call->api.core.topology().global_parameters();
    const bool existed = stored.contains(global_name(parameter).value_or(""));
    call->administer(
        ChangeDefinitions{std::move(change.commands)},
        [call, existed, warnings = json_texts(change.warnings)](const AdminReply&) {
            if (call->wants_report()) return call->value(json::object{{"warnings", warnings}});
            call->done(existed ? 204 : 201);
        });
}

void put_parameter(const CallPtr& call) {
    if (is_restricted(*call, call->names[0])) return call->refuse("Not administrator user");
    if (!call->require({"value"})) return;
    const json::value value = call->body.at("value");
    const std::string& component = call->names[0];
    if (component == kOperatorPolicyComponent && value.is_object())
        return put_policy_from(call, value.get_object(), call->names[2], true);
    if (component == kVhostLimitsComponent && call->names[2] == "limits") {
        auto limits = table_of(value);
        if (limits.has_error()) return refuse_policy(call, "value " + limits.error().message);
        PutLimits put{false, call->vhost, std::move(*limits)};
        if (const Bytes fault = fault_in_limits(put); !fault.empty())
            return refuse_policy(call, fault);
        const bool existed = !call->api.core.topology().definitions(call->vhost).limits.empty();
        return call->put({std::move(put)}, existed);
    }
    const VhostParameter parameter{call->vhost, component, call->names[2]};
    const auto make_change = [call, parameter, value] {
        const Core& core = call->api.core;
        if (call->visitor.administrator)
            return change_link_parameter(parameter, value, &core.topology());
        return change_link_parameter_as(as_author(call->visitor), parameter, value, core);
    };
    const auto change = make_change();
    if (!change) return refuse_policy(call, fmt::format("component {} not found", component));
    // The change depends on the topology, so it is made again when the answers are there.
    ask_for_vhosts(call, change->local_vhosts, [call, parameter, make_change] {
        put_link_parameter(call, parameter, make_change().value());
    });
}

void delete_parameter(const CallPtr& call) {
    if (is_restricted(*call, call->names[0])) return call->refuse("Not administrator user");
    if (call->names[0] == kOperatorPolicyComponent && call->api.options.operator_policies_fixed &&
        !call->is_from_socket())
        return call->refuse_operator_policies();
    auto deletion = parameter_deletion({call->vhost, call->names[0], call->names[2]});
    deletion ? call->remove(std::move(*deletion)) : call->not_found();
}

constexpr Access kPolicies = Access::policymaker;
constexpr std::string_view kOne = "/policies/{vhost}/{policy}";
constexpr std::string_view kOneOfOperator = "/operator-policies/{vhost}/{policy}";
constexpr std::string_view kParameter = "/parameters/{component}/{vhost}/{parameter}";

constexpr Endpoint kPolicyEndpoints[] = {
    {Verb::get, "/policies", Access::manager, with_open_vhosts<list_policies<false>>},
    {Verb::get, "/policies/{vhost}", Access::vhost, list_policies<false>},
    {Verb::get, kOne, kPolicies, get_policy<false>},
    {Verb::put, kOne, kPolicies, put_policy<false>},
    {Verb::del, kOne, kPolicies, delete_policy<false>},
    {Verb::get, "/operator-policies", Access::manager, with_open_vhosts<list_policies<true>>},
    {Verb::get, "/operator-policies/{vhost}", Access::vhost, list_policies<true>},
    {Verb::get, kOneOfOperator, Access::administrator, get_policy<true>},
    {Verb::put, kOneOfOperator, Access::administrator, put_policy<true>},
    {Verb::del, kOneOfOperator, Access::administrator, delete_policy<true>},
    {Verb::get, "/parameters", kPolicies, with_open_vhosts<list_parameters>},
    {Verb::get, "/parameters/{component}", kPolicies, with_open_vhosts<list_parameters>},
    {Verb::get, "/parameters/{component}/{vhost}", kPolicies, list_parameters},
    {Verb::get, kParameter, kPolicies, get_parameter},
    {Verb::put, kParameter, kPolicies, put_parameter},
    {Verb::del, kParameter, kPolicies, delete_parameter},
};

}  // namespace

std::span<const Endpoint> policy_endpoints() { return kPolicyEndpoints; }

}  // namespace lvt::broker
