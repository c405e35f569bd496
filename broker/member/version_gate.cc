#include "broker/member/version_gate.h"

#include "broker/management/api/node_facts.h"

#include <fmt/format.h>

#include <charconv>
#include <utility>

namespace lvt::broker {
namespace {

constexpr std::string_view kLevelPrefix = "feature level ";
/// Every blank node has a new id. The levels are reported again within a second.
constexpr std::size_t kReportedMax = 4096;

std::uint64_t level_in(std::string_view facts) {
    if (!facts.starts_with(kLevelPrefix)) {
        const auto decoded = decode_node_facts(facts);
        return decoded ? decoded->feature_level : 0;
    }
    std::uint64_t level = 0;
    (void)std::from_chars(facts.data() + kLevelPrefix.size(), facts.data() + facts.size(), level);
    return level;
}

}  // namespace

Bytes VersionGate::level_notice() {
    return fmt::format("{}{}", kLevelPrefix, static_cast<unsigned>(kFeatureLevel));
}

void VersionGate::on_hello(const cluster::Peer& from, const cluster::Hello& hello) {
    if (reported_.size() >= kReportedMax) reported_.clear();
    Reported& reported = reported_[from.id];
    if (from.starts < reported.starts) return;
    if (from.starts > reported.starts) reported = {from.starts, 0, false};
    reported.level = level_in(hello.facts);
    if (!hello.cluster || !is_too_old(from.id) || std::exchange(reported.logged, true)) return;
    log_.log(
        LogLevel::error,
        "cluster: {} runs an earlier version than the cluster needs, and is ignored until it is "
        "upgraded",
        from.name);
}

bool VersionGate::is_too_old(cluster::NodeId id) const {
    const auto required = static_cast<std::uint64_t>(required_.load(std::memory_order_relaxed));
    const auto found = reported_.find(id);
    return found != reported_.end() && found->second.level < required;
}

std::optional<cluster::JoinAnswer> VersionGate::refuse_join(cluster::NodeId id) const {
    if (required_.load(std::memory_order_relaxed) == FeatureLevel::v0_2) return std::nullopt;
    if (!reported_.contains(id))
        return cluster::JoinAnswer{cluster::JoinStatus::later, {}, {}, {}, {}};
    if (!is_too_old(id)) return std::nullopt;
    return cluster::JoinAnswer{
        cluster::JoinStatus::refused,
        {},
        {},
        {},
        "the cluster uses features of a later version of Leveret; upgrade this node first"};
}

}  // namespace lvt::broker
