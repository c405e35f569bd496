// Replaces link_kinds.cc in a build without links.
#include "broker/config/feature.h"
#include "broker/links/federation/upstream.h"
#include "broker/links/link_kinds.h"

namespace lvt::broker {

std::optional<ParameterCheck> check_link_parameter(
    const VhostParameter& parameter, const boost::json::value& /*value*/) {
    for (const ByteView component : {kShovelComponent, kUpstreamComponent, kUpstreamSetComponent})
        if (parameter.component == component)
            return ParameterCheck{.unsupported = missing_part("LEVERET_LINKS")};
    return std::nullopt;
}

}  // namespace lvt::broker
