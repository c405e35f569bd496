// The verbs that change the members of the cluster, and reset.
#include "broker/control/verb_groups.h"
#include "broker/core/topology/topology.h"
#include "broker/member/shard_handover.h"
#include "broker/node/node_reset.h"
#include "broker/node/unreplicated_messages.h"
#include "cluster/node/peer.h"

#include <map>

namespace lvt::broker {
namespace {

namespace json = boost::json;
using Kind = ClusterOutcome::Kind;

ControlAnswer yes() { return {true, {}, 0}; }

/// Reports success, and the messages that the command has deleted.
ControlAnswer done_with_loss(const std::string& lost) {
    return lost.empty() ? yes() : ControlAnswer{json::object{{"deleted_messages", lost}}, {}, 0};
}

/// As rabbitmqctl shows RabbitMQ's errors: Erlang terms in Elixir's spelling.
ControlAnswer term(std::string_view tag, std::string_view words) {
    return ControlAnswer::refusal(fmt::format("{{:{}, '{}'}}", tag, words), kExitUnavailable);
}

ControlAnswer no_cluster() {
    return ControlAnswer::refusal(
        "this node has no cluster.listener and no mechanism of peer discovery, so it cannot be in "
        "a cluster. A node with a cookie gets a listener when it starts blank or is reset",
        kExitUnavailable);
}

ControlAnswer answer_of_departure(Kind kind, const std::string& node) {
    switch (kind) {
        case Kind::done:
            return yes();
        case Kind::unknown_node:
            return term("not_a_cluster_node", "The node selected is not in the cluster.");
        case Kind::running:
            return ControlAnswer::refusal(
                fmt::format(
                    "{{:failed_to_remove_node, :\"{}\", {{:active, 'Mnesia is running', "
                    ":\"{}\"}}}}",
                    node,
                    node),
                kExitUnavailable);
        case Kind::minority:
            return ControlAnswer::refusal(
                "without it no majority of the remaining members would be running: bring one back "
                "first, or remove one that is lost",
                kExitUnavailable);
        case Kind::keeps_queues:
            return ControlAnswer::refusal(
                "other nodes are still copying the replicated queues that have a replica on this "
                "node. The copy continues: try again later",
                kExitUnavailable);
        default:
            return term(
                "no_running_cluster_nodes",
                "You cannot leave a cluster if no online nodes are present.");
    }
}

ControlAnswer answer_of_join(Kind kind, const std::string& self, const std::string& target) {
    switch (kind) {
        case Kind::done:
            return yes();
        case Kind::already_member:
            return {"The node is already a member of this cluster", {}, 0};
        case Kind::itself:
            return ControlAnswer::refusal(
                fmt::format("Error: cannot cluster node with itself: {}", self), kExitSoftware);
        case Kind::bad_name:
            return ControlAnswer::refusal(
                fmt::format("'{}' is neither NODE@HOST nor HOST:PORT", target), kExitData);
        case Kind::alone:
            return term(
                "inconsistent_cluster",
                "This node has queues of its own. Reset it first: that deletes its data.");
        case Kind::other_cluster:
            return term(
                "inconsistent_cluster",
                "This node belongs to a cluster. Reset it first: that deletes its data.");
        default:
            return ControlAnswer::refusal(
                fmt::format(
                    "Error: unable to perform an operation on node '{}'. Please see diagnostics "
                    "information and suggestions below.\n\n * no member of a cluster with this "
                    "node's cluster.secret and cluster_name answered there in time; the logs of "
                    "both nodes say more",
                    target),
                kExitUnavailable);
    }
}

ControlAnswer refusal_to_join(const std::string& held) {
    return term(
        "inconsistent_cluster",
        fmt::format("This node holds messages: {}. Reset it first: that deletes its data.", held));
}

ControlAnswer answer_of_forgetting(const ClusterOutcome& outcome, const std::string& id) {
    const auto refused = [](std::string text) {
        return ControlAnswer::refusal(std::move(text), kExitUnavailable);
    };
    switch (outcome.kind) {
        case Kind::done:
            return yes();
        case Kind::running:
            return refused(
                fmt::format("cluster {} is alive: {} belongs to it and answers", id, outcome.text));
        case Kind::other_cluster:
            if (outcome.text.empty()) return refused("no cluster has left a mark there");
            return refused(fmt::format("the mark there is of cluster {}", outcome.text));
        case Kind::no_marks:
            return refused(
                "this node's cluster is not registered with a discovery service, so no node waits "
                "for it");
        default:
            return refused(outcome.text);
    }
}

class ClusterControl {
public:
    ClusterControl(const ControlNode& node, std::filesystem::path data_dir, ClusterVerbHooks hooks)
        : node_(node),
          data_dir_(std::move(data_dir)),
          hooks_(std::move(hooks)),
          handover_(node.core, node.thread) {}

    void discover(const ControlRequest& request) const {
        ClusterServer* const cluster = hooks_.cluster();
        if (!cluster) return request.reply(json::array{});
        cluster->discover([request](auto names) {
            if (names.has_error()) return request.fail(names.error().message);
            request.reply(json::array(names->begin(), names->end()));
        });
    }

    void forget(const ControlRequest& request) const {
        const std::string node = request.text("node");
        ClusterServer* const cluster = hooks_.cluster();
        if (!cluster) return request.done(answer_of_departure(Kind::unknown_node, node));
        // The member's queues are gone by the time that the cluster replies with its ID.
        std::map<std::string, std::string> losses;
        for (const cluster::NodeId id : cluster->status().others)
            losses[cluster::to_text(id)] = describe_loss(request.topology(), {id});
        cluster->forget(
            node, on_core([node, losses, request](const ClusterOutcome& out) {
                if (out.kind == Kind::done && losses.contains(out.text))
                    return request.done(done_with_loss(losses.at(out.text)));
                if (out.kind != Kind::ambiguous)
                    return request.done(answer_of_departure(out.kind, node));
                request.fail(fmt::format("'{}' matches several members: {}", node, out.text));
            }));
    }

