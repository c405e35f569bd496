// /global-parameters and /cluster-name, which is one of them.
#include "broker/core/topology/topology.h"
#include "broker/management/controllers/endpoints.h"
#include "broker/management/json/global_parameters.h"
#include "broker/management/json/json_values.h"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

namespace lvt::broker {

namespace json = boost::json;
using http::Verb;

namespace {

constexpr std::size_t kValueBytesMax = 1024 * 1024;

Bytes shown_cluster_name(const Call& call) {
    return cluster_name(call.api.core.topology(), call.api.options.cluster_name);
}

json::object global_parameter_json(ByteView name, json::value value) {
    return {{"name", json_text(name)}, {"value", std::move(value)}};
}

/// The cluster has a name whether somebody has set it or not.
std::vector<json::object> global_parameters(const Call& call) {
    std::vector<json::object> rows;
    rows.push_back(
        global_parameter_json(kClusterNameParameter, json_text(shown_cluster_name(call))));
    for_each_parameter_of_users(
        call.api.core.topology(), [&](const Bytes& name, const Bytes& value) {
            boost::system::error_code error;
            if (name != kClusterNameParameter)
                rows.push_back(global_parameter_json(name, json::parse(value, error)));
        });
    return rows;
}

void list_global_parameters(const CallPtr& call) { call->list(global_parameters(*call)); }

void get_global_parameter(const CallPtr& call) {
    for (json::object& row : global_parameters(*call))
        if (row.at("name").get_string() == call->names[0]) return call->object(std::move(row));
    call->not_found();
}

void put_global(const CallPtr& call, Bytes name, const json::value& value, bool existed) {
    PutGlobalParameter command{std::move(name), json::serialize(value)};
    if (command.value.size() > kValueBytesMax)
        return call->bad_request(
            fmt::format("value is longer than the limit of {} bytes", kValueBytesMax));
    call->put({std::move(command)}, existed);
}

void put_global_parameter(const CallPtr& call) {
    if (!call->require({"value"})) return;
    const Bytes name = call->names[0];
    if (is_of_broker(name)) return call->bad_request("a name must not begin with a zero");
    const json::value value = call->body.at("value");
    if (name == kClusterNameParameter && !value.is_string())
        return call->bad_request("the name of the cluster must be a string");
    put_global(call, name, value, call->api.core.topology().global_parameters().contains(name));
}

void delete_global_parameter(const CallPtr& call) {
    if (is_of_broker(call->names[0])) return call->not_found();
    call->remove(DeleteGlobalParameter{call->names[0]});
}

void get_cluster_name(const CallPtr& call) {
    call->object({{"name", json_text(shown_cluster_name(*call))}});
}

void put_cluster_name(const CallPtr& call) {
    if (!call->require({"name"})) return;
    const json::value name = call->body.at("name");
    if (!name.is_string()) return call->bad_request("the name of the cluster must be a string");
    put_global(call, Bytes(kClusterNameParameter), name, true);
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
