// The routes that inspect replicated queues or move their leaders.
#include "broker/app/routes/node_operations.h"
#include "broker/core/api/nested_json.h"
#include "broker/management/json/peeked_message.h"
#include "broker/management/views/leader_balance.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

namespace lvt::broker {

using http::Verb;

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

/// Converts a member's reply to shard_question() into a row, with this node's name for the member.
json::object member_status_row(const MemberSaid& reply) {
    if (!reply.told)
        return status_row(reply.node, json::array{"nodedown", json::value(reply.node)});
    json::value row = parse_nested_json(reply.told->text);
    if (reply.told->code != 200 || !row.is_object()) return status_row(reply.node, "noproc");
    row.get_object()["Node Name"] = reply.node;
    row.get_object().erase("Stored Index");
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
        out.push_back(
            json::array{
                json::array{"Node name", json::value(one->first)},
                json::array{"Number of quorum queues", one->second.quorum},
                json::array{"Number of replicated classic queues", one->second.classic}});
        if (has_streams)
            out.back().get_array().push_back(json::array{"Number of streams", one->second.streams});
    }
    return out;
}

/// Reports the state of this node's replica of a shard to another member.
void show_shard_status(const CallPtr& call) {
    const std::vector<ShardStatus> all = call->api.core.shard_status();
    const auto found = std::ranges::find(all, id_of(call->names[0]), &ShardStatus::shard);
    if (found == all.end()) return call->not_found();
    json::object row = status_row(call->api.options.node_name, *found);
    row["Stored Index"] = found->stored.value();
    call->value(std::move(row));
}

/// Replies with the message that has `before` messages between `from` and itself.
void peek_from(storage::Seq from, std::uint64_t before, const CallPtr& call) {
    const PeekMessages peek{call->names[0], call->names[1], before + 1, from, {}};
    call->api.administer(peek, [before, call](const AdminReply& reply) {
        if (reply.outcome != AdminOutcome::done) return call->unavailable(reply.text);
        const MessagePreviews& seen = *reply.seen;
        if (seen.messages.size() > before) return call->value(peeked_fields(seen.messages[before]));
        if (!seen.next) return call->unavailable("no_message_at_pos");
        peek_from(*seen.next, before - seen.messages.size(), call);
    });
}

void peek_at_position(const CallPtr& call) {
    const QueueEntry* const queue = named_queue(call);
    if (!queue) return call->not_found();
    if (!has_quorum(*queue)) return call->unavailable("Cannot peek into a classic queue");
    if (forward_to_owner(call)) return;
    const std::uint64_t number = count_field(call->body, "position", 0);
    if (number == 0) return call->bad_request("position value must be a positive integer");
    peek_from(0, number - 1, call);
}

/// Calls `done` with true when the leaders have moved, or with false after a timeout.
void move_leaders(
    const CallPtr& call, const std::vector<HandOverShard>& plan, std::function<void(bool)> done) {
    const auto holds = [&api = call->api, plan, asked_at = Milliseconds::min()]() mutable {
        std::vector<HandOverShard> left;
        const auto& shards = api.core.topology().shards();
        for (const HandOverShard& one : plan) {
            const auto shard = shards.find(one.shard);
            if (shard != shards.end() && shard->second.server != one.to) left.push_back(one);
        }
        const Milliseconds now = SystemClock().now().monotonic;
        if (!left.empty() &&
            (asked_at == Milliseconds::min() || now - asked_at >= kRebalanceRetryInterval)) {
            asked_at = now;
            hand_over(left, api.core.topology(), api.members, api.administer);
        }
        return left.empty();
    };
    operations_of(call).timer.await(kRebalanceTimeout, holds, std::move(done));
}

void rebalance(const CallPtr& call) {
    NodeOperations& moves = operations_of(call);
    if (moves.is_rebalancing) return call->unavailable("rebalance_in_progress");
    std::optional<QueueChoice> choice = chosen_queues(call);
    if (!choice) return;
    const std::vector<HandOverShard> plan = balance_leaders(call->topology(), *choice);
    moves.is_rebalancing = true;
    move_leaders(call, plan, [&moves, call, choice = std::move(*choice)](bool) {
        moves.is_rebalancing = false;
        call->value(leader_table(call->topology(), choice, call->api.options.node_name));
    });
}

