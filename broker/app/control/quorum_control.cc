#include "broker/app/control/quorum_control.h"

#include "broker/app/control/owner_request.h"
#include "broker/app/control/queue_operand.h"
#include "broker/management/json/peeked_message.h"
#include "broker/management/views/leader_balance.h"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <map>

namespace lvt::broker {

namespace json = boost::json;
using cluster::NodeId;

namespace {

// These are the exit codes of rabbitmq-queues.
constexpr int kQuorumData = 65;
constexpr int kQuorumRefused = 69;
/// A rebalance waits this long for the leaders to change, which allows for busy nodes.
constexpr Milliseconds kRebalanceTimeout{15'000};
/// The request is repeated if a node has not transferred its leadership within this time.
constexpr Milliseconds kRebalanceRetryInterval{2000};

ControlAnswer refused_with(std::string text) {
    return ControlAnswer::refusal(std::move(text), kQuorumRefused);
}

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
    boost::system::error_code error;
    json::value row = json::parse(reply.told->text, error);
    if (reply.told->code != 0 || error || !row.is_object()) return status_row(reply.node, "noproc");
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

}  // namespace

bool QuorumControl::operate(
    const std::string& verb, const json::object& args, ControlHandler::Done& done) {
    if (verb == "quorum_status")
        quorum_status(args, done);
    else if (verb == "peek")
        peek(args, done);
    else if (verb == "rebalance")
        rebalance(args, done);
    else if (verb == "restart_stream")
        restart_stream(args, done);
    else if (verb == "reclaim_quorum_memory")
        reclaim_memory(args, done);
    else if (verb == "shard_status")
        done(shard_status(args));
    else if (verb == "hand_over_shard")
        hand_over_shard(args, done);
    else if (verb == "shorten_shard_log")
        shorten_shard_log(id_of(text_argument(args, "shard")), done);
    else
        return false;
    return true;
}

void QuorumControl::quorum_status(const json::object& args, const ControlHandler::Done& done) {
    const QueueEntry* const queue = queue_argument(core_.topology(), args);
    if (!queue) return done(refused_with("not_found"));
    if (!has_quorum(*queue))
        return done(refused_with("Cannot get quorum status of a classic queue"));
    if (!queue->shard) {
        if (ask_home(core_.topology(), members_, {"quorum_status", args}, done, nullptr)) return;
        // A queue that is not replicated has no Raft log.
        return done({json::array{status_row(node_, "leader")}, {}, 0});
    }
    const NodeId shard = queue->home;
    const json::object question{
        {"verb", "shard_status"}, {"args", json::object{{"shard", id_text(shard)}}}};
    members_.ask(
        InquiryKind::control,
        json::serialize(question),
        std::nullopt,
        [this, shard, done](const std::vector<MemberSaid>& replies) {
            json::array rows;
            const auto place = core_.topology().shards().find(shard);
            if (place == core_.topology().shards().end()) return done(refused_with("not_found"));
            const std::vector<ShardStatus> own = core_.shard_status();
            for (const ShardPlace::Member& member : place->second.members) {
                if (member.part == ShardPart::left) continue;
                const auto reply = std::ranges::find(replies, member.id, &MemberSaid::id);
                const auto here = std::ranges::find(own, shard, &ShardStatus::shard);
                if (member.id == members_.self && here != own.end())
                    rows.push_back(status_row(node_, *here));
                else if (reply != replies.end())
                    rows.push_back(member_status_row(*reply));
                else
                    rows.push_back(status_row(
                        member.id == members_.self ? node_ : Bytes(member.name), "noproc"));
            }
            done({std::move(rows), {}, 0});
        });
}

ControlAnswer QuorumControl::shard_status(const json::object& args) const {
    const std::vector<ShardStatus> all = core_.shard_status();
    const auto found =
        std::ranges::find(all, id_of(text_argument(args, "shard")), &ShardStatus::shard);
    if (found == all.end()) return refused_with("noproc");
    json::object row = status_row(node_, *found);
    if (args.contains("stored")) row["Stored Index"] = found->stored.value();
    return {std::move(row), {}, 0};
}

void QuorumControl::peek(const json::object& args, const ControlHandler::Done& done) {
    const QueueEntry* const queue = queue_argument(core_.topology(), args);
    if (!queue) return done(refused_with("not_found"));
    if (!has_quorum(*queue)) return done(refused_with("Cannot peek into a classic queue"));
    if (ask_home(core_.topology(), members_, {"peek", args}, done, nullptr)) return;
    const json::value* const position = args.if_contains("position");
    boost::system::error_code error;
    const auto number = position ? position->to_number<std::uint64_t>(error) : 0;
    if (error || number == 0)
        return done(
            ControlAnswer::refusal("position value must be a positive integer", kQuorumData));
    peek_from(0, {queue->vhost->name(), queue->name, number - 1}, done);
}

void QuorumControl::peek_from(
    storage::Seq from, const Peek& peek, const ControlHandler::Done& done) {
    const PeekMessages request{peek.vhost, peek.queue, peek.before + 1, from, {}};
    thread_.administer(request, [this, peek, done](const AdminReply& reply) {
        if (reply.outcome != AdminOutcome::done) return done(refused_with(reply.text));
        const MessagePreviews& seen = *reply.seen;
        if (seen.messages.size() > peek.before)
            return done({peeked_fields(seen.messages[peek.before]), {}, 0});
        if (!seen.next) return done(refused_with("no_message_at_pos"));
        Peek rest = peek;
        rest.before -= seen.messages.size();
        peek_from(*seen.next, rest, done);
    });
}

void QuorumControl::rebalance(const json::object& args, const ControlHandler::Done& done) {
    if (rebalances_) return done(refused_with("rebalance_in_progress"));
    Result<QueueChoice> choice = choice_argument(args);
    if (choice.has_error())
        return done(ControlAnswer::refusal(choice.error().message, kQuorumData));
    const std::vector<HandOverShard> plan = balance_leaders(core_.topology(), *choice);
    rebalances_ = true;
    move_leaders(plan, [this, done, choice = std::move(*choice)](bool) {
        rebalances_ = false;
        done({leader_table(core_.topology(), choice, node_), {}, 0});
    });
}

void QuorumControl::restart_stream(const json::object& args, const ControlHandler::Done& done) {
    const QueueEntry* const queue = queue_argument(core_.topology(), args);
    if (!queue || !queue->is_stream) return done(refused_with("there is no stream of this name"));
    const Bytes preferred = text_argument(args, "node");
    if (!queue->shard) return done(refused_with("the stream is not replicated"));
    for (const ShardPlace::Member& member : queue->shard->members) {
        const bool is_self = member.id == members_.self;
        const Bytes name = is_self ? node_ : member.name;
        const bool is_wanted = preferred.empty() ? member.id != queue->server : name == preferred;
        if (!is_wanted || member.part != ShardPart::keeps || !(is_self || member.online)) continue;
        return move_leaders({{queue->home, member.id}}, [done, name](bool moved) {
            done(moved ? ControlAnswer{json::value(name), {}, 0} : refused_with("timeout"));
        });
    }
    done(refused_with(
        preferred.empty() ? "the stream has no other replica that is online"
                          : preferred + " has no replica of the stream, or is not online"));
}

void QuorumControl::move_leaders(
    const std::vector<HandOverShard>& plan, std::function<void(bool)> done) {
    const auto holds = [this, plan, asked_at = Milliseconds::min()]() mutable {
        std::vector<HandOverShard> left;
        const auto& shards = core_.topology().shards();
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
                core_.topology(),
                members_,
                std::bind_front(&CoreThread::administer, &thread_));
        }
        return left.empty();
    };
    timer_.await(kRebalanceTimeout, holds, std::move(done));
}

