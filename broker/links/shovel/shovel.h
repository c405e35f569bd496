// A shovel is the link that a parameter of the component `shovel` describes.
#pragma once

#include "broker/links/runtime/link.h"
#include "broker/links/runtime/parameter_reader.h"

namespace lvt::broker {

void plan_shovels(const LinkPlanning& planning, std::vector<LinkPlan>& plans);

[[nodiscard]] ParameterCheck check_shovel(
    const VhostParameter& parameter, const boost::json::value& value);

}  // namespace lvt::broker
