// ClientLimits: how many connections and channels virtual hosts and users may have, in the whole cluster.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/permission_check.h"
#include "broker/core/peer/limit_counts.h"

namespace lvt::broker {

class Peers;
class Sessions;

/// The lane is to ask before it opens a channel.
bool channels_limited(const CoreContext& core, const SessionState& session);

class ClientLimits {
public:
    ClientLimits(CoreContext& core, Sessions& sessions, Peers& peers)
        : core_(core), sessions_(sessions), peers_(peers) {}

    Done check_connection(const SessionState& session, const VirtualHost& vhost);
    Done check_channel(const SessionState& session);
    void on_change() { changed_ = stale_ = true; }
    /// One of the other nodes has not been told.
    void on_peer_up() { stale_ = true; }
    /// At the end of a turn.
    void tell_peers();

private:
    LimitCounts own_counts();
    /// Those that are open in the cluster.
    std::uint64_t count_connections(ByteView vhost);
    LimitCounts::OfUser count_of_user(ByteView user);

    CoreContext& core_;
    Sessions& sessions_;
    Peers& peers_;
    /// Whose limits are to be counted, all 0; looked up anew where they have changed.
    LimitCounts limited_;
    bool changed_ = true;
    /// The other nodes were told before the last change of limits, or before one of them was there.
    bool stale_ = true;
    /// Connections and channels that had come and gone when they were last told.
    std::uint64_t told_changes_ = 0;
};

}  // namespace lvt::broker
