#include "broker/net/peer/shard_links.h"

#include <algorithm>
#include <utility>

namespace lvt::broker {

std::uint64_t ShardLinks::link_to(cluster::NodeId node) {
    const auto found = states_.find(node);
    if (found == states_.end()) return 0;
    PeerState& state = found->second;
    state.wanted = !state.open;
    return state.open ? state.link : 0;
}

void ShardLinks::look(const std::vector<cluster::Peer>& peers) {
    for (auto at = states_.begin(); at != states_.end();) {
        if (std::ranges::find(peers, at->second.peer) != peers.end()) {
            ++at;
            continue;
        }
        // A link to a machine that has lost power would stay open for seconds, while the node is
        // already back at another address.
        const PeerState gone = std::move(at->second);
        at = states_.erase(at);
        if (gone.peer.id > self_) links_.drop(gone.link, "its process has exited");
    }
    for (const cluster::Peer& peer : peers) {
        if (peer.id == self_) continue;
        PeerState& state = states_.try_emplace(peer.id, PeerState{peer}).first->second;
        if (std::exchange(state.wanted, false) && state.link == 0 && peer.id > self_)
            state.link = links_.open(peer.host, peer.port);
    }
}

ShardLinks::PeerState* ShardLinks::state_of(std::uint64_t link) {
    const auto found =
        std::ranges::find_if(states_, [link](const auto& one) { return one.second.link == link; });
    return found == states_.end() ? nullptr : &found->second;
}

bool ShardLinks::on_open(std::uint64_t link) {
    PeerState* const state = state_of(link);
    if (state != nullptr) state->open = true;
    return state != nullptr;
}

void ShardLinks::on_closed(std::uint64_t link) {
    if (PeerState* const state = state_of(link)) *state = PeerState{state->peer};
}

void ShardLinks::on_message(std::uint64_t link, cluster::NodeId from) {
    const auto found = states_.find(from);
    if (from > self_ || found == states_.end()) return;
    found->second.link = link;
    found->second.open = true;
}

}  // namespace lvt::broker