    void forget_cluster(const ControlRequest& request) const {
        ClusterServer* const cluster = hooks_.cluster();
        if (!cluster) return request.done(no_cluster());
        const auto respond = [request](const ClusterOutcome& outcome) {
            request.done(answer_of_forgetting(outcome, request.text("node")));
        };
        cluster->forget_cluster(request.text("node"), on_core(respond));
    }

    void join(const ControlRequest& request) const {
        ClusterServer* const cluster = hooks_.cluster();
        if (!cluster) return request.done(no_cluster());
        if (hooks_.app_running()) return request.fail("the app must be stopped first", kExitUsage);
        const auto respond = [this, request](const ClusterOutcome& outcome) {
            if (outcome.kind != Kind::alone || node_.core.status().queues > 0)
                return request.done(answer_of_join(outcome.kind, node_.name, request.text("node")));
            // RabbitMQ resets a joining node. Here that happens only if nothing is lost.
            const std::string held = loss_by_reset(false);
            if (held.empty()) return request.reply(json::object{{"reset_first", true}});
            request.done(refusal_to_join(held));
        };
        cluster->join(request.text("node"), on_core(respond));
    }

    void leave(const ControlRequest& request) {
        ClusterServer* const cluster = hooks_.cluster();
        if (!cluster) return request.done(no_cluster());
        const bool is_member = cluster->status().nodes.size() > 1;
        const auto may_leave = [this, request, is_member] {
            if (!is_member || request.args.contains("give_up_messages")) return true;
            const Topology& topology = node_.core.topology();
            const std::string held =
                describe_loss(topology, {.node = topology.node(), .hands_over = true});
            if (held.empty()) return true;
            request.fail(fmt::format(
                "this node holds messages that would be lost: {}. Let them be consumed first, or "
                "give them up with --give-up-messages",
                held));
            return false;
        };
        const auto respond = [request](const ClusterOutcome& outcome) {
            request.done(answer_of_departure(outcome.kind, request.node.name));
        };
        if (may_leave()) depart(*cluster, on_core(respond), may_leave);
    }

    template <bool Force>
    void reset(const ControlRequest& request) {
        if (hooks_.app_running()) return request.fail("the app must be stopped first", kExitUsage);
        ClusterServer* const cluster = hooks_.cluster();
        const std::string lost =
            loss_by_reset(!Force && cluster && !cluster->status().others.empty());
        if (!cluster) return wipe(request, lost);
        const auto wiped = on_core([this, request, lost](const auto&) { wipe(request, lost); });
        if (Force) return cluster->dissolve(wiped);
        depart(*cluster, on_core([cluster, wiped, request](const ClusterOutcome& outcome) {
            if (outcome.kind == Kind::done) return cluster->dissolve(wiped);
            request.done(answer_of_departure(outcome.kind, request.node.name));
        }));
    }

private:
    /// Returns a callback for the cluster, which calls `run` on the core's thread.
    ClusterServer::Done on_core(std::function<void(const ClusterOutcome&)> run) const {
        return [&loop = node_.thread.loop(), run = std::move(run)](const ClusterOutcome& outcome) {
            loop.post([run, outcome] { run(outcome); });
        };
    }

    /// Hands this node's replicas to other members, and then leaves the cluster. Messages may arrive
    /// during the handover, so `may_leave` is asked after it. If it refuses, `done` is not called.
    void depart(
        ClusterServer& cluster, ClusterServer::Done done, std::function<bool()> may_leave = {}) {
        const std::vector<cluster::NodeId> others = cluster.status().others;
        if (others.empty()) return cluster.leave(std::move(done));
        handover_.begin(
            others,
            [&cluster, done = std::move(done), may_leave = std::move(may_leave)](bool handed_over) {
                if (!handed_over) return done({Kind::keeps_queues});
                if (!may_leave || may_leave()) cluster.leave(done);
            });
    }

    /// Describes the messages that only this node's data directory has.
    std::string loss_by_reset(bool hands_over) const {
        const Topology& topology = node_.core.topology();
        return describe_loss(topology, {topology.node(), hands_over, data_dir_});
    }

    void wipe(const ControlRequest& request, const std::string& lost) const {
        const Result<void> marked = mark_reset(data_dir_);
        if (marked.has_error()) return request.fail(marked.error().message, kExitSoftware);
        request.done(done_with_loss(lost));
        hooks_.restart();
    }

    const ControlNode& node_;
    const std::filesystem::path data_dir_;
    const ClusterVerbHooks hooks_;
    ShardHandover handover_;
};

}  // namespace

ControlVerbs cluster_control_verbs(
    const ControlNode& node, const std::filesystem::path& data_dir, ClusterVerbHooks hooks) {
    const auto self = std::make_shared<ClusterControl>(node, data_dir, std::move(hooks));
    constexpr auto kRealNodes = ControlVerb::for_own_process;
    return {
        {"discover_peers", with_state(self, &ClusterControl::discover)},
        {"forget_cluster_node", with_state(self, &ClusterControl::forget), kRealNodes},
        {"forget_cluster", with_state(self, &ClusterControl::forget_cluster), kRealNodes},
        {"join_cluster", with_state(self, &ClusterControl::join), kRealNodes},
        {"leave_cluster", with_state(self, &ClusterControl::leave), kRealNodes},
        {"reset", with_state(self, &ClusterControl::reset<false>), kRealNodes},
        {"force_reset", with_state(self, &ClusterControl::reset<true>), kRealNodes}};
}

}  // namespace lvt::broker
