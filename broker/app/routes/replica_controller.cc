// These routes show the state of a queue's replicas, add or remove one, and move the leaders. A
// change applies to a whole shard, with all of its queues.
#include "broker/app/routes/node_operations.h"
#include "broker/core/api/metadata_command.h"
#include "broker/management/json/json_values.h"
#include "broker/management/views/leader_balance.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

namespace lvt::broker {

using http::Verb;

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

/// Returns false, and rejects the request, if the configuration forbids changes of replicas.
bool may_change_replicas(const CallPtr& call) {
    if (!call->api.options.replicas_fixed || call->is_from_socket()) return true;
    call->fail(
        405, "method_not_allowed", "Broker settings disallow quorum queue replica operations.");
    return false;
}

/// Rejects the request and returns null unless its queue exists and may get other replicas.
const QueueEntry* replicable_queue(const CallPtr& call) {
    if (!may_change_replicas(call)) return nullptr;
    const QueueEntry* const queue = named_queue(call);
    if (!queue) return call->not_found(), nullptr;
    if (!call->require({"node"})) return nullptr;
    if (has_quorum(*queue)) return queue;
    call->unavailable("Cannot add members to a classic queue");
    return nullptr;
}

/// Replies with the outcome for each queue if the client wants that, and else with the first
/// failure.
void reply_to_resize(const CallPtr& call, json::array rows) {
    if (call->wants_report()) return call->value(std::move(rows));
    for (const json::value& row : rows)
        if (row.at("result") != "ok") return call->unavailable(row.at("result").as_string());
    call->done(204);
}

NamedNode named_node(const CallPtr& call, const std::string& name) {
    const std::optional<ClusterStatus> cluster = node_of(call).cluster_status();
    if (name == call->api.options.node_name || (cluster && name == cluster->self))
        return {call->topology().node(), true};
    NamedNode out;
    if (cluster) {
        // If two members have this name, one has lost its disk. The running one is meant.
        for (const ClusterStatus::Node& one : cluster->nodes)
            if ((one.name == name || one.id == name) && !out.running)
                out = {id_of(one.id), one.running};
    }
    return out;
}

bool is_changed(const CallPtr& call, NodeId shard, NodeId node, ShardPart part) {
    const auto place = call->topology().shards().find(shard);
    if (place == call->topology().shards().end()) return true;
    const ShardPlace::Member* const member = place->second.find(node);
    if (part == ShardPart::keeps) return member && member->part == ShardPart::keeps;
    return !member || member->part == ShardPart::left;
}

/// Adds the node to these shards or removes it from them. Calls `done` when the change is committed
/// and a removed node has left, or after a timeout.
void change_replicas(
    const CallPtr& call, const std::vector<NodeId>& shards, NodeId node, ShardPart part,
    std::function<void()> done) {
    ChangeDefinitions change;
    for (const NodeId shard : shards)
        if (!is_changed(call, shard, node, part))
            change.commands.emplace_back(ChangeShard{shard, node, part});
    if (change.commands.empty()) return done();
    call->api.administer(std::move(change), [](const AdminReply&) {});
    const auto holds = [call, shards, node, part] {
        return std::ranges::all_of(
            shards, [&](const NodeId shard) { return is_changed(call, shard, node, part); });
    };
    operations_of(call).timer.await(
        kReplicaChangeTimeout, holds, [done = std::move(done)](bool) { done(); });
}

void add_member(const CallPtr& call) {
    const QueueEntry* const queue = replicable_queue(call);
    if (!queue) return;
    const NamedNode node = named_node(call, string_field(call->body, "node"));
    if (!node.running) return call->unavailable("node_not_running");
    if (!queue->shard) {
        if (queue->server == node.id) return call->done(204);
        return call->unavailable(
            fmt::format(
                "queue '{}' has one replica so far. Two more are added automatically if there are "
                "three nodes and cluster_replicate is not \"none\"",
                queue->name));
    }
    const ShardPlace& place = *queue->shard;
    const ShardPlace::Member* const member = place.find(node.id);
    if (member && member->part == ShardPart::keeps) return call->done(204);
    if (member && member->part == ShardPart::leaves)
        return call->unavailable("the node is still being removed from the queue: try again later");
    if (place.staying_replicas() >= ShardPlace::kCopies)
        return call->unavailable(full_text(place, queue->name));
    const NodeId shard = queue->home;
    change_replicas(call, {shard}, node.id, ShardPart::keeps, [shard, node, call] {
        if (is_changed(call, shard, node.id, ShardPart::keeps)) return call->done(204);
        call->unavailable("timeout");
    });
}

void delete_member(const CallPtr& call) {
    const QueueEntry* const queue = replicable_queue(call);
    if (!queue) return;
    const NamedNode node = named_node(call, string_field(call->body, "node"));
    const bool alone = !queue->shard && queue->server == node.id;
    const ShardPlace::Member* const member = queue->shard ? queue->shard->find(node.id) : nullptr;
    if (alone ||
        (member && member->part == ShardPart::keeps && queue->shard->staying_replicas() == 1))
        return call->unavailable("last_node");
    if (!member) return call->done(204);
    const NodeId shard = queue->home;
    change_replicas(call, {shard}, node.id, ShardPart::leaves, [shard, node, call] {
        if (is_changed(call, shard, node.id, ShardPart::leaves)) return call->done(204);
        call->unavailable("timeout");
    });
}

void grow(const CallPtr& call) {
    if (!may_change_replicas(call)) return;
    if (!call->require({"vhost_pattern", "queue_pattern", "strategy"})) return;
    const auto strategy = call->text_field("strategy");
    if (strategy != "all" && strategy != "even")
        return call->bad_request("strategy must be all or even");
    if (!call->text_field("vhost_pattern") || !call->text_field("queue_pattern"))
        return call->bad_request("vhost_pattern and queue_pattern must be strings");
    std::optional<QueueChoice> choice = chosen_queues(call);
    if (!choice) return;
    const NamedNode node = named_node(call, call->names[0]);
    if (!node.running) return call->not_found();
    const bool even = strategy == "even";
    /// This is the number of replicas of each shard before the change.
    std::map<NodeId, std::size_t> sizes;
    std::vector<NodeId> shards;
    call->topology().for_each_entry([&](const QueueEntry& queue) {
        if (!choice->has(queue) || queue.shard->has(node.id)) return;
        const std::size_t size = queue.shard->staying_replicas();
        if ((even && size % 2 != 0) || !sizes.emplace(queue.home, size).second) return;
        if (size < ShardPlace::kCopies) shards.push_back(queue.home);
    });
    change_replicas(
        call, shards, node.id, ShardPart::keeps, [sizes, choice = std::move(*choice), node, call] {
            json::array rows;
            call->topology().for_each_entry([&](const QueueEntry& queue) {
                const auto size = sizes.find(queue.home);
                if (size == sizes.end() || !choice.has(queue)) return;
                if (is_changed(call, queue.home, node.id, ShardPart::keeps))
                    rows.push_back(result_row(queue, size->second + 1, "ok"));
                else if (size->second >= ShardPlace::kCopies)
                    rows.push_back(result_row(
                        queue, size->second, "error: " + full_text(*queue.shard, queue.name)));
                else
                    rows.push_back(result_row(queue, "?", kReplicaTimeout));
            });
            reply_to_resize(call, std::move(rows));
        });
}

void shrink(const CallPtr& call) {
    if (!may_change_replicas(call)) return;
    const NamedNode node = named_node(call, call->names[0]);
    if (!node.running && node.id == NodeId{}) return call->not_found();
    std::map<NodeId, std::size_t> sizes;
    std::vector<NodeId> shards;
    call->topology().for_each_entry([&](const QueueEntry& queue) {
        if (!queue.shard) return;
        const ShardPlace::Member* const member = queue.shard->find(node.id);
        if (!member || member->part == ShardPart::left) return;
        const std::size_t size = queue.shard->staying_replicas();
        const bool last = member->part == ShardPart::keeps && size == 1;
        if (sizes.emplace(queue.home, last ? 0 : size).second && !last)
            shards.push_back(queue.home);
    });
    change_replicas(call, shards, node.id, ShardPart::leaves, [sizes, node, call] {
        json::array rows;
        call->topology().for_each_entry([&](const QueueEntry& queue) {
            const auto size = sizes.find(queue.home);
            if (size == sizes.end() || !queue.shard) return;
            if (size->second == 0)
                rows.push_back(result_row(queue, 1, "error: the last node cannot be removed"));
            else if (is_changed(call, queue.home, node.id, ShardPart::leaves))
                rows.push_back(result_row(queue, queue.shard->staying_replicas(), "ok"));
            else
                rows.push_back(result_row(queue, "?", kReplicaTimeout));
        });
        reply_to_resize(call, std::move(rows));
    });
}

/// The reply is sent at once, and the leaders change within a second or two.
void rebalance_queues(const CallPtr& call) {
    const Api& api = call->api;
    hand_over(balance_leaders(call->topology(), {}), call->topology(), api.members, api.administer);
    call->done(204);
}

constexpr Endpoint kReplicaRoutes[] = {
    {Verb::post, "/rebalance/queues", Access::administrator, rebalance_queues},
    {Verb::post, "/queues/quorum/replicas/on/{node}/grow", Access::administrator, grow},
    {Verb::del, "/queues/quorum/replicas/on/{node}/shrink", Access::administrator, shrink},
    {Verb::get, "/queues/quorum/{vhost}/{queue}/status", Access::vhost, get_quorum_status},
    {Verb::post, "/queues/quorum/{vhost}/{queue}/replicas/add", Access::administrator, add_member},
    {Verb::del,
     "/queues/quorum/{vhost}/{queue}/replicas/delete",
     Access::administrator,
     delete_member},
};

}  // namespace

std::span<const Endpoint> replica_routes() { return kReplicaRoutes; }

}  // namespace lvt::broker
