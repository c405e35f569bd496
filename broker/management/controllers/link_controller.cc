// The endpoints /shovels and /federation-links report and restart the links of the whole cluster.
#include "broker/core/definitions/link_records.h"
#include "broker/core/topology/topology.h"
#include "broker/links/runtime/link_supervisor.h"
#include "broker/management/api/decided_rights.h"
#include "broker/management/controllers/endpoints.h"
#include "broker/management/json/json_values.h"
#include "broker/management/json/link_parameters.h"
#include "broker/management/views/link_rows.h"

#include <algorithm>

namespace lvt::broker {

namespace json = boost::json;
using http::Verb;

namespace {

LinkSupervisor& supervisor_of(const CallPtr& call) {
    return *call->api.parts.find<LinkSupervisor>();
}

bool is_federation(const LinkStatus& link) { return !is_shovel(link); }

bool is_federation_down(const LinkStatus& link) {
    return !is_shovel(link) && link.state != LinkState::running;
}

template <bool (*Wanted)(const LinkStatus&)>
void list_links(const CallPtr& call) {
    supervisor_of(call).list([call](const std::vector<LinkStatus>& links) {
        const std::vector<Bytes> vhosts = call->open_vhosts();
        std::vector<json::object> rows;
        for (const LinkStatus& link : links)
            if (Wanted(link) && std::ranges::binary_search(vhosts, link.id.vhost))
                rows.push_back(link_row(link));
        call->list(std::move(rows));
    });
}

Bytes shovel_parameter_name(const Call& call) {
    return global_name({call.vhost, Bytes(kShovelComponent), call.names[1]}).value_or("");
}

void get_shovel(const CallPtr& call) {
    const auto& parameters = call->api.core.topology().global_parameters();
    const auto found = parameters.find(shovel_parameter_name(*call));
    if (found == parameters.end() || call->open_vhosts().empty()) return call->not_found();
    call->object(
        {{"value", shown_parameter(found->second, call->visitor.administrator)},
         {"vhost", json_text(call->vhost)},
         {"component", kShovelComponent},
         {"name", json_text(call->names[1])}});
}

void delete_shovel(const CallPtr& call) {
    call->remove(DeleteGlobalParameter{shovel_parameter_name(*call)});
}

/// As in RabbitMQ, monitoring users may restart a link. Starting a stopped one is like setting its
/// parameter.
void restart_link(const CallPtr& call, const LinkStatus* link) {
    if (!link || link->id.vhost != call->vhost || call->open_vhosts().empty())
        return call->not_found();
    if (link->state == LinkState::stopped && !call->visitor.policymaker)
        return call->refuse("User not authorised to access object");
    supervisor_of(call).restart(link->id, [call](const AdminReply& reply) {
        if (reply.outcome == AdminOutcome::done) return call->done(204);
        if (reply.outcome == AdminOutcome::not_found) return call->not_found();
        if (reply.outcome == AdminOutcome::invalid) return call->bad_request(reply.text);
        call->fail(503, "service_unavailable", reply.text);
    });
}

void restart_shovel(const CallPtr& call) {
    supervisor_of(call).list([call](const std::vector<LinkStatus>& links) {
        const LinkId id{Bytes(kShovelComponent), call->vhost, call->names[1]};
        const auto found = std::ranges::find(links, id, &LinkStatus::id);
        restart_link(call, found == links.end() ? nullptr : &*found);
    });
}

/// The node in the path is ignored, because the link may have moved since it was listed.
void restart_federation_link(const CallPtr& call) {
    supervisor_of(call).list([call](const std::vector<LinkStatus>& links) {
        restart_link(call, find_federation_link(links, call->names[1]));
    });
}

constexpr std::string_view kOneShovel = "/shovels/vhost/{vhost}/{shovel}";
constexpr std::string_view kLinkRestart = "/federation-links/vhost/{vhost}/{id}/{node}/restart";

constexpr Endpoint kLinkEndpoints[] = {
    {Verb::get, "/shovels", Access::monitor, with_open_vhosts<list_links<is_shovel>>},
    {Verb::get, "/shovels/{vhost}", Access::monitor, list_links<is_shovel>},
    {Verb::get, kOneShovel, Access::monitor, get_shovel},
    {Verb::del, kOneShovel, Access::policymaker, delete_shovel},
    {Verb::del, "/shovels/vhost/{vhost}/{shovel}/restart", Access::monitor, restart_shovel},
    {Verb::get, "/federation-links", Access::monitor, with_open_vhosts<list_links<is_federation>>},
    {Verb::get, "/federation-links/{vhost}", Access::monitor, list_links<is_federation>},
    {Verb::get,
     "/federation-links/state/down",
     Access::monitor,
     with_open_vhosts<list_links<is_federation_down>>},
    {Verb::get,
     "/federation-links/{vhost}/state/down",
     Access::monitor,
     list_links<is_federation_down>},
    {Verb::del, kLinkRestart, Access::monitor, restart_federation_link},
};

}  // namespace

std::span<const Endpoint> link_endpoints() { return kLinkEndpoints; }

}  // namespace lvt::broker
