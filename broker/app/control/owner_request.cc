#include "broker/app/control/owner_request.h"

#include "broker/app/control/queue_operand.h"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

namespace lvt::broker {

namespace json = boost::json;

namespace {

constexpr int kOwnerUnavailable = 69;

}  // namespace

ControlAnswer answer_of(const MemberSaid::Told& told) {
    if (told.code != 0) return ControlAnswer::refusal(told.text, static_cast<int>(told.code));
    ControlAnswer answer;
    answer.serialized = told.text;
    return answer;
}

bool ask_home(
    const Topology& topology, const Members& members, const OwnerRequest& question,
    const ControlHandler::Done& done, std::function<void()> otherwise) {
    const json::value* const local = question.args.if_contains("local");
    if (!members.ask || (local && local->is_bool() && local->get_bool())) return false;
    const QueueEntry* const queue = queue_argument(topology, question.args);
    if (!queue || members.is_here(*queue)) return false;
    members.ask(
        InquiryKind::control,
        json::serialize(json::object{{"verb", question.verb}, {"args", question.args}}),
        queue->server,
        [done, otherwise = std::move(otherwise), name = queue->name](
            std::vector<MemberSaid> replies) {
            if (!replies.empty() && replies.front().told)
                return done(answer_of(*replies.front().told));
            if (otherwise) return otherwise();
            done(ControlAnswer::refusal(
                fmt::format(
                    "queue '{}' is on {}, which is down",
                    name,
                    replies.empty() ? "a node" : replies.front().node),
                kOwnerUnavailable));
        });
    return true;
}

}  // namespace lvt::broker
