// How formation uses the mark at the discovery service. When registrations lapse, nodes see no
// peers, and each would found a cluster. The mark can be written only once, so only one of these
// clusters is founded. The others are void, and their voters join the marked one.
#include "cluster/node/formation.h"

#include <fmt/format.h>

namespace lvt::cluster {
namespace {

constexpr std::uint64_t kClaimIntervalMs = 1000;

}  // namespace

void Formation::found(std::uint64_t now_ms, const Charter& charter) {
    if (!options_.marks) return belong(charter, charter.founders, "founded");
    chosen_ = charter;
    attempt_.reset();
    next_claim_ms_ = now_ms;
    claim(now_ms);
}

void Formation::claim(std::uint64_t now_ms) {
    if (claiming_ || now_ms < next_claim_ms_) return;
    claiming_ = true;
    output_.mark = ClusterMark::of(*chosen_);
}

void Formation::marked(
    std::uint64_t now_ms, const discovery::DiscoveryResult<ClusterMark>& in_force) {
    now_ms_ = now_ms;
    claiming_ = false;
    next_claim_ms_ = now_ms + kClaimIntervalMs;
    // This node has met a member of a cluster meanwhile.
    if (!chosen_ || state_.cluster) return;
    const Charter charter = *chosen_;
    if (in_force.has_value()) {
        if (in_force->is_of(charter)) return belong(charter, charter.founders, "founded");
        log(LogLevel::warning,
            fmt::format(
                "cluster {} is not founded: the discovery service has the mark of cluster {}",
                to_text(charter.cluster),
                in_force->cluster));
        chosen_.reset();
        mark_ = *in_force;
    } else if (in_force.error().failure == discovery::Failure::permanent) {
        // Without permission to write the mark, the cluster is founded as if the service kept none.
        log(LogLevel::warning,
            fmt::format(
                "the cluster's mark cannot be written, so nothing but its size keeps a second one "
                "from being founded while registrations are missing: {}",
                in_force.error().message));
        return belong(charter, charter.founders, "founded");
    } else if (in_force.error().failure == discovery::Failure::transient) {
        status(
            now_ms,
            LogLevel::warning,
            fmt::format("the cluster's mark is not written yet: {}", in_force.error().message));
    }
    tick(now_ms);
}

const ClusterMark* Formation::awaited() const {
    if (!mark_) return nullptr;
    // This node was founding the marked cluster when its previous process ended.
    if (state_.vote.charter && mark_->is_of(*state_.vote.charter)) return nullptr;
    return &*mark_;
}

std::string Formation::member_of(std::string_view cluster) const {
    const auto is_of = [&](const std::optional<Charter>& charter) {
        return charter && to_text(charter->cluster) == cluster;
    };
    if (is_of(state_.cluster) && !state_.removed) return options_.self.name;
    for (const auto& [id, seen] : seen_)
        if (is_of(seen.cluster) && is_heard(id)) return seen.peer.name;
    return {};
}

bool Formation::is_void(const Charter& charter) const {
    if (chosen_) return chosen_->cluster != charter.cluster;
    return mark_ && !mark_->is_of(charter);
}

}  // namespace lvt::cluster
