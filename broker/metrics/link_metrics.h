// The metrics of shovels and federation links.
#pragma once

#include "broker/metrics/exposition.h"

#include <span>

namespace lvt::broker {

struct ScrapedLink {
    bool is_shovel = false;
    std::string status;
    Bytes vhost;
    /// This is the name of a shovel, or the ID of a federation link.
    Bytes name;
    std::uint64_t forwarded = 0;
    std::uint64_t pending = 0;
};

/// Adds the number of links by status, and with `per_link` the counters of each.
void add_link_metrics(Exposition& out, std::span<const ScrapedLink> links, bool per_link);

}  // namespace lvt::broker
