// These routes act on queues and connections with an operator's authority: they also reach a queue
// that is exclusive or whose node is down, and they report counts.
#include "broker/app/routes/node_operations.h"
#include "broker/core/topology/topology.h"

namespace lvt::broker {

using http::Verb;

namespace json = boost::json;

namespace {

void purge_any_queue(const CallPtr& call) {
    if (forward_to_owner(call)) return;
    const PurgeQueue purge{call->names[0], call->names[1]};
    call->api.administer(purge, [call](const AdminReply& reply) {
        if (reply.outcome == AdminOutcome::done) return call->value(reply.count);
        if (reply.outcome == AdminOutcome::not_found) return call->not_found();
        call->unavailable(reply.outcome == AdminOutcome::invalid ? reply.text : "not_found");
    });
}

void delete_any_queue(const CallPtr& call) {
    const RemoveQueue removal{
        call->names[0],
        call->names[1],
        is_true_field(call->body, "if_empty"),
        is_true_field(call->body, "if_unused")};
    const auto respond = [call](const AdminReply& reply) {
        if (reply.outcome == AdminOutcome::done) return call->value(reply.count);
        if (reply.outcome == AdminOutcome::unavailable) return call->unavailable(reply.text);
        if (reply.outcome == AdminOutcome::in_use) return call->conflict("Queue is in use");
        if (reply.outcome == AdminOutcome::not_empty) return call->conflict("Queue is not empty");
        call->not_found();
    };
    const auto remove = [call, removal, respond] { call->api.administer(removal, respond); };
    // A queue can be deleted while its owner is down, but its conditions cannot be checked.
    const bool has_conditions = removal.if_empty || removal.if_unused;
    if (!forward_to_owner(call, has_conditions ? std::function<void()>() : remove)) remove();
}

/// Each member closes those of the connections that it has.
void close_by_pids(const CallPtr& call) {
    CloseConnections close{{}, false, string_field(call->body, "reason")};
    const json::array& pids = array_field(call->body, "pids");
    for (const json::value& pid : pids) {
        const ByteView name = pid.is_string() ? ByteView(pid.get_string()) : ByteView();
        const auto parsed = call->api.pids.parse(name);
        if (!parsed)
            return call->unavailable(fmt::format("Error:\n{{:invalid_pid_syntax, \"{}\"}}", name));
        if (parsed->ours) close.numbers.push_back(parsed->number);
    }
    const bool are_all_here = close.numbers.size() == pids.size();
    call->administer(std::move(close), [call, are_all_here](const AdminReply&) {
        if (are_all_here || !call->is_of_all()) return call->done(204);
        call->ask_members(std::nullopt, [call](const auto&) { call->done(204); });
    });
}

void set_tracing(const CallPtr& call) {
    call->administer(
        SetTracing{call->vhost, call->request.verb == Verb::put},
        [call](const AdminReply&) { call->done(204); });
}

constexpr Endpoint kQueueRoutes[] = {
    {Verb::del, "/ctl/queues/{host}/{queue}", Access::members, delete_any_queue},
    {Verb::del, "/ctl/queues/{host}/{queue}/contents", Access::members, purge_any_queue},
    {Verb::del, "/ctl/connections", Access::members, close_by_pids},
    {Verb::put, "/ctl/tracing/{vhost}", Access::socket, set_tracing},
    {Verb::del, "/ctl/tracing/{vhost}", Access::socket, set_tracing},
};

}  // namespace

std::span<const Endpoint> queue_routes() { return kQueueRoutes; }

}  // namespace lvt::broker
