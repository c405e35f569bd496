#include "broker/transfer/link_kinds.h"

#include "broker/core/definitions/link_records.h"
#include "broker/transfer/shovel/shovel.h"

namespace lvt::broker {

std::vector<LinkPlan> plan_links(const LinkPlanning& planning) {
    std::vector<LinkPlan> plans;
    plan_shovels(planning, plans);
    return plans;
}

std::optional<ParameterCheck> check_link_parameter(
    const VhostParameter& parameter, const boost::json::value& value) {
    if (parameter.component == kShovelComponent) return check_shovel(parameter, value);
    return std::nullopt;
}

}  // namespace lvt::broker
