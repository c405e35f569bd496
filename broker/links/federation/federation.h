// Finds the federation links that policies ask for: one for each exchange or queue and each of
// its upstreams.
#pragma once

#include "broker/links/runtime/link.h"

namespace lvt::broker {

/// A policy that names a missing or invalid upstream yields links with a fault.
void plan_federation(const LinkPlanning& planning, std::vector<LinkPlan>& plans);

}  // namespace lvt::broker
