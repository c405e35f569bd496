// ShardLinks: selects the link that carries the shards' Raft messages to another node. Two nodes
// share one such link for both directions, which the node with the lower id dials on demand. It is
// separate from their stream's link, so that a heartbeat never waits behind a large batch.
#pragma once

#include "broker/net/peer/links.h"
#include "cluster/node/peer.h"

#include <map>
#include <vector>

namespace lvt::broker {

class ShardLinks {
public:
    /// `links` must outlive this object.
    ShardLinks(cluster::NodeId self, Links& links) : self_(self), links_(links) {}

    /// Returns the link for a message to the node. Returns 0 if there is none, in which case the
    /// message must take another link.
    std::uint64_t link_to(cluster::NodeId node);
    /// Dials the nodes for which link_to() had no link, and drops links to processes that have
    /// ended. `peers` are the cluster's members.
    void look(const std::vector<cluster::Peer>& peers);

    /// Returns false if the link is not a shard link.
    bool on_open(std::uint64_t link);
    void on_closed(std::uint64_t link);
    /// Reports that a message from the node has arrived on the link.
    void on_message(std::uint64_t link, cluster::NodeId from);

private:
    struct PeerState {
        /// A restart or a new address of the node gets a new entry.
        cluster::Peer peer;
        /// This is 0 if there is no link.
        std::uint64_t link = 0;
        bool open = false;
        bool wanted = false;
    };

    PeerState* state_of(std::uint64_t link);

    const cluster::NodeId self_;
    Links& links_;
    std::map<cluster::NodeId, PeerState> states_;
};

}  // namespace lvt::broker
