// The routes that change the members of the cluster, and reset.
#include "broker/app/routes/node_operations.h"
#include "broker/core/topology/topology.h"
#include "broker/node/node_reset.h"
#include "broker/node/unreplicated_messages.h"
#include "cluster/node/peer.h"

#include <map>

namespace lvt::broker {
namespace {

namespace json = boost::json;
using Kind = ClusterOutcome::Kind;

/// Reports success, and the messages that the request has deleted.
void reply_with_loss(const CallPtr& call, const std::string& lost) {
    lost.empty() ? call->done(204) : call->value(json::object{{"deleted_messages", lost}});
}

/// Fails as rabbitmqctl shows RabbitMQ's errors: with an Erlang term in Elixir's spelling.
void fail_with_term(const CallPtr& call, std::string_view tag, std::string_view words) {
    call->unavailable(fmt::format("{{:{}, '{}'}}", tag, words));
}

ClusterServer* cluster_of(const CallPtr& call) {
    const NodeContext& node = node_of(call);
    return node.member ? &node.member->server() : nullptr;
}

/// Returns null, and rejects the request, if the node cannot be in a cluster.
ClusterServer* required_cluster(const CallPtr& call) {
    if (ClusterServer* const cluster = cluster_of(call)) return cluster;
    call->unavailable(
        "this node has no cluster.listener and no mechanism of peer discovery, so it cannot be in "
        "a cluster. A node with a cookie gets a listener when it starts blank or is reset");
    return nullptr;
}

/// Returns false, and rejects the request, while the node serves clients.
bool is_app_stopped(const CallPtr& call) {
    if (operations_of(call).app != NodeOperations::AppState::running) return true;
    call->conflict("the app must be stopped first");
    return false;
}

void reply_to_departure(const CallPtr& call, Kind kind, const std::string& node) {
    switch (kind) {
        case Kind::done:
            return call->done(204);
        case Kind::unknown_node:
            return fail_with_term(
                call, "not_a_cluster_node", "The node selected is not in the cluster.");
        case Kind::running:
            return call->unavailable(fmt::format(
                "{{:failed_to_remove_node, :\"{0}\", {{:active, 'Mnesia is running', :\"{0}\"}}}}",
                node));
        case Kind::minority:
            return call->unavailable(
                "without it no majority of the remaining members would be running: bring one back "
                "first, or remove one that is lost");
        case Kind::keeps_queues:
            return call->unavailable(
                "other nodes are still copying the replicated queues that have a replica on this "
                "node. The copy continues: try again later");
        default:
            return fail_with_term(
                call,
                "no_running_cluster_nodes",
                "This node reaches no majority of its cluster. Start the other members, or use "
                "recover_cluster if they are lost.");
    }
}

void reply_to_join(const CallPtr& call, Kind kind, const std::string& target) {
    switch (kind) {
        case Kind::done:
            return call->done(204);
        case Kind::already_member:
            return call->value("The node is already a member of this cluster");
        case Kind::itself:
            return call->internal_error(fmt::format(
                "Error: cannot cluster node with itself: {}", call->api.options.node_name));
        case Kind::bad_name:
            return call->bad_request(
                fmt::format("'{}' is neither NODE@HOST nor HOST:PORT", target));
        case Kind::alone:
            return fail_with_term(
                call,
                "inconsistent_cluster",
                "This node has queues of its own. Reset it first: that deletes its data.");
        case Kind::other_cluster:
            return fail_with_term(
                call,
                "inconsistent_cluster",
                "This node belongs to a cluster. Reset it first: that deletes its data.");
        default:
            return call->unavailable(fmt::format(
                "Error: unable to perform an operation on node '{}'. Please see diagnostics "
                "information and suggestions below.\n\n * no member of a cluster with this "
                "node's cluster.secret and cluster_name answered there in time; the logs of "
                "both nodes say more",
                target));
    }
}

/// Returns a callback for the cluster, which calls `run` on the core's thread.
ClusterServer::Done on_core(const CallPtr& call, std::function<void(const ClusterOutcome&)> run) {
    EventLoop& loop = node_of(call).thread->loop();
    return [&loop, run = std::move(run)](const ClusterOutcome& outcome) {
        loop.post([run, outcome] { run(outcome); });
    };
}

/// Hands this node's replicas to other members, and then leaves the cluster. Messages may arrive
/// during the handover, so `may_leave` is asked after it. If it refuses, `done` is not called.
void depart(const CallPtr& call, ClusterServer::Done done, std::function<bool()> may_leave = {}) {
    ClusterServer& cluster = *cluster_of(call);
    const std::vector<cluster::NodeId> others = cluster.status().others;
    if (others.empty()) return cluster.leave(std::move(done));
    operations_of(call).handover.begin(
        others,
        [&cluster, done = std::move(done), may_leave = std::move(may_leave)](bool handed_over) {
            if (!handed_over) return done({Kind::keeps_queues});
            if (!may_leave || may_leave()) cluster.leave(done);
        });
}

/// Describes the messages that only this node's data directory has.
std::string loss_by_reset(const CallPtr& call, bool hands_over) {
    const Topology& topology = call->topology();
    return describe_loss(topology, {topology.node(), hands_over, node_of(call).config.data_dir});
}

void discover_peers(const CallPtr& call) {
    ClusterServer* const cluster = cluster_of(call);
    if (!cluster) return call->value(json::array{});
    cluster->discover([call](auto names) {
        if (names.has_error()) return call->unavailable(names.error().message);
        call->value(json::array(names->begin(), names->end()));
    });
}

void forget_member(const CallPtr& call) {
    const std::string node = call->names[0];
    ClusterServer* const cluster = cluster_of(call);
    if (!cluster) return reply_to_departure(call, Kind::unknown_node, node);
    // The member's queues are gone by the time that the cluster replies with its ID.
    std::map<std::string, std::string> losses;
    for (const cluster::NodeId id : cluster->status().others)
        losses[cluster::to_text(id)] = describe_loss(call->topology(), {id});
    const auto respond = [node, losses, call](const ClusterOutcome& out) {
        if (out.kind == Kind::done && losses.contains(out.text))
            return reply_with_loss(call, losses.at(out.text));
        if (out.kind != Kind::ambiguous) return reply_to_departure(call, out.kind, node);
        call->unavailable(fmt::format("'{}' matches several members: {}", node, out.text));
    };
    cluster->forget(node, on_core(call, respond));
}

std::string why_not_forgotten(const ClusterOutcome& outcome, const std::string& id) {
    switch (outcome.kind) {
        case Kind::running:
            return fmt::format(
                "cluster {} is alive: {} belongs to it and answers", id, outcome.text);
        case Kind::other_cluster:
            if (outcome.text.empty()) return "no cluster has left a mark there";
            return fmt::format("the mark there is of cluster {}", outcome.text);
        case Kind::no_marks:
            return "this node's cluster is not registered with a discovery service, so no node "
                   "waits for it";
        default:
            return outcome.text;
    }
}

void forget_cluster(const CallPtr& call) {
    ClusterServer* const cluster = required_cluster(call);
    if (!cluster) return;
    const auto respond = [call](const ClusterOutcome& outcome) {
        if (outcome.kind == Kind::done) return call->done(204);
        call->unavailable(why_not_forgotten(outcome, call->names[0]));
    };
    cluster->forget_cluster(call->names[0], on_core(call, respond));
}

void join_cluster(const CallPtr& call) {
    ClusterServer* const cluster = required_cluster(call);
    if (!cluster || !is_app_stopped(call)) return;
    const auto respond = [call](const ClusterOutcome& outcome) {
        if (outcome.kind != Kind::alone || call->api.core.status().queues > 0)
            return reply_to_join(call, outcome.kind, call->names[0]);
        // RabbitMQ resets a joining node. Here that happens only if nothing is lost.
        const std::string held = loss_by_reset(call, false);
        if (held.empty()) return call->value(json::object{{"reset_first", true}});
        fail_with_term(
            call,
            "inconsistent_cluster",
            fmt::format(
                "This node holds messages: {}. Reset it first: that deletes its data.", held));
    };
    cluster->join(call->names[0], on_core(call, respond));
}

void leave_cluster(const CallPtr& call) {
    ClusterServer* const cluster = required_cluster(call);
    if (!cluster) return;
    const bool is_member = cluster->status().nodes.size() > 1;
    const auto may_leave = [call, is_member] {
        if (!is_member || is_true_field(call->body, "give_up_messages")) return true;
        const Topology& topology = call->topology();
        const std::string held =
            describe_loss(topology, {.node = topology.node(), .hands_over = true});
        if (held.empty()) return true;
        call->unavailable(fmt::format(
            "this node holds messages that would be lost: {}. Let them be consumed first, or "
            "give them up with --give-up-messages",
            held));
        return false;
    };
    const auto respond = [call](const ClusterOutcome& outcome) {
        reply_to_departure(call, outcome.kind, call->api.options.node_name);
    };
    if (may_leave()) depart(call, on_core(call, respond), may_leave);
}

void wipe_node(const CallPtr& call, const std::string& lost) {
    const NodeContext& node = node_of(call);
    const Result<void> marked = mark_reset(node.config.data_dir);
    if (marked.has_error()) return call->internal_error(marked.error().message);
    reply_with_loss(call, lost);
    node.options.on_restart_requested();
}

template <bool kIsForced>
void reset_node(const CallPtr& call) {
    if (!is_app_stopped(call)) return;
    ClusterServer* const cluster = cluster_of(call);
    const std::string lost =
        loss_by_reset(call, !kIsForced && cluster && !cluster->status().others.empty());
    if (!cluster) return wipe_node(call, lost);
    const auto wiped = on_core(call, [call, lost](const auto&) { wipe_node(call, lost); });
    if (kIsForced) return cluster->dissolve(wiped);
    const auto on_left = [cluster, wiped, call](const ClusterOutcome& outcome) {
        if (outcome.kind == Kind::done) return cluster->dissolve(wiped);
        reply_to_departure(call, outcome.kind, call->api.options.node_name);
    };
    depart(call, on_core(call, on_left));
}

constexpr Endpoint kClusterRoutes[] = {
    {Verb::get, "/ctl/cluster/peers", Access::socket, discover_peers},
    {Verb::del, "/ctl/cluster/members/{node}", Access::socket, in_own_process<forget_member>},
    {Verb::del, "/ctl/cluster/marks/{id}", Access::socket, in_own_process<forget_cluster>},
    {Verb::post, "/ctl/cluster/join/{node}", Access::socket, in_own_process<join_cluster>},
    {Verb::post, "/ctl/cluster/leave", Access::socket, in_own_process<leave_cluster>},
    {Verb::post, "/ctl/reset", Access::socket, in_own_process<reset_node<false>>},
    {Verb::post, "/ctl/reset/forced", Access::socket, in_own_process<reset_node<true>>},
};

}  // namespace

std::span<const Endpoint> cluster_routes() { return kClusterRoutes; }

}  // namespace lvt::broker
