#include "broker/management/views/members.h"

#include "broker/core/api/nested_json.h"
#include "broker/management/views/rights_json.h"
#include "protocol/amqp/table.h"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

namespace lvt::broker {

namespace json = boost::json;

namespace {

constexpr std::pair<http::Verb, std::string_view> kVerbs[] = {
    {http::Verb::get, "GET"},
    {http::Verb::put, "PUT"},
    {http::Verb::post, "POST"},
    {http::Verb::del, "DELETE"},
};

}  // namespace

http::Verb verb_of(std::string_view name) {
    for (const auto& [verb, known] : kVerbs)
        if (known == name) return verb;
    return http::Verb::get;
}

std::string_view name_of(http::Verb verb) {
    for (const auto& [known, name] : kVerbs)
        if (known == verb) return name;
    return "GET";
}

std::string encode(const MemberRequest& request) {
    json::object out{{"verb", request.verb}, {"target", request.target}};
    // With its own key, a member of 0.3.0 cannot mistake the principal for a user of the same name.
    out[request.rights ? "principal" : "user"] = request.user;
    if (request.rights) out["rights"] = rights_json(*request.rights);
    if (request.owner) out["owner"] = true;
    if (!request.reason.empty()) out["reason"] = request.reason;
    if (!request.body.empty()) out["body"] = request.body;
    return json::serialize(out);
}

std::string owner_question(http::Verb verb, std::string target, json::object body) {
    return encode(
        {.verb = std::string(name_of(verb)),
         .target = std::move(target),
         .user = "node",
         .owner = true,
         .reason = {},
         .body = std::move(body)});
}

std::optional<MemberRequest> decode_member_request(std::string_view text) {
    const json::value value = parse_nested_json(text);
    const json::object* const from = value.if_object();
    if (!from) return std::nullopt;
    const auto take = [&](std::string_view key, std::string& out) {
        const json::value* const found = from->if_contains(key);
        if (found && found->is_string()) out = std::string(found->get_string());
        return !out.empty();
    };
    MemberRequest out;
    const json::value* const owner = from->if_contains("owner");
    out.owner = owner && owner->is_bool() && owner->get_bool();
    if (const json::value* const rights = from->if_contains("rights")) {
        out.rights = rights_from_json(*rights);
        if (!out.rights) return std::nullopt;
    }
    const bool named = take(out.rights ? "principal" : "user", out.user) || out.owner;
    (void)take("reason", out.reason);
    if (const json::value* const body = from->if_contains("body"); body && body->is_object())
        out.body = body->get_object();
    if (!take("verb", out.verb) || !take("target", out.target) || !named) return std::nullopt;
    return out;
}

QueuePlaces::QueuePlaces(cluster::NodeId self, const std::vector<MemberSaid>& others)
    : self_(self), asked_(true) {
    for (const MemberSaid& one : others) others_[one.id] = {one.node, one.told.has_value()};
}

QueuePlaces::Place QueuePlaces::of(const QueueEntry& queue) const {
    if (queue.home.value() == 0 || queue.server == self_) return Place::here;
    if (!asked_) return Place::elsewhere;
    const auto home = others_.find(queue.server);
    return home != others_.end() && home->second.told ? Place::elsewhere : Place::down;
}

std::string QueuePlaces::node_of(const QueueEntry& queue) const {
    const auto home = others_.find(queue.server);
    return home != others_.end() ? home->second.node : fmt::format("{:016x}", queue.home.value());
}

MemberArrays arrays_of(std::vector<MemberSaid>& others) {
    MemberArrays out;
    for (MemberSaid& one : others)
        if (one.told && one.told->text.starts_with('[')) out.push_back(std::move(one.told->text));
    return out;
}

std::shared_ptr<const ExchangeParts> exchange_parts_of(
    std::vector<MemberSaid> others, ByteView vhost) {
    auto parts = std::make_shared<ExchangeParts>();
    for (const std::string& array : arrays_of(others)) {
        std::vector<json::object> rows;
        append_objects(rows, array);
        parts->add(std::move(rows), vhost);
    }
    return parts;
}

void append_objects(std::vector<json::object>& rows, std::string_view array) {
    json::value all = parse_nested_json(array);
    if (!all.is_array()) return;
    for (json::value& row : all.get_array())
        if (row.is_object()) rows.push_back(std::move(row.get_object()));
}

void append_rows(std::string& array, std::string_view more) {
    if (more.size() <= 2 || !more.starts_with('[') || !more.ends_with(']')) return;
    array.pop_back();
    if (array.size() > 1) array += ',';
    array += more.substr(1);
}

}  // namespace lvt::broker
