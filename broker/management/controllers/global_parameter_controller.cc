// /global-parameters and /cluster-name, which is one of them.
#include "broker/core/topology/replicate_parameter.h"
#include "broker/core/topology/topology.h"
#include "broker/management/controllers/endpoints.h"
#include "broker/management/json/admin_operations.h"
#include "broker/management/json/global_parameters.h"
#include "broker/management/json/json_values.h"
#include "broker/management/views/definition_rows.h"

namespace lvt::broker {

namespace json = boost::json;
using http::Verb;

namespace {

Bytes shown_cluster_name(const Call& call) {
    return cluster_name(call.api.core.topology(), call.api.options.cluster_name);
}

JsonRows global_parameters(const Call& call) {
    return global_parameter_rows(call.api.core.topology(), call.api.options.cluster_name);
}

void list_global_parameters(const CallPtr& call) { call->list(global_parameters(*call)); }

void get_global_parameter(const CallPtr& call) {
    for (json::object& row : global_parameters(*call))
        if (row.at("name").get_string() == call->names[0]) return call->object(std::move(row));
    call->not_found();
}

/// Returns false, and rejects the request, if the broker itself reads the parameter and the user is
/// no administrator. A policymaker's authority ends at its virtual hosts.
bool may_change_parameter(const CallPtr& call) {
    const ByteView name = call->names[0];
    const bool steers_cluster = name == kReplicateParameter || name == kClusterNameParameter ||
                                name == kClusterTagsParameter;
    if (!steers_cluster || call->visitor.administrator) return true;
    call->refuse("Not administrator user");
    return false;
}

void put_global(const CallPtr& call, Bytes name, const json::value& value, bool existed) {
    Result<PutGlobalParameter> put = make_global_parameter(std::move(name), value);
    if (put.has_error()) return call->bad_request(put.error().message);
    call->put({std::move(*put)}, existed);
}

void put_global_parameter(const CallPtr& call) {
    if (!may_change_parameter(call) || !call->require({"value"})) return;
    const Bytes name = call->names[0];
    const bool existed = call->api.core.topology().global_parameters().contains(name);
    put_global(call, name, call->body.at("value"), existed);
}

void delete_global_parameter(const CallPtr& call) {
    if (!may_change_parameter(call)) return;
    auto deletion = global_parameter_deletion(call->names[0]);
    deletion ? call->remove(std::move(*deletion)) : call->not_found();
}

void get_cluster_name(const CallPtr& call) {
    call->object({{"name", json_text(shown_cluster_name(*call))}});
}

void put_cluster_name(const CallPtr& call) {
    if (!call->require({"name"})) return;
    put_global(call, Bytes(kClusterNameParameter), call->body.at("name"), true);
}

constexpr Endpoint kGlobalParameterEndpoints[] = {
    {Verb::get, "/global-parameters", Access::policymaker, list_global_parameters},
    {Verb::get, "/global-parameters/{name}", Access::policymaker, get_global_parameter},
    {Verb::put, "/global-parameters/{name}", Access::policymaker, put_global_parameter},
    {Verb::del, "/global-parameters/{name}", Access::policymaker, delete_global_parameter},
    {Verb::get, "/cluster-name", Access::manager, get_cluster_name},
    {Verb::put, "/cluster-name", Access::administrator, put_cluster_name},
};

}  // namespace

std::span<const Endpoint> global_parameter_endpoints() { return kGlobalParameterEndpoints; }

}  // namespace lvt::broker
