#include "broker/app/process/tables.h"

#include "broker/config/keys/accepted_keys.h"
#include "broker/config/keys/key_rules.h"
#include "broker/core/topology/queue_arguments.h"
#include "broker/ctl/verb.h"
#include "broker/management/api/management_api.h"
#include "broker/management/views/members.h"
#include "cluster/discovery/registry.h"

#include <boost/json/serialize.hpp>
#include <boost/json/value_from.hpp>

#include <algorithm>

namespace lvt::broker {
namespace {

namespace json = boost::json;

json::array key_table() {
    json::array rows;
    for (const KeyRule& rule : key_rules())
        rows.push_back(json::object{{"key", rule.pattern}, {"section", rule.section}});
    return rows;
}

json::array own_key_table() {
    json::array rows;
    for (const Feature* const feature : features())
        for (const std::string_view key : feature->own_keys)
            rows.push_back(json::object{{"key", key}, {"feature", feature->name}});
    return rows;
}

json::array unsupported_key_table(std::span<const UnsupportedKey> keys) {
    json::array rows;
    for (const UnsupportedKey& key : keys)
        rows.push_back(
            json::object{
                {"key", key.pattern},
                {"because", key.because},
                {"actual_value", key.actual_value},
                {"form", key.form}});
    return rows;
}

json::array discovery_key_table() {
    json::array rows;
    const auto add = [&rows](std::string_view mechanism, const discovery::SettingSpec& key) {
        rows.push_back(
            json::object{
                {"mechanism", mechanism},
                {"key", key.name},
                {"variable", key.environment ? key.environment : ""},
                {"alias_of", key.meant},
                {"is_ignored", !key.idle.empty()}});
    };
    for (const discovery::SettingSpec& key : discovery::formation_settings()) add("", key);
    for (const discovery::Mechanism& mechanism : discovery::mechanisms())
        for (const discovery::SettingSpec& key : mechanism.settings) add(mechanism.name, key);
    return rows;
}

std::string_view access_name(Access access) {
    switch (access) {
        case Access::open:
            return "open";
        case Access::manager:
            return "manager";
        case Access::monitor:
            return "monitor";
        case Access::administrator:
            return "administrator";
        case Access::vhost:
            return "vhost";
        case Access::visible_vhost:
            return "visible_vhost";
        case Access::policymaker:
            return "policymaker";
        case Access::socket:
        case Access::members:
            break;
    }
    return {};
}

json::array route_table() {
    json::array rows;
    for (const Feature* const feature : features()) {
        if (!feature->routes) continue;
        for (const std::span<const Endpoint> controller : feature->routes())
            for (const Endpoint& route : controller)
                rows.push_back(
                    json::object{
                        {"method", name_of(route.verb)},
                        {"path", route.path},
                        {"access", access_name(route.access)}});
    }
    return rows;
}

json::array verb_table() {
    json::array rows;
    std::vector<CtlVerb> all(verbs().begin(), verbs().end());
    std::ranges::stable_sort(all, {}, [](const CtlVerb& verb) { return verb.help.group; });
    for (const CtlVerb& verb : all) {
        json::object options;
        for (const VerbOption& option : options_of(verb)) options[option.name] = option.help;
        rows.push_back(
            json::object{
                {"name", verb.name},
                {"usage", verb.usage},
                {"columns", json::value_from(names_in(verb.action.columns))},
                {"group", group_title(verb.help.group)},
                {"summary", verb.help.summary},
                {"options", std::move(options)},
                {"example", verb.help.example}});
    }
    return rows;
}

json::object option_row(ByteView name, const ValueRule& rule, QueueTypes types) {
    constexpr std::array kValueTypes{"none", "anything", "integer", "text", "boolean", "age"};
    json::object row{
        {"name", name}, {"value", kValueTypes.at(static_cast<std::size_t>(rule.type))}};
    if (rule.type == ValueType::integer) row["range"] = json::array{rule.min, rule.max};
    json::array words;
    for (const ByteView word : rule.words)
        if (!word.empty()) words.emplace_back(word);
    row["words"] = std::move(words);
    json::array queue_types;
    if (contains(types, QueueType::classic)) queue_types.emplace_back("classic");
    if (contains(types, QueueType::quorum)) queue_types.emplace_back("quorum");
    if (contains(types, QueueType::stream)) queue_types.emplace_back("stream");
    row["queue_types"] = std::move(queue_types);
    return row;
}

json::array queue_argument_table() {
    json::array rows;
    for (const QueueArgument& one : queue_arguments()) {
        if (!one.name.starts_with("x-")) continue;
        json::object row = option_row(one.name, one.argument.value, one.argument.types);
        if (!one.argument.needs.empty()) row["needs"] = one.argument.needs;
        rows.push_back(std::move(row));
    }
    return rows;
}

json::array policy_key_table() {
    json::array rows;
    for (const QueueArgument& one : queue_arguments())
        if (one.policy.value.exists())
            rows.push_back(option_row(one.policy_key(), one.policy.value, one.policy.types));
    return rows;
}

}  // namespace

std::string tables_as_json() {
    return json::serialize(
        json::object{
            {"keys", key_table()},
            {"feature_keys", own_key_table()},
            {"ignored_keys", unsupported_key_table(idle_keys())},
            {"refused_keys", unsupported_key_table(refused_keys())},
            {"discovery_keys", discovery_key_table()},
            {"routes", route_table()},
            {"verbs", verb_table()},
            {"queue_arguments", queue_argument_table()},
            {"policy_keys", policy_key_table()}});
}

}  // namespace lvt::broker