void QuorumControl::hand_over_shard(const json::object& args, const ControlHandler::Done& done) {
    const HandOverShard request{
        id_of(text_argument(args, "shard")), id_of(text_argument(args, "node"))};
    thread_.administer(request, [done](const AdminReply& reply) {
        if (reply.outcome == AdminOutcome::done) return done({true, {}, 0});
        done(refused_with("this node does not lead the shard, or the other node cannot lead it"));
    });
}

void QuorumControl::reclaim_memory(const json::object& args, const ControlHandler::Done& done) {
    const QueueEntry* const queue = queue_argument(core_.topology(), args);
    if (!queue) return done(refused_with("not_found"));
    if (!has_quorum(*queue))
        return done(refused_with("This operation is not applicable to classic queues"));
    // A queue that is not replicated has no Raft log to shorten.
    if (!queue->shard) return done({true, {}, 0});
    const NodeId shard = queue->home;
    const json::object question{
        {"verb", "shorten_shard_log"}, {"args", json::object{{"shard", id_text(shard)}}}};
    members_.ask(
        InquiryKind::control,
        json::serialize(question),
        std::nullopt,
        [this, shard, done](const std::vector<MemberSaid>&) { shorten_shard_log(shard, done); });
}

void QuorumControl::shorten_shard_log(NodeId shard, const ControlHandler::Done& done) {
    // A node without a replica of the shard has nothing to do, and succeeds too.
    thread_.administer(ShortenShardLog{shard}, [done](const AdminReply&) { done({true, {}, 0}); });
}

}  // namespace lvt::broker
