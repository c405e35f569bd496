#include "broker/net/peer/shard_links.h"

#include <algorithm>
#include <utility>

namespace lvt::broker {

std::uint64_t ShardLinks::link_to(cluster::NodeId node) {
    const auto found = ways_.find(node);
    if (found == ways_.end()) return 0;
    Way& way = found->second;
    way.wanted = !way.open;
    return way.open ? way.link : 0;
}

void ShardLinks::look(const std::vector<cluster::Peer>& peers) {
    for (auto at = ways_.begin(); at != ways_.end();) {
        if (std::ranges::find(peers, at->second.peer) != peers.end()) {
            ++at;
            continue;
        }
        // A link to a machine that has lost power would stay open for seconds, while the node is
        // already back at another address.
        const Way gone = std::move(at->second);
        at = ways_.erase(at);
        if (gone.peer.id > self_) links_.drop(gone.link, "its process is no more");
    }
    for (const cluster::Peer& peer : peers) {
        if (peer.id == self_) continue;
        Way& way = ways_.try_emplace(peer.id, Way{peer}).first->second;
        if (std::exchange(way.wanted, false) && way.link == 0 && peer.id > self_)
            way.link = links_.open(peer.host, peer.port);
    }
}

ShardLinks::Way* ShardLinks::way_of(std::uint64_t link) {
    const auto found =
        std::ranges::find_if(ways_, [link](const auto& one) { return one.second.link == link; });
    return found == ways_.end() ? nullptr : &found->second;
}

bool ShardLinks::on_open(std::uint64_t link) {
    Way* const way = way_of(link);
    if (way != nullptr) way->open = true;
    return way != nullptr;
}

void ShardLinks::on_closed(std::uint64_t link) {
    if (Way* const way = way_of(link)) *way = Way{way->peer};
}

void ShardLinks::on_message(std::uint64_t link, cluster::NodeId from) {
    const auto found = ways_.find(from);
    if (from > self_ || found == ways_.end()) return;
    found->second.link = link;
    found->second.open = true;
}

}  // namespace lvt::broker
