// The verbs of `rabbitmq-queues` that inspect replicated queues or move their leaders.
#include "broker/control/verb_groups.h"
#include "broker/core/api/nested_json.h"
#include "broker/management/json/peeked_message.h"
#include "broker/management/views/leader_balance.h"
#include "broker/node/condition_timer.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

namespace lvt::broker {

namespace json = boost::json;
using cluster::NodeId;

namespace {

/// A rebalance waits this long for the leaders to change, which allows for busy nodes.
constexpr Milliseconds kRebalanceTimeout{15'000};
/// The request is repeated if a node has not transferred its leadership within this time.
constexpr Milliseconds kRebalanceRetryInterval{2000};

std::string_view state_name(const ShardStatus& status) {
    if (status.is_behind) return "receive_snapshot";
    switch (status.state) {
        case cluster::GroupState::leader:
            return "leader";
        case cluster::GroupState::candidate:
            return "candidate";
        case cluster::GroupState::follower:
            break;
    }
    return "follower";
}

/// Returns the row of a member of which only the state is known.
json::object status_row(const std::string& node, json::value state) {
    return {
        {"Node Name", node},
        {"Raft State", std::move(state)},
        {"Log Index", ""},
        {"Commit Index", ""},
        {"Snapshot Index", ""},
        {"Term", ""},
        {"Machine Version", ""}};
}

json::object status_row(const std::string& node, const ShardStatus& status) {
    json::object out = status_row(node, json::value(state_name(status)));
    out["Log Index"] = status.last.value();
    out["Commit Index"] = status.committed.value();
    out["Snapshot Index"] = status.snapshot.value();
    if (status.snapshot == cluster::LogIndex{}) out["Snapshot Index"] = "undefined";
    out["Term"] = status.term.value();
    out["Machine Version"] = kShardMachineVersion;
    return out;
}

/// Converts a member's reply to "shard_status" into a row, with this node's name for the member.
json::object member_status_row(const MemberSaid& reply) {
    if (!reply.told)
        return status_row(reply.node, json::array{"nodedown", json::value(reply.node)});
    json::value row = parse_nested_json(reply.told->text);
    if (reply.told->code != 0 || !row.is_object()) return status_row(reply.node, "noproc");
    row.get_object()["Node Name"] = reply.node;
    return std::move(row.get_object());
}

/// Returns RabbitMQ's form: [[["Node name", NODE], ["Number of quorum queues", COUNT], ...], ...].
json::array leader_table(
    const Topology& topology, const QueueChoice& choice, const std::string& node) {
    struct Led {
        std::uint64_t quorum = 0;
        std::uint64_t classic = 0;
        std::uint64_t streams = 0;
    };
    std::map<std::string, Led> by_node;
    bool has_streams = false;
    topology.for_each_entry([&](const QueueEntry& queue) {
        if (!choice.has(queue) || queue.delays_for || queue.server == NodeId{}) return;
        const ShardPlace::Member* const leader = queue.shard->find(queue.server);
        if (!leader) return;
        Led& led = by_node[leader->id == topology.node() ? node : leader->name];
        const QueueType type = queue.settings.type;
        has_streams = has_streams || type == QueueType::stream;
        ++(type == QueueType::quorum   ? led.quorum
           : type == QueueType::stream ? led.streams
                                       : led.classic);
    });
    json::array out;
    for (auto one = by_node.rbegin(); one != by_node.rend(); ++one) {
        out.push_back(json::array{
            json::array{"Node name", json::value(one->first)},
            json::array{"Number of quorum queues", one->second.quorum},
            json::array{"Number of replicated classic queues", one->second.classic}});
        if (has_streams)
            out.back().get_array().push_back(json::array{"Number of streams", one->second.streams});
    }
    return out;
}

void quorum_status(const ControlRequest& request) {
    const QueueEntry* const queue = request.queue();
    if (!queue) return request.fail("not_found");
    if (!has_quorum(*queue)) return request.fail("Cannot get quorum status of a classic queue");
    if (!queue->shard) {
        if (request.forward_to_owner()) return;
        // A queue that is not replicated has no Raft log.
        return request.reply(json::array{status_row(request.node.name, "leader")});
    }
    const NodeId shard = queue->home;
    const json::object args{{"shard", id_text(shard)}};
    request.ask_members(
        "shard_status", args, [shard, request](const std::vector<MemberSaid>& replies) {
            json::array rows;
            const auto place = request.topology().shards().find(shard);
            if (place == request.topology().shards().end()) return request.fail("not_found");
            const std::vector<ShardStatus> own = request.node.core.shard_status();
            for (const ShardPlace::Member& member : place->second.members) {
                if (member.part == ShardPart::left) continue;
                const auto reply = std::ranges::find(replies, member.id, &MemberSaid::id);
                const auto here = std::ranges::find(own, shard, &ShardStatus::shard);
                if (member.id == request.node.members.self && here != own.end())
                    rows.push_back(status_row(request.node.name, *here));
                else if (reply != replies.end())
                    rows.push_back(member_status_row(*reply));
                else
                    rows.push_back(status_row(
                        member.id == request.node.members.self ? request.node.name
                                                               : Bytes(member.name),
                        "noproc"));
            }
            request.reply(std::move(rows));
        });
}

/// Reports the state of this node's replica of a shard to another member.
void show_shard_status(const ControlRequest& request) {
    const std::vector<ShardStatus> all = request.node.core.shard_status();
    const auto found = std::ranges::find(all, id_of(request.text("shard")), &ShardStatus::shard);
    if (found == all.end()) return request.fail("noproc");
    json::object row = status_row(request.node.name, *found);
    if (request.args.contains("stored")) row["Stored Index"] = found->stored.value();
    request.reply(std::move(row));
}

/// Replies with the message that has `before` messages between `from` and itself.
void peek_from(storage::Seq from, std::uint64_t before, const ControlRequest& request) {
    const PeekMessages peek{request.text("vhost"), request.text("queue"), before + 1, from, {}};
    request.administer(peek, [before, request](const AdminReply& reply) {
        if (reply.outcome != AdminOutcome::done) return request.fail(reply.text);
        const MessagePreviews& seen = *reply.seen;
        if (seen.messages.size() > before)
            return request.reply(peeked_fields(seen.messages[before]));
        if (!seen.next) return request.fail("no_message_at_pos");
        peek_from(*seen.next, before - seen.messages.size(), request);
    });
}

void peek_at_position(const ControlRequest& request) {
    const QueueEntry* const queue = request.queue();
    if (!queue) return request.fail("not_found");
    if (!has_quorum(*queue)) return request.fail("Cannot peek into a classic queue");
    if (request.forward_to_owner()) return;
    const std::uint64_t number = request.count("position", 0);
    if (number == 0) return request.fail("position value must be a positive integer", kExitData);
    peek_from(0, number - 1, request);
}

struct LeaderMoves {
    explicit LeaderMoves(EventLoop& loop) : timer(loop) {}

    ConditionTimer timer;
    bool is_rebalancing = false;
};

/// Calls `done` with true when the leaders have moved, or with false after a timeout.
void move_leaders(
    LeaderMoves& moves, const ControlNode& node, const std::vector<HandOverShard>& plan,
    std::function<void(bool)> done) {
    const auto holds = [&node, plan, asked_at = Milliseconds::min()]() mutable {
        std::vector<HandOverShard> left;
        const auto& shards = node.core.topology().shards();
        for (const HandOverShard& one : plan) {
            const auto shard = shards.find(one.shard);
            if (shard != shards.end() && shard->second.server != one.to) left.push_back(one);
        }
        const Milliseconds now = SystemClock().now().monotonic;
        if (!left.empty() &&
            (asked_at == Milliseconds::min() || now - asked_at >= kRebalanceRetryInterval)) {
            asked_at = now;
            hand_over(
                left,
                node.core.topology(),
                node.members,
                std::bind_front(&CoreThread::administer, &node.thread));
        }
        return left.empty();
    };
    moves.timer.await(kRebalanceTimeout, holds, std::move(done));
}

void rebalance(LeaderMoves& moves, const ControlRequest& request) {
    if (moves.is_rebalancing) return request.fail("rebalance_in_progress");
    std::optional<QueueChoice> choice = chosen_queues(request);
    if (!choice) return;
    const std::vector<HandOverShard> plan = balance_leaders(request.topology(), *choice);
    moves.is_rebalancing = true;
    move_leaders(moves, request.node, plan, [&moves, request, choice = std::move(*choice)](bool) {
        moves.is_rebalancing = false;
        request.reply(leader_table(request.topology(), choice, request.node.name));
    });
}

/// Elects another leader for the stream's shard, and replies with its name.
void restart_stream(LeaderMoves& moves, const ControlRequest& request) {
    const QueueEntry* const queue = request.queue();
    if (!queue || !queue->is_stream) return request.fail("there is no stream of this name");
    const Bytes preferred = request.text("node");
    if (!queue->shard) return request.fail("the stream is not replicated");
    for (const ShardPlace::Member& member : queue->shard->members) {
        const bool is_self = member.id == request.node.members.self;
        const Bytes name = is_self ? request.node.name : member.name;
        const bool is_wanted = preferred.empty() ? member.id != queue->server : name == preferred;
        if (!is_wanted || member.part != ShardPart::keeps || !(is_self || member.online)) continue;
        return move_leaders(
            moves, request.node, {{queue->home, member.id}}, [request, name](bool moved) {
                if (moved) return request.reply(json::value(name));
                request.fail("timeout");
            });
    }
    request.fail(
        preferred.empty() ? "the stream has no other replica that is online"
                          : preferred + " has no replica of the stream, or is not online");
}

void hand_over_shard(const ControlRequest& request) {
    const HandOverShard transfer{id_of(request.text("shard")), id_of(request.text("node"))};
    request.administer(transfer, [request](const AdminReply& reply) {
        if (reply.outcome == AdminOutcome::done) return request.reply();
        request.fail("this node does not lead the shard, or the other node cannot lead it");
    });
}

void shorten_shard_log(NodeId shard, const ControlRequest& request) {
    // A node without a replica of the shard has nothing to do, and succeeds too.
    request.administer(ShortenShardLog{shard}, [request](const AdminReply&) { request.reply(); });
}

void reclaim_memory(const ControlRequest& request) {
    const QueueEntry* const queue = request.queue();
    if (!queue) return request.fail("not_found");
    if (!has_quorum(*queue))
        return request.fail("This operation is not applicable to classic queues");
    // A queue that is not replicated has no Raft log to shorten.
    if (!queue->shard) return request.reply();
    const NodeId shard = queue->home;
    const json::object args{{"shard", id_text(shard)}};
    request.ask_members(
        "shorten_shard_log", args, [shard, request](const std::vector<MemberSaid>&) {
            shorten_shard_log(shard, request);
        });
}

}  // namespace

std::optional<QueueChoice> chosen_queues(const ControlRequest& request) {
    QueueChoice out;
    const Bytes type = request.text("type");
    if (type == "classic") out.type = QueueType::classic;
    if (type == "quorum") out.type = QueueType::quorum;
    if (type == "stream") out.type = QueueType::stream;
    for (const auto& [key, pattern] :
         {std::pair("vhost_pattern", &out.vhosts), std::pair("queue_pattern", &out.queues)}) {
        const Bytes text = request.text(key);
        // These patterns match every name, so they are not evaluated.
        if (text.empty() || text == ".*") continue;
        Result<Regex> parsed = Regex::parse(text);
        if (parsed.has_error()) {
            request.fail(parsed.error().message, kExitData);
            return std::nullopt;
        }
        *pattern = std::move(*parsed);
    }
    return out;
}

ControlVerbs quorum_control_verbs(EventLoop& loop) {
    const auto moves = std::make_shared<LeaderMoves>(loop);
    const auto shorten = [](const ControlRequest& request) {
        shorten_shard_log(id_of(request.text("shard")), request);
    };
    return {
        {"quorum_status", quorum_status, ControlVerb::for_members},
        {"peek", peek_at_position, ControlVerb::for_members},
        {"rebalance", with_state(moves, rebalance)},
        {"restart_stream", with_state(moves, restart_stream)},
        {"reclaim_quorum_memory", reclaim_memory},
        {"shard_status", show_shard_status, ControlVerb::for_members},
        {"hand_over_shard", hand_over_shard, ControlVerb::for_members},
        {"shorten_shard_log", shorten, ControlVerb::for_members}};
}

}  // namespace lvt::broker
