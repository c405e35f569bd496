#include "broker/core/repeated_publishes.h"

#include "broker/core/guest_publishes.h"
#include "broker/core/peers.h"
#include "broker/core/remote_publishes.h"

#include <algorithm>

namespace lvt::broker {

using cluster::NodeId;

void RepeatedPublishes::take_back(RemoteNode& peer, NodeId shard) {
    for (KeptPublish& kept : peer.kept) {
        if (kept.publish.shard != shard) continue;
        std::optional<AwaitedPublish> awaited = RemotePublishes::withdraw(peer, kept);
        items_[shard].push_back(
            {std::move(kept.publish), std::move(awaited), core_.now.monotonic + kServerPatience});
    }
    std::erase_if(peer.kept, [](const KeptPublish& kept) { return !kept.publish.message; });
}

void RepeatedPublishes::go_on() {
    for (auto& [shard, items] : items_) {
        const NodeId server = core_.topology.shards().at(shard).server;
        RemoteNode* const peer = peers_.reachable(server);
        const bool is_served = peer || server == core_.node.id;
        while (!items.empty() && (is_served || items.front().until <= core_.now.monotonic)) {
            Item item = std::move(items.front());
            items.pop_front();
            if (peer)
                repeat(*peer, item);
            else if (is_served)
                repeat_here(item);
            else if (item.awaited)
                remote_publishes_.finish_publish(*item.awaited, true);
        }
    }
    std::erase_if(items_, [](const auto& one) { return one.second.empty(); });
}

std::optional<Milliseconds> RepeatedPublishes::next_deadline() const {
    std::optional<Milliseconds> out;
    for (const auto& [shard, items] : items_)
        out = std::min(out.value_or(items.front().until), items.front().until);
    return out;
}

void RepeatedPublishes::repeat(RemoteNode& peer, Item& item) {
    remote_publishes_.send_to_shard(peer, std::move(item.publish));
    if (item.awaited) peer.awaited.push_back({peer.published, std::move(item.awaited->what)});
}

void RepeatedPublishes::repeat_here(Item& item) {
    const bool refused = guest_publishes_.publish(item.publish, core_.node).refused;
    if (!item.awaited) return;
    if (refused)
        remote_publishes_.finish_publish(*item.awaited, true);
    else
        remote_publishes_.finish_when_durable(*item.awaited);
}

}  // namespace lvt::broker
