#include "broker/control/link_control.h"

#include "broker/core/definitions/link_records.h"
#include "broker/management/views/link_rows.h"

#include <fmt/format.h>

namespace lvt::broker {
namespace {

void fail_for_link(const ControlRequest& request, bool shovel, ByteView name) {
    request.fail(
        shovel ? fmt::format("Shovel with the name '{}' was not found", name)
               : fmt::format("Link with the ID '{}' was not found", name));
}

void restart_for_ctl(LinkSupervisor& links, const LinkId& id, const ControlRequest& request) {
    links.restart(id, [id, request](const AdminReply& reply) {
        if (reply.outcome == AdminOutcome::done) return request.reply();
        if (reply.outcome != AdminOutcome::not_found) return request.fail(reply.text);
        fail_for_link(request, id.kind == kShovelComponent, id.name);
    });
}

}  // namespace

ControlVerbs link_control_verbs(LinkSupervisor& links) {
    const auto list = [&links](bool shovels, const ControlRequest& request) {
        links.list([request, shovels](const std::vector<LinkStatus>& all) {
            boost::json::array rows;
            for (const LinkStatus& link : all)
                if (is_shovel(link) == shovels) rows.push_back(link_row(link));
            request.reply(std::move(rows));
        });
    };
    const auto restart_shovel = [&links](const ControlRequest& request) {
        const LinkId id{Bytes(kShovelComponent), request.text("vhost"), request.text("name")};
        restart_for_ctl(links, id, request);
    };
    const auto restart_federation = [&links](const ControlRequest& request) {
        links.list([&links, request](const std::vector<LinkStatus>& all) {
            const LinkStatus* const link = find_federation_link(all, request.text("name"));
            if (!link) return fail_for_link(request, false, request.text("name"));
            restart_for_ctl(links, link->id, request);
        });
    };
    return {
        {"shovel_status", std::bind_front(list, true)},
        {"federation_status", std::bind_front(list, false)},
        {"restart_shovel", restart_shovel},
        {"restart_federation_link", restart_federation}};
}

}  // namespace lvt::broker
