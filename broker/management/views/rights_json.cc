#include "broker/management/views/rights_json.h"

#include <boost/json/value_from.hpp>
#include <boost/json/value_to.hpp>

#include <array>

namespace lvt::broker {

namespace json = boost::json;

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
    return json::object{
        {"tags", json::value_from(rights.tags)}, {"permissions", permissions}, {"topics", topics}};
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
    } catch (const std::exception&) {
        return nullptr;
    }
    return is_valid ? rights : nullptr;
}

}  // namespace lvt::broker
