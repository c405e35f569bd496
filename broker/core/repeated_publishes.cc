#include "broker/core/repeated_publishes.h"

#include "broker/core/guest_publishes.h"
#include "broker/core/peers.h"
#include "broker/core/remote_publishes.h"

#include <algorithm>

namespace lvt::broker {

using cluster::NodeId;

void RepeatedPublishes::add(
    std::optional<ShardPublish> publish, std::optional<AwaitedPublish> awaited) {
    items_.push_back(
        {std::move(publish), std::move(awaited), core_.now.monotonic + kServerPatience});
}

std::deque<AwaitedPublish> RepeatedPublishes::take(RemoteNode& lost) {
    std::deque<AwaitedPublish> others;
    std::deque<KeptPublish> kept = std::exchange(lost.kept, {});
    const std::size_t before = items_.size();
    const auto add_below = [&](std::uint64_t number) {
        for (; !kept.empty() && kept.front().number < number; kept.pop_front())
            add(std::move(kept.front().publish), std::nullopt);
    };
    for (AwaitedPublish& awaited : std::exchange(lost.awaited, {})) {
        const auto* const run = std::get_if<AwaitedPublish::Run>(&awaited.what);
        if (!run) {
            add_below(awaited.number + 1);
            const bool is_move = std::holds_alternative<RemoteMove>(awaited.what);
            if (is_move || items_.size() == before)
                others.push_back(std::move(awaited));
            else
                add(std::nullopt, std::move(awaited));
            continue;
        }
        for (std::uint64_t seqno = run->seqnos.first; seqno <= run->seqnos.last; ++seqno) {
            const std::uint64_t number = awaited.number - (run->seqnos.last - seqno);
            add_below(number);
            AwaitedPublish one{number, AwaitedPublish::Run{run->channel, {seqno, seqno}}};
            if (kept.empty() || kept.front().number != number) {
                others.push_back(std::move(one));
                continue;
            }
            add(std::move(kept.front().publish), std::move(one));
            kept.pop_front();
        }
    }
    add_below(lost.published + 1);
    return others;
}

void RepeatedPublishes::take_back(RemoteNode& peer, NodeId shard) {
    for (KeptPublish& kept : peer.kept) {
        if (kept.publish.shard != shard) continue;
        std::optional<AwaitedPublish> awaited;
        if (const auto run = RemotePublishes::take_out(peer, kept.number)) {
            awaited = AwaitedPublish{0, *run};
        } else if (const auto found = RemotePublishes::awaited_at(peer, kept.number);
                   found != peer.awaited.end() && found->number == kept.number) {
            // Both answers count.
            if (const auto* const wait = std::get_if<RemoteWaitPtr>(&found->what)) {
                ++(*wait)->awaited;
                awaited = AwaitedPublish{0, *wait};
            }
        }
        add(std::move(kept.publish), std::move(awaited));
    }
    std::erase_if(peer.kept, [](const KeptPublish& kept) { return !kept.publish.message; });
}

void RepeatedPublishes::go_on() {
    std::set<NodeId> unserved;
    bool all_told = true;
    std::erase_if(items_, [&](Item& item) {
        const bool done = item.publish ? go_on(item, unserved) : all_told;
        if (done && !item.publish) finish(item);
        all_told = all_told && done;
        return done;
    });
    if (items_.empty()) told_.clear();
}

/// True where there is nothing more to do for the publish. Those to one shard stay in their order.
bool RepeatedPublishes::go_on(Item& item, std::set<NodeId>& unserved) {
    const NodeId shard = item.publish->shard;
    if (item.until <= core_.now.monotonic) {
        if (item.awaited) remote_publishes_.finish_publish(*item.awaited, true);
        item.awaited.reset();
        return true;
    }
    if (unserved.contains(shard)) return false;
    if (repeat(item)) return true;
    unserved.insert(shard);
    return false;
}

/// What waits for all that stood in front of it.
void RepeatedPublishes::finish(Item& item) {
    if (told_.empty()) return remote_publishes_.finish_publish(*item.awaited, false);
    const auto& wait = std::get<RemoteWaitPtr>(item.awaited->what);
    wait->awaited += told_.size() - 1;
    for (RemoteNode* const peer : told_) await(*peer, {0, wait});
}

bool RepeatedPublishes::holds(NodeId shard) const {
    return std::ranges::any_of(
        items_, [&](const Item& item) { return item.publish && item.publish->shard == shard; });
}

bool RepeatedPublishes::repeat(Item& item) {
    const NodeId server = core_.topology.shards().at(item.publish->shard).server;
    if (server == core_.node.id) {
        const auto here = guest_publishes_.publish(*item.publish, core_.node);
        if (!item.awaited) return true;
        if (here.refused)
            remote_publishes_.finish_publish(*item.awaited, true);
        else
            remote_publishes_.finish_when_durable(*item.awaited);
        return true;
    }
    const auto found = peers_.all().find(server);
    if (found == peers_.all().end() || !found->second->up) return false;
    RemoteNode& peer = *found->second;
    told_.insert(&peer);
    remote_publishes_.send_to_shard(peer, std::move(*item.publish));
    if (item.awaited) await(peer, std::move(*item.awaited));
    return true;
}

void RepeatedPublishes::await(RemoteNode& peer, AwaitedPublish awaited) {
    awaited.number = peer.published;
    peer.awaited.push_back(std::move(awaited));
}

}  // namespace lvt::broker
