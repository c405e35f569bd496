// A shovel is the link that a parameter of the component `shovel` describes.
#pragma once

#include "broker/transfer/links/link.h"
#include "broker/transfer/links/parameter_reader.h"

namespace lvt::broker {

void plan_shovels(const LinkPlanning& planning, std::vector<LinkPlan>& plans);

[[nodiscard]] ParameterCheck check_shovel(
    const VhostParameter& parameter, const boost::json::value& value);

}  // namespace lvt::broker
