#include "broker/management/views/leader_balance.h"

#include "protocol/base/parse_number.h"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include <map>

namespace lvt::broker {

using cluster::NodeId;

namespace {

struct LedShard {
    NodeId id;
    const ShardPlace& place;
    NodeId leader;
    std::uint64_t weight = 0;
};

using Loads = std::map<NodeId, std::uint64_t>;

struct Move {
    LedShard* shard = nullptr;
    NodeId to;
    /// This is the larger of the two nodes' loads after the move.
    std::uint64_t larger = 0;
};

bool may_lead(const ShardPlace::Member& member) {
    return member.part == ShardPart::keeps && member.online;
}

/// A shard's weight depends mainly on its queues. Shards without queues are spread too, because new
/// queues go to a shard that the declaring node leads.
std::vector<LedShard> led_shards(const Topology& topology, const QueueChoice& choice) {
    struct Count {
        std::uint64_t all = 0;
        std::uint64_t chosen = 0;
    };
    std::map<NodeId, Count> counts;
    topology.for_each_entry([&](const QueueEntry& queue) {
        if (!queue.shard) return;
        Count& count = counts[queue.home];
        ++count.all;
        if (choice.has(queue)) ++count.chosen;
    });
    std::vector<LedShard> out;
    const std::uint64_t shards = topology.shards().size();
    for (const auto& [id, place] : topology.shards()) {
        const Count& count = counts[id];
        if (place.server == NodeId{} || (count.all > 0 && count.chosen == 0)) continue;
        out.push_back({id, place, place.server, count.chosen * (shards + 1) + 1});
    }
    return out;
}

Move best_move(std::vector<LedShard>& shards, Loads& loads) {
    Move best;
    for (LedShard& shard : shards) {
        for (const ShardPlace::Member& member : shard.place.members) {
            if (member.id == shard.leader || !may_lead(member)) continue;
            const std::uint64_t there = loads[member.id] + shard.weight;
            const std::uint64_t here = loads[shard.leader];
            if (there >= here) continue;
            const std::uint64_t larger = std::max(there, here - shard.weight);
            if (!best.shard || larger < best.larger) best = {&shard, member.id, larger};
        }
    }
    return best;
}

}  // namespace

std::vector<HandOverShard> balance_leaders(const Topology& topology, const QueueChoice& choice) {
    std::vector<LedShard> shards = led_shards(topology, choice);
    Loads loads;
    for (const LedShard& shard : shards) loads[shard.leader] += shard.weight;
    // Each move reduces the larger of two loads, so the loop ends.
    for (Move move = best_move(shards, loads); move.shard; move = best_move(shards, loads)) {
        loads[move.shard->leader] -= move.shard->weight;
        loads[move.to] += move.shard->weight;
        move.shard->leader = move.to;
    }
    std::vector<HandOverShard> out;
    for (const LedShard& shard : shards)
        if (shard.leader != shard.place.server) out.push_back({shard.id, shard.leader});
    return out;
}

void hand_over(
    const std::vector<HandOverShard>& plan, const Topology& topology, const Members& members,
    const std::function<void(AdminRequest, std::function<void(AdminReply)>)>& administer) {
    for (const HandOverShard& one : plan) {
        const auto shard = topology.shards().find(one.shard);
        if (shard == topology.shards().end() || shard->second.server == NodeId{}) continue;
        if (shard->second.server == topology.node()) {
            administer(one, [](const AdminReply&) {});
            continue;
        }
        const std::string target =
            fmt::format("/api/ctl/shards/{}/leader/{}", id_text(one.shard), id_text(one.to));
        members.ask(
            InquiryKind::http,
            owner_question(http::Verb::put, target),
            shard->second.server,
            [](const std::vector<MemberSaid>&) {});
    }
}

std::string shard_question(NodeId shard) {
    return owner_question(http::Verb::get, "/api/ctl/shards/" + id_text(shard));
}

std::string id_text(NodeId id) { return fmt::format("{:016x}", id.value()); }

NodeId id_of(std::string_view text) {
    return NodeId(parse_number<std::uint64_t>(text, 16).value_or(0));
}

}  // namespace lvt::broker
