#include "broker/management/views/link_rows.h"

#include "broker/core/definitions/link_records.h"
#include "broker/management/json/json_values.h"

#include <fmt/chrono.h>

namespace lvt::broker {

namespace json = boost::json;

bool is_shovel(const LinkStatus& link) { return link.id.kind == kShovelComponent; }

std::string_view link_state_name(const LinkStatus& link) {
    switch (link.state) {
        case LinkState::starting:
            return "starting";
        case LinkState::running:
        case LinkState::blocked:
            return "running";
        case LinkState::failed:
            return is_shovel(link) ? "terminated" : "error";
        case LinkState::stopped:
            break;
    }
    return "stopped";
}

json::object link_row(const LinkStatus& link) {
    const bool shovel = is_shovel(link);
    const std::time_t changed_s = link.changed_at.count() / 1000;
    json::object row{
        {"node", json_text(link.node)},
        {"timestamp",
         changed_s == 0 ? "" : fmt::format("{:%Y-%m-%d %H:%M:%S}", fmt::gmtime(changed_s))},
        {"vhost", json_text(link.id.vhost)},
        {shovel ? "state" : "status", link_state_name(link)},
        {"blocked_status", link.state == LinkState::blocked ? "blocked" : "running"},
        {"forwarded", link.forwarded},
        {"forwarded_details", json::object{{"rate", link.rate}}},
        {"pending", link.pending}};
    if (shovel) {
        row["name"] = json_text(link.id.name);
        row["type"] = "dynamic";
        row["remaining"] = link.remaining ? json::value(*link.remaining) : json::value("unlimited");
        row["remaining_unacked"] = json::value(row.at("remaining"));
    }
    for (const auto& [key, value] : link.details)
        if (key != "warning" || !value.empty()) row[key] = json_text(value);
    if (link_state_name(link) != "running") row.erase("local_connection");
    if (!link.error.empty() && link.state != LinkState::stopped)
        row[shovel ? "reason" : "error"] = json_text(link.error);
    if (!link.last_error.empty()) row["last_error"] = json_text(link.last_error);
    if (link.last_error_at.count() != 0) row["last_error_at"] = link.last_error_at.count();
    if (link.last_message_at.count() != 0) row["last_message_at"] = link.last_message_at.count();
    return row;
}

const LinkStatus* find_federation_link(const std::vector<LinkStatus>& links, std::string_view id) {
    for (const LinkStatus& link : links) {
        const auto found = link.details.find("id");
        if (!is_shovel(link) && found != link.details.end() && found->second == id) return &link;
    }
    return nullptr;
}

}  // namespace lvt::broker
