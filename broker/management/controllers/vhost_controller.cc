// /vhosts, /vhost-limits, /aliveness-test.
#include "broker/core/definitions/vhost_protection.h"
#include "broker/core/topology/topology.h"
#include "broker/management/api/decided_rights.h"
#include "broker/management/api/fields.h"
#include "broker/management/api/node_facts.h"
#include "broker/management/controllers/endpoints.h"
#include "broker/management/json/admin_operations.h"
#include "broker/management/json/json_values.h"
#include "broker/management/views/api_stats.h"
#include "broker/management/views/definition_rows.h"
#include "broker/management/views/totals.h"
#include "broker/management/views/unavailable_queues.h"

#include <algorithm>
#include <map>

namespace lvt::broker {

namespace json = boost::json;
using http::Verb;

namespace {

constexpr char kAlivenessQueue[] = "aliveness-test";

json::object vhost_json(const Call& call, const VirtualHost& host) {
    json::object out = vhost_row(call.api.core, host);
    json::object metadata;
    for (const char* const key : {"description", "tags", "default_queue_type"})
        metadata[key] = out.at(key);
    out["metadata"] = std::move(metadata);
    out["cluster_state"] = json::object{{call.api.options.node_name, "running"}};
    put_vhost_stats(out, host, StatsView::of(call.query, call.api.clock.now()));
    return out;
}

/// Each member counts only the queues that it serves, and its own clients.
bool needs_counts_of_members(const Call& call) {
    return call.is_of_all() &&
           needs_any(
               Shape(call.query),
               "messages messages_details messages_ready messages_ready_details "
               "messages_unacknowledged messages_unacknowledged_details message_stats recv_oct "
               "recv_oct_details send_oct send_oct_details cluster_state unavailable_queues");
}

/// Returns a row for each virtual host that the call refers to, with the members' counts added.
std::vector<json::object> summed_vhost_rows(const Call& call, std::vector<MemberSaid> replies) {
    const Topology& topology = call.api.core.topology();
    const UnavailableQueues unavailable(topology, call.api.members.self, replies);
    std::vector<json::object> rows;
    std::map<std::string, std::size_t, std::less<>> row_of_name;
    for (const auto& [name, host] : topology.vhosts()) {
        if (!call.may_see(name) || (!call.names.empty() && name != call.vhost)) continue;
        json::object row = vhost_json(call, *host);
        row["unavailable_queues"] = unavailable.count_in(*host);
        row_of_name.emplace(std::string_view(row.at("name").as_string()), rows.size());
        rows.push_back(std::move(row));
    }
    std::vector<json::object> others;
    for (const std::string& array : arrays_of(replies)) append_objects(others, array);
    for (const json::object& other : others) {
        const json::value* const name = other.if_contains("name");
        if (!name || !name->is_string()) continue;
        const auto found = row_of_name.find(std::string_view(name->get_string()));
        if (found != row_of_name.end()) add_numbers(rows[found->second], other);
    }
    return rows;
}

void list_vhosts(const CallPtr& call) {
    if (needs_counts_of_members(*call)) {
        return call->ask_for_rows("/api/vhosts", [call](std::vector<MemberSaid> replies) {
            call->list(summed_vhost_rows(*call, std::move(replies)));
        });
    }
    std::vector<json::object> rows;
    for (const auto& [name, host] : call->api.core.topology().vhosts())
        if (call->may_see(name)) rows.push_back(vhost_json(*call, *host));
    call->list(std::move(rows));
}

void get_vhost(const CallPtr& call) {
    if (!needs_counts_of_members(*call))
        return call->object(vhost_json(*call, *call->find_vhost()));
    call->ask_for_rows("/api/vhosts", [call](std::vector<MemberSaid> replies) {
        std::vector<json::object> rows = summed_vhost_rows(*call, std::move(replies));
        // The virtual host may have been deleted while the members replied.
        if (rows.empty()) return call->not_found();
        call->object(std::move(rows.front()));
    });
}

void put_vhost(const CallPtr& call) {
    const Bytes name = call->names[0];
    const bool existed = call->api.core.topology().find_vhost(name) != nullptr;
    DescribeVhost about = current_description(call->api.core.topology(), name);
    if (const auto text = call->text_field("description")) about.description = *text;
    if (const auto text = call->text_field("default_queue_type"))
        set_default_queue_type(about, *text);
    if (const json::value* const tags = call->body.if_contains("tags"); tags && !tags->is_null())
        about.tags = parse_tags(*tags);
    const auto tracing = call->flag_field("tracing");
    std::vector<MetadataCommand> commands;
    if (!existed) commands.push_back(PutVhost{name});
    commands.push_back(std::move(about));
    // Who makes a virtual host may use it, as with RabbitMQ.
    if (!existed && call->visitor.has_record())
        commands.push_back(PutPermissions{call->visitor.name, name, ".*", ".*", ".*"});
    call->administer(
        ChangeDefinitions{std::move(commands), ChangeDefinitions::Require::nothing},
        [call, existed, tracing, name](const AdminReply&) {
            if (!tracing) return call->done(existed ? 204 : 201);
            call->administer(SetTracing{name, *tracing}, [call, existed](const AdminReply&) {
                call->done(existed ? 204 : 201);
            });
        });
}

void delete_vhost(const CallPtr& call) {
    if (!call->api.core.topology().find_vhost(call->names[0])) return call->not_found();
    if (is_protected(call->api.core.topology(), call->names[0]))
        return call->fail(412, "precondition_failed", protection_refusal(call->names[0]));
    call->remove(DeleteVhost{call->names[0]});
}

void change_protection(const CallPtr& call) {
    if (!call->api.core.topology().find_vhost(call->names[0])) return call->not_found();
    call->put({set_protection(call->names[0], call->request.verb == Verb::post)}, true);
}

/// A virtual host runs wherever its node does, so only the node is checked.
void start_vhost(const CallPtr& call) {
    const auto members = call->api.member_facts();
    const auto member = std::ranges::find(members, call->names[1], &MemberFacts::name);
    if (member == members.end()) return call->not_found();
    if (!member->running) return call->fail(503, "service_unavailable", "the node is down");
    call->done(204);
}

void list_limits(const CallPtr& call) {
    call->list(vhost_limit_rows(call->api.core.topology(), call->visible_vhosts()));
}

/// The limits without the one that the path names.
amqp::Table other_limits(const CallPtr& call) {
    const Topology& topology = call->api.core.topology();
    return limits_without(topology.definitions(call->vhost).limits, call->names[1]);
}

void put_limit(const CallPtr& call) {
    if (!call->require({"value"})) return;
    const auto value = call->number_field("value");
    if (!value) return call->bad_request("value must be an integer");
    amqp::Table limits = other_limits(call);
    // The core refuses an unknown limit, however long its name is.
    limits.add_long(ShortView::cut(call->names[1]), *value);
    call->put({PutLimits{false, call->vhost, std::move(limits)}}, true);
}

void delete_limit(const CallPtr& call) {
    call->put({PutLimits{false, call->vhost, other_limits(call)}}, true);
}

/// A message goes through a queue of its own and comes back.
void test_aliveness(const CallPtr& call) {
    amqp::QueueDeclare declare;
    declare.queue = kAlivenessQueue;
    AmqpJob job;
    job.methods.emplace_back(std::move(declare));
    const MessageParts parts{"", kAlivenessQueue, ByteView("\0\0", 2), 12};
    job.publish = MessageBuilder::build(call->api.caller.pool(), parts, "test_message");
    job.get_queue = kAlivenessQueue;
    job.gets_max = 1;
    job.acks_at_once = true;
    call->amqp(std::move(job), Call::Tone::with_code, [call](const AmqpOutcome& outcome) {
        if (outcome.got.empty()) return call->value(json::object{{"status", "failed"}});
        call->value(json::object{{"status", "ok"}});
    });
}

constexpr Endpoint kVhostEndpoints[] = {
    {Verb::get, "/vhosts", Access::manager, with_visible_vhosts<list_vhosts>},
    {Verb::get, "/vhosts/{vhost}", Access::administrator, get_vhost},
    {Verb::put, "/vhosts/{name}", Access::administrator, put_vhost},
    {Verb::del, "/vhosts/{name}", Access::administrator, delete_vhost},
    {Verb::post, "/vhosts/{vhost}/start/{node}", Access::administrator, start_vhost},
    {Verb::post, "/vhosts/{name}/deletion/protection", Access::administrator, change_protection},
    {Verb::del, "/vhosts/{name}/deletion/protection", Access::administrator, change_protection},
    {Verb::get, "/vhost-limits", Access::manager, with_visible_vhosts<list_limits>},
    {Verb::get, "/vhost-limits/{vhost}", Access::visible_vhost, list_limits},
    {Verb::put, "/vhost-limits/{vhost}/{limit}", Access::administrator, put_limit},
    {Verb::del, "/vhost-limits/{vhost}/{limit}", Access::administrator, delete_limit},
    {Verb::get, "/aliveness-test/{vhost}", Access::vhost, test_aliveness},
};

}  // namespace

std::span<const Endpoint> vhost_endpoints() { return kVhostEndpoints; }

}  // namespace lvt::broker
