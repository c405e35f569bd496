// The endpoint /nodes/{node}/log returns the last lines of a node's log to administrators.
#include "broker/management/api/node_facts.h"
#include "broker/management/controllers/endpoints.h"
#include "protocol/base/parse_number.h"

#include <algorithm>

namespace lvt::broker {

namespace json = boost::json;
using http::Verb;

namespace {

http::Response log_response(const RecentLog::Excerpt& excerpt) {
    json::array lines;
    lines.reserve(excerpt.lines.size());
    for (const RecentLog::Line& one : excerpt.lines)
        lines.push_back(
            json::object{
                {"time", one.position / 1000}, {"level", name_of(one.level)}, {"text", one.text}});
    json::object out{
        {"lines", std::move(lines)}, {"position", excerpt.end}, {"gap", excerpt.has_gap}};
    return json_response(200, std::move(out));
}

void get_log_of_member(const CallPtr& call) {
    const auto members = call->api.member_facts();
    const auto is_named = [&](const MemberFacts& one) { return one.name == call->names[0]; };
    if (!call->is_of_all() || std::ranges::none_of(members, is_named)) return call->not_found();
    call->ask_members(std::nullopt, [call](std::vector<MemberSaid> replies) {
        for (MemberSaid& one : replies)
            if (one.told && one.told->code != 404) return call->pass_on(std::move(*one.told));
        call->fail(503, "service_unavailable", "the node does not answer");
    });
}

/// The request never waits for new lines. A client follows the log by polling with the position
/// from the last response.
void get_log(const CallPtr& call) {
    if (call->names[0] != call->api.options.node_name) return get_log_of_member(call);
    const std::optional<std::uint64_t> after =
        parse_number<std::uint64_t>(call->query.text("after", "0"));
    if (!after) return call->bad_request("after must be a position of the log");
    const auto excerpt = std::make_shared<RecentLog::Excerpt>(call->api.log.lines_after(*after));
    std::uint64_t bytes = 0;
    for (const RecentLog::Line& one : excerpt->lines) bytes += sizeof one + one.text.size();
    // The lines are copied into JSON values, and these into the response.
    if (!call->make_room(4 * bytes)) return;
    call->respond([excerpt] { return log_response(*excerpt); });
}

constexpr Endpoint kLogEndpoints[] = {
    {Verb::get, "/nodes/{node}/log", Access::administrator, get_log},
};

}  // namespace

std::span<const Endpoint> log_endpoints() { return kLogEndpoints; }

}  // namespace lvt::broker
