// Lists the kinds of links: their planners, and the validation of their parameters.
#pragma once

#include "broker/links/runtime/link.h"
#include "broker/links/runtime/parameter_reader.h"

namespace lvt::broker {

/// Returns the links of all kinds that the topology asks for.
[[nodiscard]] std::vector<LinkPlan> plan_links(const LinkPlanning& planning);

/// Validates a parameter of a shovel or of federation, for the HTTP API, ctl and imports. Returns
/// nothing for any other component.
[[nodiscard]] std::optional<ParameterCheck> check_link_parameter(
    const VhostParameter& parameter, const boost::json::value& value);

}  // namespace lvt::broker
