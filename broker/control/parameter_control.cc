// The verbs for runtime parameters, global parameters, the cluster's name and feature flags.
#include "broker/control/verb_groups.h"
#include "broker/core/api/nested_json.h"
#include "broker/management/json/admin_operations.h"
#include "broker/management/json/definitions.h"
#include "broker/management/json/global_parameters.h"
#include "broker/management/json/json_values.h"
#include "broker/management/json/link_parameters.h"
#include "broker/management/views/definition_rows.h"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {
namespace {

namespace json = boost::json;

/// These are RabbitMQ's components, apart from those that define links.
constexpr ByteView kComponents[] = {kVhostLimitsComponent, kOperatorPolicyComponent, "federation"};

/// Fails the request and returns nothing if the operand is not JSON.
std::optional<json::value> value_operand(const ControlRequest& request, std::size_t index) {
    boost::system::error_code error;
    json::value value = json::parse(request.word(index), error);
    if (!error && !has_infinite_number(value)) return std::make_optional(std::move(value));
    request.fail("JSON decoding error. Reason: badarg");
    return std::nullopt;
}

/// Replies with `result` if the core accepts the change.
void commit_parameters(
    const ControlRequest& request, ChangeDefinitions change, const json::value& result = true) {
    request.administer(std::move(change), [request, result](const AdminReply& reply) {
        if (reply.outcome == AdminOutcome::done) return request.reply(result);
        if (reply.outcome == AdminOutcome::no_such_vhost) return request.fail_for_vhost(reply.text);
        if (reply.outcome == AdminOutcome::not_found)
            return request.fail("Parameter does not exist");
        request.fail(reply.text.empty() ? "the change was refused" : reply.text);
    });
}

void commit_deletion(const ControlRequest& request, std::optional<MetadataCommand> deletion) {
    if (!deletion) return request.fail("Parameter does not exist");
    commit_parameters(request, {{std::move(*deletion)}, ChangeDefinitions::Require::present});
}

void commit_global(const ControlRequest& request, Bytes name, const json::value& value) {
    Result<PutGlobalParameter> put = make_global_parameter(std::move(name), value);
    if (put.has_error()) return request.fail(put.error().message);
    commit_parameters(request, {.commands = {std::move(*put)}});
}

void set_cluster_name(const ControlRequest& request) {
    commit_global(request, Bytes(kClusterNameParameter), json_text(request.word(0)));
}

void set_global_parameter(const ControlRequest& request) {
    if (const auto value = value_operand(request, 1))
        commit_global(request, request.word(0), *value);
}

void clear_global_parameter(const ControlRequest& request) {
    commit_deletion(request, global_parameter_deletion(request.word(0)));
}

/// Imports all parameters but those of links, so it accepts what a definitions file may contain.
/// The reply lists the warnings, for example about a parameter that is stored but has no effect.
void set_parameter(const ControlRequest& request) {
    const auto reject = [&request](ByteView why) {
        request.fail(fmt::format("Validation failed\n\n{}\n", why));
    };
    const VhostParameter named{request.vhost(), request.word(0), request.word(1)};
    std::optional<json::value> value = value_operand(request, 2);
    if (!value || !request.require_vhost()) return;
    if (auto link = change_link_parameter(named, *value, &request.topology())) {
        const std::string& fault = link->fault.empty() ? link->unsupported : link->fault;
        if (!fault.empty()) return reject(fault);
        return commit_parameters(request, {std::move(link->commands)}, json_texts(link->warnings));
    }
    const json::object parameter{
        {"component", json_text(named.component)},
        {"name", json_text(named.name)},
        {"value", std::move(*value)},
        {"vhost", json_text(named.vhost)}};
    SystemRandom random;
    auto read = read_definitions(
        json::serialize(json::object{{"parameters", json::array{parameter}}}), named.vhost, random);
    if (read.has_error()) return reject(read.error().message);
    if (read->commands.empty() || std::ranges::count(kComponents, named.component) == 0)
        return reject(fmt::format("component {} not found", named.component));
    commit_parameters(request, {std::move(read->commands)}, json_texts(read->ignored));
}

void clear_parameter(const ControlRequest& request) {
    commit_deletion(
        request, parameter_deletion({request.vhost(), request.word(0), request.word(1)}));
}

void show_parameters(const ControlRequest& request) {
    if (!request.require_vhost()) return;
    JsonRows rows = parameter_rows(request.topology(), {request.vhost()}, true);
    // Scripts expect the limits in the first row.
    std::stable_partition(rows.begin(), rows.end(), [](const json::object& row) {
        return row.at("component") == "vhost-limits";
    });
    request.reply_rows(std::move(rows), "value");
}

void show_global_parameters(const std::string& configured_name, const ControlRequest& request) {
    request.reply_rows(global_parameter_rows(request.topology(), configured_name), "value");
}

void show_feature_flags(const std::string& version, const ControlRequest& request) {
    request.reply_rows(feature_flag_rows(version));
}

}  // namespace

ControlVerbs parameter_control_verbs(const Config& config) {
    const std::string& named = config.server.cluster_name;
    return {
        {"set_cluster_name", set_cluster_name},
        {"set_global_parameter", set_global_parameter},
        {"clear_global_parameter", clear_global_parameter},
        {"list_global_parameters",
         std::bind_front(show_global_parameters, named.empty() ? config.node_name : named)},
        {"set_parameter", set_parameter},
        {"clear_parameter", clear_parameter},
        {"list_parameters", show_parameters},
        {"list_feature_flags", std::bind_front(show_feature_flags, config.server.version)}};
}

}  // namespace lvt::broker
