#include "broker/net/peer/unauthenticated_links.h"

#include "broker/net/accept/admission_control.h"

namespace lvt::broker {

void UnauthenticatedLinks::add(std::uint64_t link, const std::string& address) {
    sources_.emplace(link, source_of(address));
}

std::optional<std::uint64_t> UnauthenticatedLinks::link_to_evict() const {
    if (sources_.size() <= count_max_) return std::nullopt;
    struct Crowd {
        std::size_t count = 0;
        std::uint64_t oldest = 0;
    };
    std::map<std::string, Crowd> crowds;
    const Crowd* largest = nullptr;
    for (const auto& [link, source] : sources_) {
        Crowd& crowd = crowds[source];
        if (crowd.count++ == 0) crowd.oldest = link;
        if (!largest || crowd.count > largest->count) largest = &crowd;
    }
    return largest->oldest;
}

}  // namespace lvt::broker
