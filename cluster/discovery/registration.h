// Registration: keeps this node and its cluster's mark registered with the discovery service while
// the process runs. Renewals have their own deadline, which other requests to the service do not
// move. It has no thread and no clock, and its calls block like those of the mechanism.
#pragma once

#include "cluster/discovery/peer_discovery.h"
#include "protocol/base/log_sink.h"

namespace lvt::discovery {

/// Returns the cluster's id, with which a mark begins.
[[nodiscard]] std::string_view marked_cluster(std::string_view mark);

class Registration {
public:
    /// Unless `wanted` is set, nothing is sent to the service. Both references must outlive this
    /// object. All times are monotonic.
    Registration(PeerDiscovery& mechanism, bool wanted, LogSink& log);

    /// Makes the first registration, which must precede a listing. Other nodes cannot find an
    /// unregistered node, so a failure counts as a failure of discovery.
    [[nodiscard]] DiscoveryResult<void> begin(Milliseconds now);
    /// Returns when renew() is due, or nothing if it never is.
    [[nodiscard]] std::optional<Milliseconds> deadline() const { return due_; }
    void renew(Milliseconds now);
    /// Unregisters the node, when it stops or will not take part in a cluster.
    void end();

    /// Returns true if the service also stores the marks of clusters.
    [[nodiscard]] bool keeps_marks() const { return wanted_ && mechanism_.supports_mark(); }
    /// Sets the mark of this node's cluster, which is written again if the service loses it.
    void keep_mark(std::string mark) { mark_ = std::move(mark); }

private:
    [[nodiscard]] Milliseconds interval() const;
    [[nodiscard]] Milliseconds retry_interval() const;
    [[nodiscard]] DiscoveryResult<void> renew_mark();
    void log_failure(Milliseconds now, const DiscoveryError& error);

    PeerDiscovery& mechanism_;
    const bool wanted_;
    LogSink& log_;
    /// A registration was attempted, and the service may have it.
    bool begun_ = false;
    bool registered_ = false;
    std::optional<Milliseconds> due_;
    std::string mark_;
    /// The last logged error, and the time at which it may be logged again.
    std::string last_error_;
    Milliseconds silent_until_{};
};

}  // namespace lvt::discovery
