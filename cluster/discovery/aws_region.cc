#include "cluster/discovery/aws_region.h"

#include <algorithm>

namespace lvt::discovery {
namespace {

struct Partition {
    /// The region's name up to its first or second "-".
    std::string_view prefix;
    std::string_view domain;
};

/// Longer prefixes must come first.
constexpr Partition kPartitions[] = {
    {"us-iso-", "c2s.ic.gov"},
    {"us-isob-", "sc2s.sgov.gov"},
    {"us-isof-", "csp.hci.ic.gov"},
    {"eu-isoe-", "cloud.adc-e.uk"},
    {"eusc-", "amazonaws.eu"},
    {"cn-", "amazonaws.com.cn"},
    {"af-", "amazonaws.com"},
    {"ap-", "amazonaws.com"},
    {"ca-", "amazonaws.com"},
    {"eu-", "amazonaws.com"},
    {"il-", "amazonaws.com"},
    {"me-", "amazonaws.com"},
    {"mx-", "amazonaws.com"},
    {"sa-", "amazonaws.com"},
    {"us-", "amazonaws.com"},
};

bool is_digit(char character) { return character >= '0' && character <= '9'; }

}  // namespace

std::string region_of_zone(std::string_view zone) {
    const auto* const number = std::ranges::find_if(zone, is_digit);
    return {zone.begin(), std::find_if_not(number, zone.end(), is_digit)};
}

std::string_view domain_of_region(std::string_view region) {
    const auto* const found = std::ranges::find_if(
        kPartitions, [&](const Partition& one) { return region.starts_with(one.prefix); });
    return found == std::end(kPartitions) ? std::string_view{} : found->domain;
}

}  // namespace lvt::discovery
