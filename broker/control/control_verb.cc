#include "broker/control/control_verb.h"

#include "broker/core/topology/topology.h"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

namespace lvt::broker {

namespace json = boost::json;

std::vector<Bytes> ControlRequest::words(std::size_t from) const {
    std::vector<Bytes> out;
    const json::array& all = array_field(args, "args");
    for (std::size_t i = from; i < all.size(); ++i)
        if (all[i].is_string()) out.emplace_back(all[i].get_string());
    return out;
}

ByteView ControlRequest::word_view(std::size_t index) const {
    const json::value* const one = array_field(args, "args").if_contains(index);
    return one && one->is_string() ? ByteView(one->get_string()) : ByteView();
}

std::optional<Bytes> ControlRequest::option(std::string_view name) const {
    const json::value* const given = args.if_contains("given");
    const json::value* const value = given ? json_field(*given, name) : nullptr;
    if (!value || !value->is_string()) return std::nullopt;
    return Bytes(value->get_string());
}

const QueueEntry* ControlRequest::queue() const {
    const VirtualHost* const host = topology().find_vhost(text("vhost"));
    return host ? host->find_queue(text("queue")) : nullptr;
}

bool ControlRequest::require_vhost() const {
    if (topology().find_vhost(vhost())) return true;
    fail_for_vhost(vhost());
    return false;
}

void ControlRequest::reply_rows(std::vector<json::object> rows, std::string_view column) const {
    json::array all;
    for (json::object& row : rows) {
        if (json::value* const value = row.if_contains(column)) *value = json::serialize(*value);
        all.push_back(std::move(row));
    }
    reply(std::move(all));
}

void ControlRequest::fail_for_vhost(ByteView name, int exit_code) const {
    fail(fmt::format("Virtual host '{}' does not exist", name), exit_code);
}

void ControlRequest::ask_members(
    std::string_view asked, const json::object& arguments, Members::Done then) const {
    const std::string question =
        json::serialize(json::object{{"verb", asked}, {"args", arguments}});
    node.members.ask(InquiryKind::control, question, std::nullopt, std::move(then));
}

bool ControlRequest::forward_to_owner(std::function<void()> otherwise, bool may_take_long) const {
    const QueueEntry* const entry = queue();
    if (!node.members.ask || flag("local") || !entry || node.members.is_here(*entry)) return false;
    const auto& ask = may_take_long ? node.members.ask_and_wait : node.members.ask;
    ask(InquiryKind::control,
        json::serialize(json::object{{"verb", verb}, {"args", args}}),
        entry->server,
        [*this, otherwise = std::move(otherwise)](const std::vector<MemberSaid>& replies) {
            if (!replies.empty() && replies.front().told) {
                const auto& [code, body] = *replies.front().told;
                return code == 0 ? done({.value = {}, .error = {}, .serialized = body})
                                 : fail(body, static_cast<int>(code));
            }
            if (otherwise) return otherwise();
            const std::string owner = replies.empty() ? "a node" : replies.front().node;
            fail(fmt::format("queue '{}' is on {}, which is down", text("queue"), owner));
        });
    return true;
}

void VerbTable::add(ControlVerbs verbs) {
    for (ControlVerb& verb : verbs) {
        const std::string_view name = verb.name;
        ASSERT(!verbs_.contains(name));
        verbs_.emplace(name, std::move(verb));
    }
}

bool VerbTable::has(std::string_view verb, ControlVerb::Trait trait) const {
    const auto row = verbs_.find(verb);
    return row != verbs_.end() && (row->second.traits & trait) == trait;
}

void VerbTable::run(std::string verb, json::object args, ControlHandler::Done done) const {
    const ControlRequest request{node_, std::move(verb), std::move(args), std::move(done)};
    const auto row = verbs_.find(request.verb);
    if (row == verbs_.end())
        return request.fail(fmt::format("unknown verb '{}'", request.verb), kExitUsage);
    if (has(request.verb, ControlVerb::at_owner) &&
        request.forward_to_owner(nullptr, has(request.verb, ControlVerb::long_at_owner)))
        return;
    row->second.handler(request);
}

}  // namespace lvt::broker
