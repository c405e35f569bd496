// ClientLimits enforces the limits on connections and channels. Those of a virtual host or a user
// apply to the whole cluster.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/permission_check.h"
#include "broker/core/peer/limit_counts.h"

namespace lvt::broker {

class Peers;
class Sessions;

/// Returns true if the lane must ask the core before it opens a channel.
bool channels_limited(const CoreContext& core, const SessionState& session);

class ClientLimits {
public:
    ClientLimits(CoreContext& core, Sessions& sessions, Peers& peers)
        : core_(core), sessions_(sessions), peers_(peers) {}

    Done check_connection(const SessionState& session, const VirtualHost& vhost);
    Done check_channel(const SessionState& session);
    void on_change() { changed_ = stale_ = true; }
    /// Notes that a peer has connected and needs this node's counts.
    void on_peer_up() { stale_ = true; }
    /// Sends changed counts to the peers. It is called at the end of a turn.
    void send_counts_to_peers();

private:
    LimitCounts own_counts();
    /// These count what is open in the whole cluster.
    std::uint64_t count_connections(ByteView vhost);
    LimitCounts::OfUser count_of_user(ByteView user);

    CoreContext& core_;
    Sessions& sessions_;
    Peers& peers_;
    /// This has a zero count for each user and virtual host with limits. A change rebuilds it.
    LimitCounts limited_;
    bool changed_ = true;
    /// The limits have changed, or a peer has connected, since the counts were last sent.
    bool stale_ = true;
    /// This many connections and channels had opened or closed when the counts were last sent.
    std::uint64_t sent_changes_ = 0;
};

}  // namespace lvt::broker
