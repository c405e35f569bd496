// ShardLinks: which link carries the messages of shards' groups to another node. Two nodes have one such link, for both directions, and the node
// with the lower id dials it when it has something to say. It is not their stream's link: a heartbeat must not wait behind a large batch.
#pragma once

#include "broker/net/peer/links.h"
#include "cluster/node/peer.h"

#include <map>
#include <vector>

namespace lvt::broker {

class ShardLinks {
public:
    /// `links` must outlive it.
    ShardLinks(cluster::NodeId self, Links& links) : self_(self), links_(links) {}

    /// There is a message for the node. 0: it has no link, and the message has to take another way.
    std::uint64_t link_to(cluster::NodeId node);
    /// Dials those that were asked for in vain, and gives up links to processes that are no more. `peers`: the members.
    void look(const std::vector<cluster::Peer>& peers);

    /// False: it is none of these links.
    bool on_open(std::uint64_t link);
    void on_closed(std::uint64_t link);
    /// A message of the node has come on the link.
    void on_message(std::uint64_t link, cluster::NodeId from);

private:
    struct Way {
        /// Another start or another address is another way.
        cluster::Peer peer;
        /// 0: none.
        std::uint64_t link = 0;
        bool open = false;
        bool wanted = false;
    };

    Way* way_of(std::uint64_t link);

    const cluster::NodeId self_;
    Links& links_;
    std::map<cluster::NodeId, Way> ways_;
};

}  // namespace lvt::broker
