// Derives an AWS region from a zone's name, and the domain of its endpoints from the region.
#pragma once

#include <string>
#include <string_view>

namespace lvt::discovery {

/// Returns "us-west-2" for "us-west-2a", "us-west-2-lax-1a" and "us-west-2-wl1-las-wlz-1".
[[nodiscard]] std::string region_of_zone(std::string_view zone);

/// Returns the domain of the region's endpoints, such as "amazonaws.com" or "c2s.ic.gov". Returns
/// an empty string if the region belongs to no known partition.
[[nodiscard]] std::string_view domain_of_region(std::string_view region);

}  // namespace lvt::discovery
