// VersionGate keeps nodes out of the cluster that are too old for its feature level. It runs on the
// cluster's thread.
#pragma once

#include "broker/core/api/feature_level.h"
#include "cluster/node/formation_message.h"
#include "protocol/base/log_sink.h"

#include <atomic>
#include <map>
#include <optional>

namespace lvt::broker {

class VersionGate {
public:
    explicit VersionGate(LogSink& log) : log_(log) {}

    /// Returns what a node's greeting has in place of its facts while it has none, as before it
    /// joins. Every version ignores facts that are not JSON.
    static Bytes level_notice();

    /// Sets the cluster's level. Any thread may call it.
    void require(FeatureLevel level) { required_.store(level, std::memory_order_relaxed); }
    /// Notes the level in a greeting, and logs an error once if a member is too old.
    void on_hello(const cluster::Peer& from, const cluster::Hello& hello);
    /// Returns whether the node has reported a level below the cluster's.
    bool is_too_old(cluster::NodeId id) const;
    /// Returns the answer to a node that may not join, or not before it has reported its level.
    std::optional<cluster::JoinAnswer> refuse_join(cluster::NodeId id) const;

private:
    struct Reported {
        std::uint64_t starts = 0;
        std::uint64_t level = 0;
        bool logged = false;
    };

    LogSink& log_;
    std::atomic<FeatureLevel> required_{FeatureLevel::v0_2};
    std::map<cluster::NodeId, Reported> reported_;
};

}  // namespace lvt::broker
