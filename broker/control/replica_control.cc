// The verbs of `rabbitmq-queues` that add and remove replicas. A change applies to a whole shard,
// with all of its queues.
#include "broker/control/verb_groups.h"
#include "broker/core/api/metadata_command.h"
#include "broker/management/json/json_values.h"
#include "broker/management/views/leader_balance.h"
#include "broker/node/condition_timer.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

namespace lvt::broker {

namespace json = boost::json;
using cluster::NodeId;

namespace {

/// This leaves time for a leader that is removed to transfer its leadership first.
constexpr Milliseconds kReplicaChangeTimeout{20'000};

std::string full_text(const ShardPlace& place, ByteView queue) {
    return fmt::format(
        "{} nodes have a replica of queue '{}', which is the maximum: remove one first with "
        "delete_member",
        place.staying_replicas(),
        queue);
}

/// Returns the outcome for one queue: {"vhost", "name", "size", "result"}.
json::object result_row(const QueueEntry& queue, json::value size, std::string_view result) {
    return {
        {"vhost", json_text(queue.vhost->name())},
        {"name", json_text(queue.name)},
        {"size", std::move(size)},
        {"result", result}};
}

constexpr std::string_view kReplicaTimeout =
    "error: the operation timed out and may not have been completed";

struct NamedNode {
    /// It is 0 if no node has the name.
    NodeId id;
    bool running = false;
};

/// Fails the request and returns null unless its queue exists and can have replicas.
const QueueEntry* replicable_queue(const ControlRequest& request) {
    const QueueEntry* const queue = request.queue();
    if (queue && has_quorum(*queue)) return queue;
    request.fail(queue ? "Cannot add members to a classic queue" : "not_found");
    return nullptr;
}

NamedNode named_node(const ControlRequest& request) {
    const std::string name = request.text("node");
    const std::optional<ClusterStatus> cluster = request.node.cluster_status();
    if (name == request.node.name || (cluster && name == cluster->self))
        return {request.topology().node(), true};
    NamedNode out;
    if (cluster) {
        // If two members have this name, one has lost its disk. The running one is meant.
        for (const ClusterStatus::Node& one : cluster->nodes)
            if ((one.name == name || one.id == name) && !out.running)
                out = {id_of(one.id), one.running};
    }
    return out;
}

bool is_changed(const ControlRequest& request, NodeId shard, NodeId node, ShardPart part) {
    const auto place = request.topology().shards().find(shard);
    if (place == request.topology().shards().end()) return true;
    const ShardPlace::Member* const member = place->second.find(node);
    if (part == ShardPart::keeps) return member && member->part == ShardPart::keeps;
    return !member || member->part == ShardPart::left;
}

/// Adds the node to these shards or removes it from them. Calls `done` when the change is committed
/// and a removed node has left, or after a timeout.
void change_replicas(
    ConditionTimer& timer, const ControlRequest& request, const std::vector<NodeId>& shards,
    NodeId node, ShardPart part, std::function<void()> done) {
    ChangeDefinitions change;
    for (const NodeId shard : shards)
        if (!is_changed(request, shard, node, part))
            change.commands.emplace_back(ChangeShard{shard, node, part});
    if (change.commands.empty()) return done();
    request.administer(std::move(change), [](const AdminReply&) {});
    const auto holds = [request, shards, node, part] {
        return std::ranges::all_of(
            shards, [&](const NodeId shard) { return is_changed(request, shard, node, part); });
    };
    timer.await(kReplicaChangeTimeout, holds, [done = std::move(done)](bool) { done(); });
}

void add_member(ConditionTimer& timer, const ControlRequest& request) {
    const QueueEntry* const queue = replicable_queue(request);
    if (!queue) return;
    const NamedNode node = named_node(request);
    if (!node.running) return request.fail("node_not_running");
    if (!queue->shard) {
        if (queue->server == node.id) return request.reply();
        return request.fail(fmt::format(
            "queue '{}' has one replica so far. Two more are added automatically if there are "
            "three nodes and cluster_replicate is not \"none\"",
            queue->name));
    }
    const ShardPlace& place = *queue->shard;
    const ShardPlace::Member* const member = place.find(node.id);
    if (member && member->part == ShardPart::keeps) return request.reply();
    if (member && member->part == ShardPart::leaves)
        return request.fail("the node is still being removed from the queue: try again later");
    if (place.staying_replicas() >= ShardPlace::kCopies)
        return request.fail(full_text(place, queue->name));
    const NodeId shard = queue->home;
    change_replicas(timer, request, {shard}, node.id, ShardPart::keeps, [shard, node, request] {
        if (is_changed(request, shard, node.id, ShardPart::keeps)) return request.reply();
        request.fail("timeout");
    });
}

void delete_member(ConditionTimer& timer, const ControlRequest& request) {
    const QueueEntry* const queue = replicable_queue(request);
    if (!queue) return;
    const NamedNode node = named_node(request);
    const bool alone = !queue->shard && queue->server == node.id;
    const ShardPlace::Member* const member = queue->shard ? queue->shard->find(node.id) : nullptr;
    if (alone ||
        (member && member->part == ShardPart::keeps && queue->shard->staying_replicas() == 1))
        return request.fail("last_node");
    if (!member) return request.reply();
    const NodeId shard = queue->home;
    change_replicas(timer, request, {shard}, node.id, ShardPart::leaves, [shard, node, request] {
        if (is_changed(request, shard, node.id, ShardPart::leaves)) return request.reply();
        request.fail("timeout");
    });
}

void grow(ConditionTimer& timer, const ControlRequest& request) {
    std::optional<QueueChoice> choice = chosen_queues(request);
    if (!choice) return;
    const NamedNode node = named_node(request);
    if (!node.running) return request.reply(json::array{});
    const bool even = request.text("strategy") == "even";
    /// This is the number of replicas of each shard before the change.
    std::map<NodeId, std::size_t> sizes;
    std::vector<NodeId> shards;
    request.topology().for_each_entry([&](const QueueEntry& queue) {
        if (!choice->has(queue) || queue.shard->has(node.id)) return;
        const std::size_t size = queue.shard->staying_replicas();
        if ((even && size % 2 != 0) || !sizes.emplace(queue.home, size).second) return;
        if (size < ShardPlace::kCopies) shards.push_back(queue.home);
    });
    change_replicas(
        timer,
        request,
        shards,
        node.id,
        ShardPart::keeps,
        [sizes, choice = std::move(*choice), node, request] {
            json::array rows;
            request.topology().for_each_entry([&](const QueueEntry& queue) {
                const auto size = sizes.find(queue.home);
                if (size == sizes.end() || !choice.has(queue)) return;
                if (is_changed(request, queue.home, node.id, ShardPart::keeps))
                    rows.push_back(result_row(queue, size->second + 1, "ok"));
                else if (size->second >= ShardPlace::kCopies)
                    rows.push_back(result_row(
                        queue, size->second, "error: " + full_text(*queue.shard, queue.name)));
                else
                    rows.push_back(result_row(queue, "?", kReplicaTimeout));
            });
            request.reply(std::move(rows));
        });
}

void shrink(ConditionTimer& timer, const ControlRequest& request) {
    const NamedNode node = named_node(request);
    std::map<NodeId, std::size_t> sizes;
    std::vector<NodeId> shards;
    request.topology().for_each_entry([&](const QueueEntry& queue) {
        if (!queue.shard) return;
        const ShardPlace::Member* const member = queue.shard->find(node.id);
        if (!member || member->part == ShardPart::left) return;
        const std::size_t size = queue.shard->staying_replicas();
        const bool last = member->part == ShardPart::keeps && size == 1;
        if (sizes.emplace(queue.home, last ? 0 : size).second && !last)
            shards.push_back(queue.home);
    });
    change_replicas(timer, request, shards, node.id, ShardPart::leaves, [sizes, node, request] {
        json::array rows;
        request.topology().for_each_entry([&](const QueueEntry& queue) {
            const auto size = sizes.find(queue.home);
            if (size == sizes.end() || !queue.shard) return;
            if (size->second == 0)
                rows.push_back(result_row(queue, 1, "error: the last node cannot be removed"));
            else if (is_changed(request, queue.home, node.id, ShardPart::leaves))
                rows.push_back(result_row(queue, queue.shard->staying_replicas(), "ok"));
            else
                rows.push_back(result_row(queue, "?", kReplicaTimeout));
        });
        request.reply(std::move(rows));
    });
}

}  // namespace

ControlVerbs replica_control_verbs(EventLoop& loop) {
    const auto timer = std::make_shared<ConditionTimer>(loop);
    return {
        {"add_member", with_state(timer, add_member)},
        {"delete_member", with_state(timer, delete_member)},
        {"grow", with_state(timer, grow)},
        {"shrink", with_state(timer, shrink)}};
}

}  // namespace lvt::broker
