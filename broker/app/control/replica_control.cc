#include "broker/app/control/replica_control.h"

#include "broker/app/control/queue_operand.h"
#include "broker/core/api/metadata_command.h"
#include "broker/management/json/json_values.h"
#include "broker/management/views/leader_balance.h"

#include <boost/json/array.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <map>

namespace lvt::broker {

namespace json = boost::json;
using cluster::NodeId;

namespace {

// These are the exit codes of rabbitmq-queues.
constexpr int kReplicaData = 65;
constexpr int kReplicaRefused = 69;
/// This leaves time for a leader that is removed to transfer its leadership first.
constexpr Milliseconds kReplicaChangeTimeout{20'000};

ControlAnswer not_changed(std::string text) {
    return ControlAnswer::refusal(std::move(text), kReplicaRefused);
}

/// Returns an error unless the queue exists and can have replicas.
std::optional<ControlAnswer> replica_change_error(const QueueEntry* queue) {
    if (!queue) return not_changed("not_found");
    if (!has_quorum(*queue)) return not_changed("Cannot add members to a classic queue");
    return std::nullopt;
}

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

}  // namespace

bool ReplicaControl::operate(
    const std::string& verb, const json::object& args, ControlHandler::Done& done) {
    if (verb == "add_member")
        add_member(args, done);
    else if (verb == "delete_member")
        delete_member(args, done);
    else if (verb == "grow")
        grow(args, done);
    else if (verb == "shrink")
        shrink(args, done);
    else
        return false;
    return true;
}

ReplicaControl::Found ReplicaControl::find_node(const std::string& name) const {
    const std::optional<ClusterStatus> cluster = cluster_();
    if (name == node_ || (cluster && name == cluster->self)) return {core_.topology().node(), true};
    Found out;
    if (cluster) {
        // If two members have this name, one has lost its disk. The running one is meant.
        for (const ClusterStatus::Node& one : cluster->nodes)
            if ((one.name == name || one.id == name) && !out.running)
                out = {id_of(one.id), one.running};
    }
    return out;
}

bool ReplicaControl::is_changed(NodeId shard, NodeId node, ShardPart part) const {
    const auto place = core_.topology().shards().find(shard);
    if (place == core_.topology().shards().end()) return true;
    const ShardPlace::Member* const member = place->second.find(node);
    if (part == ShardPart::keeps) return member && member->part == ShardPart::keeps;
    return !member || member->part == ShardPart::left;
}

void ReplicaControl::change(
    const std::vector<NodeId>& shards, NodeId node, ShardPart part, std::function<void()> done) {
    ChangeDefinitions change;
    for (const NodeId shard : shards)
        if (!is_changed(shard, node, part))
            change.commands.emplace_back(ChangeShard{shard, node, part});
    if (change.commands.empty()) return done();
    thread_.administer(std::move(change), [](const AdminReply&) {});
    const auto holds = [this, shards, node, part] {
        return std::ranges::all_of(
            shards, [&](const NodeId shard) { return is_changed(shard, node, part); });
    };
    timer_.await(kReplicaChangeTimeout, holds, [done = std::move(done)](bool) { done(); });
}

void ReplicaControl::add_member(const json::object& args, const ControlHandler::Done& done) {
    const QueueEntry* const queue = queue_argument(core_.topology(), args);
    if (auto fault = replica_change_error(queue)) return done(std::move(*fault));
    const Found node = find_node(text_argument(args, "node"));
    if (!node.running) return done(not_changed("node_not_running"));
    if (!queue->shard) {
        if (queue->server == node.id) return done({true, {}, 0});
        return done(not_changed(fmt::format(
            "queue '{}' has one replica so far. Two more are added automatically if there are "
            "three nodes and cluster_replicate is not \"none\"",
            queue->name)));
    }
    const ShardPlace& place = *queue->shard;
    const ShardPlace::Member* const member = place.find(node.id);
    if (member && member->part == ShardPart::keeps) return done({true, {}, 0});
    if (member && member->part == ShardPart::leaves)
        return done(not_changed("the node is still being removed from the queue: try again later"));
    if (place.staying_replicas() >= ShardPlace::kCopies)
        return done(not_changed(full_text(place, queue->name)));
    const NodeId shard = queue->home;
    change({shard}, node.id, ShardPart::keeps, [this, shard, node, done] {
        if (is_changed(shard, node.id, ShardPart::keeps)) return done({true, {}, 0});
        done(not_changed("timeout"));
    });
}

void ReplicaControl::delete_member(const json::object& args, const ControlHandler::Done& done) {
    const QueueEntry* const queue = queue_argument(core_.topology(), args);
    if (auto fault = replica_change_error(queue)) return done(std::move(*fault));
    const Found node = find_node(text_argument(args, "node"));
    const bool alone = !queue->shard && queue->server == node.id;
    const ShardPlace::Member* const member = queue->shard ? queue->shard->find(node.id) : nullptr;
    if (alone ||
        (member && member->part == ShardPart::keeps && queue->shard->staying_replicas() == 1))
        return done(not_changed("last_node"));
    if (!member) return done({true, {}, 0});
    const NodeId shard = queue->home;
    change({shard}, node.id, ShardPart::leaves, [this, shard, node, done] {
        if (is_changed(shard, node.id, ShardPart::leaves)) return done({true, {}, 0});
        done(not_changed("timeout"));
    });
}

void ReplicaControl::grow(const json::object& args, const ControlHandler::Done& done) {
    Result<QueueChoice> choice = choice_argument(args);
    if (choice.has_error())
        return done(ControlAnswer::refusal(choice.error().message, kReplicaData));
    const Found node = find_node(text_argument(args, "node"));
    if (!node.running) return done({json::array{}, {}, 0});
    const bool even = text_argument(args, "strategy") == "even";
    /// This is the number of replicas of each shard before the change.
    std::map<NodeId, std::size_t> sizes;
    std::vector<NodeId> shards;
    core_.topology().for_each_entry([&](const QueueEntry& queue) {
        if (!choice->has(queue) || queue.shard->has(node.id)) return;
        const std::size_t size = queue.shard->staying_replicas();
        if ((even && size % 2 != 0) || !sizes.emplace(queue.home, size).second) return;
        if (size < ShardPlace::kCopies) shards.push_back(queue.home);
    });
    change(
        shards, node.id, ShardPart::keeps, [this, sizes, choice = std::move(*choice), node, done] {
            json::array rows;
            core_.topology().for_each_entry([&](const QueueEntry& queue) {
                const auto size = sizes.find(queue.home);
                if (size == sizes.end() || !choice.has(queue)) return;
                if (is_changed(queue.home, node.id, ShardPart::keeps))
                    rows.push_back(result_row(queue, size->second + 1, "ok"));
                else if (size->second >= ShardPlace::kCopies)
                    rows.push_back(result_row(
                        queue, size->second, "error: " + full_text(*queue.shard, queue.name)));
                else
                    rows.push_back(result_row(queue, "?", kReplicaTimeout));
            });
            done({std::move(rows), {}, 0});
        });
}

void ReplicaControl::shrink(const json::object& args, const ControlHandler::Done& done) {
    const Found node = find_node(text_argument(args, "node"));
    std::map<NodeId, std::size_t> sizes;
    std::vector<NodeId> shards;
    core_.topology().for_each_entry([&](const QueueEntry& queue) {
        if (!queue.shard) return;
        const ShardPlace::Member* const member = queue.shard->find(node.id);
        if (!member || member->part == ShardPart::left) return;
        const std::size_t size = queue.shard->staying_replicas();
        const bool last = member->part == ShardPart::keeps && size == 1;
        if (sizes.emplace(queue.home, last ? 0 : size).second && !last)
            shards.push_back(queue.home);
    });
    change(shards, node.id, ShardPart::leaves, [this, sizes, node, done] {
        json::array rows;
        core_.topology().for_each_entry([&](const QueueEntry& queue) {
            const auto size = sizes.find(queue.home);
            if (size == sizes.end() || !queue.shard) return;
            if (size->second == 0)
                rows.push_back(result_row(queue, 1, "error: the last node cannot be removed"));
            else if (is_changed(queue.home, node.id, ShardPart::leaves))
                rows.push_back(result_row(queue, queue.shard->staying_replicas(), "ok"));
            else
                rows.push_back(result_row(queue, "?", kReplicaTimeout));
        });
        done({std::move(rows), {}, 0});
    });
}

}  // namespace lvt::broker