/// Elects another leader for the stream's shard, and replies with its name.
void restart_stream(const CallPtr& call) {
    const QueueEntry* const queue = named_queue(call);
    if (!queue || !queue->is_stream) return call->unavailable("there is no stream of this name");
    const Bytes preferred = string_field(call->body, "node");
    if (!queue->shard) return call->unavailable("the stream is not replicated");
    for (const ShardPlace::Member& member : queue->shard->members) {
        const bool is_self = member.id == call->api.members.self;
        const Bytes name = is_self ? call->api.options.node_name : member.name;
        const bool is_wanted = preferred.empty() ? member.id != queue->server : name == preferred;
        if (!is_wanted || member.part != ShardPart::keeps || !(is_self || member.online)) continue;
        return move_leaders(call, {{queue->home, member.id}}, [call, name](bool moved) {
            if (moved) return call->value(json::value(name));
            call->unavailable("timeout");
        });
    }
    call->unavailable(
        preferred.empty() ? "the stream has no other replica that is online"
                          : preferred + " has no replica of the stream, or is not online");
}

void hand_over_shard(const CallPtr& call) {
    const HandOverShard transfer{id_of(call->names[0]), id_of(call->names[1])};
    call->api.administer(transfer, [call](const AdminReply& reply) {
        if (reply.outcome == AdminOutcome::done) return call->done(204);
        call->unavailable("this node does not lead the shard, or the other node cannot lead it");
    });
}

void shorten_shard_log(NodeId shard, const CallPtr& call) {
    // A node without a replica of the shard has nothing to do, and succeeds too.
    call->api.administer(ShortenShardLog{shard}, [call](const AdminReply&) { call->done(204); });
}

void shorten_named_log(const CallPtr& call) { shorten_shard_log(id_of(call->names[0]), call); }

void reclaim_memory(const CallPtr& call) {
    const QueueEntry* const queue = named_queue(call);
    if (!queue) return call->not_found();
    if (!has_quorum(*queue))
        return call->unavailable("This operation is not applicable to classic queues");
    // A queue that is not replicated has no Raft log to shorten.
    if (!queue->shard) return call->done(204);
    const NodeId shard = queue->home;
    const std::string question =
        owner_question(Verb::del, fmt::format("/api/ctl/shards/{}/log", id_text(shard)));
    call->api.members.ask(
        InquiryKind::http, question, std::nullopt, [shard, call](const std::vector<MemberSaid>&) {
            shorten_shard_log(shard, call);
        });
}

constexpr Endpoint kQuorumRoutes[] = {
    {Verb::post, "/ctl/queues/{host}/{queue}/peek", Access::members, peek_at_position},
    {Verb::post, "/ctl/queues/{host}/{queue}/restart", Access::socket, restart_stream},
    {Verb::del, "/ctl/queues/{host}/{queue}/log", Access::socket, reclaim_memory},
    {Verb::post, "/ctl/rebalance", Access::socket, rebalance},
    {Verb::get, "/ctl/shards/{shard}", Access::members, show_shard_status},
    {Verb::put, "/ctl/shards/{shard}/leader/{node}", Access::members, hand_over_shard},
    {Verb::del, "/ctl/shards/{shard}/log", Access::members, shorten_named_log},
};

}  // namespace

void get_quorum_status(const CallPtr& call) {
    const QueueEntry* const queue = named_queue(call);
    if (!queue) return call->not_found();
    if (!has_quorum(*queue))
        return call->bad_request("Cannot get quorum status of a classic queue");
    if (!queue->shard) {
        if (forward_to_owner(call)) return;
        // A queue that is not replicated has no Raft log.
        return call->value(json::array{status_row(call->api.options.node_name, "leader")});
    }
    const NodeId shard = queue->home;
    call->api.members.ask(
        InquiryKind::http,
        shard_question(shard),
        std::nullopt,
        [shard, call](const std::vector<MemberSaid>& replies) {
            json::array rows;
            const auto place = call->topology().shards().find(shard);
            if (place == call->topology().shards().end()) return call->not_found();
            const std::vector<ShardStatus> own = call->api.core.shard_status();
            for (const ShardPlace::Member& member : place->second.members) {
                if (member.part == ShardPart::left) continue;
                const auto reply = std::ranges::find(replies, member.id, &MemberSaid::id);
                const auto here = std::ranges::find(own, shard, &ShardStatus::shard);
                if (member.id == call->api.members.self && here != own.end())
                    rows.push_back(status_row(call->api.options.node_name, *here));
                else if (reply != replies.end())
                    rows.push_back(member_status_row(*reply));
                else
                    rows.push_back(status_row(
                        member.id == call->api.members.self ? call->api.options.node_name
                                                            : Bytes(member.name),
                        "noproc"));
            }
            call->value(std::move(rows));
        });
}

std::span<const Endpoint> quorum_routes() { return kQuorumRoutes; }

}  // namespace lvt::broker
