#include "broker/metrics/link_metrics.h"

#include <map>

namespace lvt::broker {

void add_link_metrics(Exposition& out, std::span<const ScrapedLink> links, bool per_link) {
    for (const bool shovels : {true, false}) {
        const auto family =
            shovels
                ? out.family("shovel_dynamic", MetricType::gauge, "Shovels by status")
                : out.family("federation_links", MetricType::gauge, "Federation links by status");
        std::map<std::string, std::uint64_t> counts{{"running", 0}};
        for (const ScrapedLink& link : links)
            if (link.is_shovel == shovels) ++counts[link.status];
        for (const auto& [status, count] : counts) out.add(family, count, label("status", status));
    }
    if (!per_link) return;
    const auto forwarded = out.family(
        "link_messages_forwarded_total",
        MetricType::counter,
        "Messages that a shovel or federation link has moved since it started");
    const auto pending = out.family(
        "link_messages_pending",
        MetricType::gauge,
        "Messages that a shovel or federation link holds until they are confirmed");
    for (const ScrapedLink& link : links) {
        const std::string labels = label("kind", link.is_shovel ? "shovel" : "federation") +
                                   label("vhost", link.vhost) + label("link", link.name);
        out.add(forwarded, link.forwarded, labels);
        out.add(pending, link.pending, labels);
    }
}

}  // namespace lvt::broker
