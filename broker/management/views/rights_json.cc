#include "broker/management/views/rights_json.h"

#include <boost/json/value_from.hpp>
#include <boost/json/value_to.hpp>

#include <array>

namespace lvt::broker {

namespace json = boost::json;

namespace {

constexpr std::pair<const char*, std::vector<Grant> Grants::*> kGrantLists[] = {
    {"configure", &Grants::configure}, {"write", &Grants::write}, {"read", &Grants::read}};

json::object grants_json(const Grants& grants) {
    json::object out;
    for (const auto& [key, list] : kGrantLists) {
        json::array& rows = out[key].emplace_array();
        for (const Grant& one : grants.*list) {
            json::array row{one.vhost, one.name};
            if (one.routing_key) row.emplace_back(*one.routing_key);
            rows.push_back(std::move(row));
        }
    }
    return out;
}

/// Throws if the value is malformed.
Grants grants_from_json(const json::value& value) {
    Grants grants;
    for (const auto& [key, list] : kGrantLists) {
        for (const auto& row : json::value_to<std::vector<std::vector<Bytes>>>(value.at(key))) {
            (grants.*list).push_back({row.at(0), row.at(1), std::nullopt});
            if (row.size() > 2) (grants.*list).back().routing_key = row[2];
        }
    }
    return grants;
}

}  // namespace

json::value rights_json(const Rights& rights) {
    json::array permissions;
    for (const auto& [vhost, one] : rights.permissions)
        permissions.push_back(
            json::array{vhost, one.configure.source(), one.write.source(), one.read.source()});
    json::array topics;
    for (const auto& [vhost, exchanges] : rights.topic_permissions) {
        for (const auto& [exchange, one] : exchanges)
            topics.push_back(json::array{vhost, exchange, one.write.source(), one.read.source()});
    }
    json::object out{
        {"tags", json::value_from(rights.tags)}, {"permissions", permissions}, {"topics", topics}};
    if (rights.grants) out["grants"] = grants_json(*rights.grants);
    if (rights.is_partial) out["partial"] = true;
    return out;
}

std::shared_ptr<const Rights> rights_from_json(const json::value& value) {
    using Rows = std::vector<std::array<Bytes, 4>>;
    bool is_valid = true;
    const auto pattern = [&](const Bytes& source) {
        const Result<PermissionPattern> parsed = PermissionPattern::parse(source);
        is_valid = is_valid && parsed.has_value();
        return parsed.has_value() ? *parsed : PermissionPattern();
    };
    auto rights = std::make_shared<Rights>();
    try {
        rights->tags = json::value_to<std::vector<Bytes>>(value.at("tags"));
        for (const auto& [vhost, configure, write, read] :
             json::value_to<Rows>(value.at("permissions")))
            rights->permissions[vhost] = {pattern(configure), pattern(write), pattern(read)};
        for (const auto& [vhost, exchange, write, read] : json::value_to<Rows>(value.at("topics")))
            rights->topic_permissions[vhost][exchange] = {
                write, read, pattern(write), pattern(read)};
        if (const json::value* const grants = value.as_object().if_contains("grants"))
            rights->grants = grants_from_json(*grants);
        rights->is_partial = value.as_object().contains("partial");
    } catch (const std::exception&) {
        return nullptr;
    }
    return is_valid ? rights : nullptr;
}

}  // namespace lvt::broker
