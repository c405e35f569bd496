#include "broker/app/control/cluster_control.h"

#include "broker/app/node/unreplicated_messages.h"

#include <boost/json/array.hpp>

namespace lvt::broker {
namespace {

namespace json = boost::json;
using Kind = ClusterOutcome::Kind;

// Exit codes of rabbitmqctl.
constexpr int kClusterUsage = 64;
constexpr int kClusterData = 65;
constexpr int kUnavailable = 69;
constexpr int kSoftware = 70;

std::string cluster_text(const json::object& args, std::string_view key) {
    const json::value* const value = args.if_contains(key);
    return value && value->is_string() ? std::string(value->get_string()) : std::string();
}

ControlAnswer yes() { return {true, {}, 0}; }

/// As rabbitmqctl shows RabbitMQ's errors: Erlang terms in Elixir's spelling.
ControlAnswer term(std::string_view tag, std::string_view words) {
    return ControlAnswer::refusal(fmt::format("{{:{}, '{}'}}", tag, words), kUnavailable);
}

ControlAnswer no_cluster() {
    return ControlAnswer::refusal(
        "this node has no cluster.listener and no mechanism of peer discovery, so it cannot be in "
        "a cluster. A node with a cookie gets a listener when it starts blank or is reset",
        kUnavailable);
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
                kUnavailable);
        case Kind::minority:
            return ControlAnswer::refusal(
                "without it no majority of the remaining members would be running: bring one back "
                "first, or remove one that is lost",
                kUnavailable);
        case Kind::keeps_queues:
            return ControlAnswer::refusal(
                "other nodes are still copying the replicated queues that have a replica on this "
                "node. The copy continues: try again later",
                kUnavailable);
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
                fmt::format("Error: cannot cluster node with itself: {}", self), kSoftware);
        case Kind::bad_name:
            return ControlAnswer::refusal(
                fmt::format("'{}' is neither NODE@HOST nor HOST:PORT", target), kClusterData);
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
                kUnavailable);
    }
}

ControlAnswer answer_of_forgetting(const ClusterOutcome& outcome, const std::string& id) {
    const auto refused = [](std::string text) {
        return ControlAnswer::refusal(std::move(text), kUnavailable);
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

}  // namespace

bool ClusterControl::operate(
    const std::string& verb, const json::object& args, ControlHandler::Done& done) {
    if (verb == "discover_peers")
        discover(std::move(done));
    else if (verb == "forget_cluster_node")
        forget(cluster_text(args, "node"), std::move(done));
    else if (verb == "forget_cluster")
        forget_cluster(cluster_text(args, "node"), std::move(done));
    else if (verb == "join_cluster")
        join(cluster_text(args, "node"), std::move(done));
    else if (verb == "leave_cluster")
        leave(args.contains("give_up_messages"), std::move(done));
    else if (verb == "reset" || verb == "force_reset")
        reset(verb == "force_reset", std::move(done));
    else
        return false;
    return true;
}

ClusterServer::Done ClusterControl::then(std::function<void(Kind)> run) {
    return [this, run = std::move(run)](ClusterOutcome outcome) {
        thread_.loop().post([run, kind = outcome.kind] { run(kind); });
    };
}

void ClusterControl::discover(ControlHandler::Done done) {
    ClusterServer* const cluster = hooks_.cluster();
    if (!cluster) return done({json::array{}, {}, 0});
    cluster->discover([done = std::move(done)](auto names) {
        if (names.has_error())
            return done(ControlAnswer::refusal(names.error().message, kUnavailable));
        json::array out;
        for (const std::string& name : *names) out.emplace_back(name);
        done({std::move(out), {}, 0});
    });
}

void ClusterControl::forget(const std::string& node, ControlHandler::Done done) {
    ClusterServer* const cluster = hooks_.cluster();
    if (!cluster) return done(answer_of_departure(Kind::unknown_node, node));
    cluster->forget(node, then([node, done = std::move(done)](Kind kind) {
                        done(answer_of_departure(kind, node));
                    }));
}

void ClusterControl::join(const std::string& target, ControlHandler::Done done) {
    ClusterServer* const cluster = hooks_.cluster();
    if (!cluster) return done(no_cluster());
    if (hooks_.app_running())
        return done(ControlAnswer::refusal("the app must be stopped first", kClusterUsage));
    cluster->join(target, then([this, target, done = std::move(done)](Kind kind) {
                      // RabbitMQ resets a joining node. Here that happens only if no queue is lost.
                      if (kind == Kind::alone && core_.status().queues == 0)
                          return done({json::object{{"reset_first", true}}, {}, 0});
                      done(answer_of_join(kind, node_, target));
                  }));
}

void ClusterControl::leave(bool give_up_messages, ControlHandler::Done done) {
    ClusterServer* const cluster = hooks_.cluster();
    if (!cluster) return done(no_cluster());
    const bool is_member = cluster->status().nodes.size() > 1;
    const std::string held = is_member ? describe_held_messages(core_) : "";
    if (!held.empty() && !give_up_messages)
        return done(ControlAnswer::refusal(
            fmt::format(
                "this node holds messages that would be lost: {}. Let them be consumed first, or "
                "give them up with --give-up-messages",
                held),
            kUnavailable));
    depart(*cluster, then([this, done = std::move(done)](Kind kind) {
        done(answer_of_departure(kind, node_));
    }));
}

void ClusterControl::depart(ClusterServer& cluster, ClusterServer::Done done) {
    const std::vector<cluster::NodeId> others = cluster.status().others;
    if (others.empty()) return cluster.leave(std::move(done));
    handover_.begin(others, [&cluster, done = std::move(done)](bool handed_over) {
        if (!handed_over) return done({Kind::keeps_queues});
        cluster.leave(done);
    });
}

void ClusterControl::reset(bool force, ControlHandler::Done done) {
    if (hooks_.app_running())
        return done(ControlAnswer::refusal("the app must be stopped first", kClusterUsage));
    ClusterServer* const cluster = hooks_.cluster();
    if (!cluster) return wipe(std::move(done));
    const auto wiped = then([this, done](Kind) { wipe(done); });
    if (force) return cluster->dissolve(wiped);
    depart(*cluster, then([this, cluster, wiped, done](Kind kind) {
        if (kind != Kind::done) return done(answer_of_departure(kind, node_));
        cluster->dissolve(wiped);
    }));
}

void ClusterControl::wipe(ControlHandler::Done done) {
    const Result<void> marked = hooks_.mark_reset();
    if (marked.has_error()) return done(ControlAnswer::refusal(marked.error().message, kSoftware));
    done(yes());
    hooks_.restart();
}

void ClusterControl::forget_cluster(const std::string& id, ControlHandler::Done done) {
    ClusterServer* const cluster = hooks_.cluster();
    if (!cluster) return done(no_cluster());
    cluster->forget_cluster(id, [this, id, done = std::move(done)](const ClusterOutcome& outcome) {
        thread_.loop().post([done, answer = answer_of_forgetting(outcome, id)] { done(answer); });
    });
}

}  // namespace lvt::broker
