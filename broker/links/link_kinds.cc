#include "broker/links/link_kinds.h"

#include "broker/core/definitions/link_records.h"
#include "broker/links/federation/federation.h"
#include "broker/links/federation/upstream.h"
#include "broker/links/shovel/shovel.h"

namespace lvt::broker {

std::vector<LinkPlan> plan_links(const LinkPlanning& planning) {
    std::vector<LinkPlan> plans;
    plan_shovels(planning, plans);
    plan_federation(planning, plans);
    return plans;
}

std::optional<ParameterCheck> check_link_parameter(
    const VhostParameter& parameter, const boost::json::value& value) {
    if (parameter.component == kShovelComponent) return check_shovel(parameter, value);
    if (parameter.component == kUpstreamSetComponent) return check_upstream_set(parameter, value);
    if (parameter.component != kUpstreamComponent) return std::nullopt;
    Upstream upstream;
    return read_upstream(parameter, value, upstream);
}

}  // namespace lvt::broker
