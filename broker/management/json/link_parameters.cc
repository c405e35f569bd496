#include "broker/management/json/link_parameters.h"

#include "broker/client/uri_secrets.h"
#include "broker/core/definitions/link_records.h"
#include "broker/core/topology/topology.h"
#include "broker/transfer/link_kinds.h"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

namespace lvt::broker {

namespace json = boost::json;

std::optional<LinkParameterChange> change_link_parameter(
    const VhostParameter& parameter, const json::value& value, const Topology* topology) {
    const std::optional<Bytes> name = global_name(parameter);
    std::optional<ParameterCheck> check = check_link_parameter(parameter, value);
    if (!name || !check) return std::nullopt;
    LinkParameterChange change{
        {}, hide_passwords(check->fault), check->unsupported, std::move(check->local_vhosts)};
    ByteView stored;
    if (topology && topology->global_parameters().contains(*name))
        stored = topology->global_parameters().at(*name);
    const Bytes given = json::serialize(value);
    const std::optional<Bytes> restored = restore_passwords(given, stored);
    if (!restored && change.fault.empty())
        change.fault = fmt::format(
            "a URI of {} has the placeholder {} instead of its password",
            parameter.name,
            kHiddenPassword);
    change.commands.emplace_back(PutGlobalParameter{*name, restored.value_or(given)});
    if (parameter.component == kShovelComponent || parameter.component == kUpstreamComponent)
        change.commands.emplace_back(start_command(parameter));
    return change;
}

json::value shown_parameter(ByteView stored) {
    boost::system::error_code error;
    return json::parse(hide_passwords(stored), error);
}

}  // namespace lvt::broker
