#include "broker/app/control/link_control.h"

#include "broker/app/control/queue_operand.h"
#include "broker/core/definitions/link_records.h"
#include "broker/management/views/link_rows.h"

#include <boost/json/array.hpp>
#include <fmt/format.h>

namespace lvt::broker {
namespace {

constexpr int kLinkRefused = 69;

ControlAnswer no_such_link(bool shovel, ByteView name) {
    return ControlAnswer::refusal(
        shovel ? fmt::format("Shovel with the name '{}' was not found", name)
               : fmt::format("Link with the ID '{}' was not found", name),
        kLinkRefused);
}

void restart_for_ctl(LinkSupervisor& links, const LinkId& id, const ControlHandler::Done& done) {
    links.restart(id, [id, done](const AdminReply& reply) {
        if (reply.outcome == AdminOutcome::done) return done({true, {}, 0});
        if (reply.outcome == AdminOutcome::not_found)
            return done(no_such_link(id.kind == kShovelComponent, id.name));
        done(ControlAnswer::refusal(reply.text, kLinkRefused));
    });
}

}  // namespace

bool operate_links(
    LinkSupervisor& links, const std::string& verb, const boost::json::object& args,
    const ControlHandler::Done& done) {
    const Bytes name = text_argument(args, "name");
    if (verb == "shovel_status" || verb == "federation_status") {
        links.list([done, shovels = verb == "shovel_status"](const std::vector<LinkStatus>& all) {
            boost::json::array rows;
            for (const LinkStatus& link : all)
                if (is_shovel(link) == shovels) rows.push_back(link_row(link));
            done({std::move(rows), {}, 0});
        });
    } else if (verb == "restart_shovel") {
        restart_for_ctl(links, {Bytes(kShovelComponent), text_argument(args, "vhost"), name}, done);
    } else if (verb == "restart_federation_link") {
        links.list([&links, name, done](const std::vector<LinkStatus>& all) {
            const LinkStatus* const link = find_federation_link(all, name);
            if (!link) return done(no_such_link(false, name));
            restart_for_ctl(links, link->id, done);
        });
    } else {
        return false;
    }
    return true;
}

}  // namespace lvt::broker
