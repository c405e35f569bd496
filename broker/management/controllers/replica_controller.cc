// These endpoints show the state of a queue's replicas, add or remove one, and move the leaders.
#include "broker/core/topology/topology.h"
#include "broker/management/api/node_facts.h"
#include "broker/management/controllers/endpoints.h"
#include "broker/management/json/json_values.h"
#include "broker/management/views/leader_balance.h"

#include <algorithm>

namespace lvt::broker {

namespace json = boost::json;
using http::Verb;

namespace {

/// Returns false, and answers the client, if the path names no queue.
bool names_a_queue(const CallPtr& call) {
    if (call->find_vhost()->find_queue(call->names[1])) return true;
    call->not_found();
    return false;
}

json::object queue_operand(const Call& call) {
    return {{"vhost", json_text(call.vhost)}, {"queue", json_text(call.names[1])}};
}

void get_quorum_status(const CallPtr& call) {
    if (!names_a_queue(call)) return;
    call->api.operate_replicas(
        "quorum_status", queue_operand(*call), [call](json::value rows, const std::string& error) {
            if (!error.empty()) return call->bad_request(error);
            call->value(std::move(rows));
        });
}

/// Returns false, and answers the client, if the configuration forbids changes of replicas.
bool may_change_replicas(const CallPtr& call) {
    if (!call->api.options.replicas_fixed) return true;
    call->fail(
        405, "method_not_allowed", "Broker settings disallow quorum queue replica operations.");
    return false;
}

void change_member(const CallPtr& call) {
    if (!may_change_replicas(call) || !names_a_queue(call) || !call->require({"node"})) return;
    json::object args = queue_operand(*call);
    args["node"] = json_text(call->text_field("node").value_or(Bytes()));
    call->api.operate_replicas(
        call->request.verb == Verb::post ? "add_member" : "delete_member",
        args,
        [call](const json::value&, const std::string& error) {
            if (!error.empty()) return call->fail(503, "service_unavailable", error);
            call->done(204);
        });
}

/// Answers 204 if all queues have changed, and otherwise 503 with the first failure.
void resize(const CallPtr& call, const char* verb, json::object args) {
    const auto members = call->api.member_facts();
    const auto member = std::ranges::find(members, call->names[0], &MemberFacts::name);
    const bool grows = call->request.verb == Verb::post;
    if (member == members.end() || (grows && !member->running)) return call->not_found();
    args["node"] = member->name;
    call->api.operate_replicas(
        verb, args, [call](const json::value& rows, const std::string& error) {
            if (!error.empty()) return call->bad_request(error);
            for (const json::value& row : rows.as_array())
                if (row.at("result") != "ok")
                    return call->fail(503, "service_unavailable", row.at("result").as_string());
            call->done(204);
        });
}

void grow_replicas(const CallPtr& call) {
    if (!may_change_replicas(call)) return;
    if (!call->require({"vhost_pattern", "queue_pattern", "strategy"})) return;
    const auto strategy = call->text_field("strategy");
    if (strategy != "all" && strategy != "even")
        return call->bad_request("strategy must be all or even");
    if (!call->body.at("vhost_pattern").is_string() || !call->body.at("queue_pattern").is_string())
        return call->bad_request("vhost_pattern and queue_pattern must be strings");
    resize(call, "grow", call->body);
}

void shrink_replicas(const CallPtr& call) {
    if (may_change_replicas(call)) resize(call, "shrink", {});
}

/// The reply is sent at once, and the leaders change within a second or two.
void rebalance_queues(const CallPtr& call) {
    const Api& api = call->api;
    hand_over(
        balance_leaders(api.core.topology(), {}), api.core.topology(), api.members, api.administer);
    call->done(204);
}

constexpr Endpoint kReplicaEndpoints[] = {
    {Verb::post, "/rebalance/queues", Access::administrator, rebalance_queues},
    {Verb::post, "/queues/quorum/replicas/on/{node}/grow", Access::administrator, grow_replicas},
    {Verb::del, "/queues/quorum/replicas/on/{node}/shrink", Access::administrator, shrink_replicas},
    {Verb::get, "/queues/quorum/{vhost}/{queue}/status", Access::vhost, get_quorum_status},
    {Verb::post,
     "/queues/quorum/{vhost}/{queue}/replicas/add",
     Access::administrator,
     change_member},
    {Verb::del,
     "/queues/quorum/{vhost}/{queue}/replicas/delete",
     Access::administrator,
     change_member},
};

}  // namespace

std::span<const Endpoint> replica_endpoints() { return kReplicaEndpoints; }

}  // namespace lvt::broker
