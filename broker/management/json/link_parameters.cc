#include "broker/management/json/link_parameters.h"

#include "broker/core/api/direct_login.h"
#include "broker/core/api/nested_json.h"
#include "broker/core/core.h"
#include "broker/core/definitions/link_records.h"
#include "broker/core/topology/topology.h"
#include "broker/links/link_kinds.h"
#include "broker/links/runtime/link_access.h"
#include "cluster/outbound/uri_secrets.h"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {

namespace json = boost::json;

namespace {

/// Returns `given` with the passwords of `stored`, which is the old value of the same key.
json::value restored_field(ByteView key, const json::value& given, const json::value& stored) {
    const Bytes text = json::serialize(given);
    const Bytes old = json::serialize(stored);
    if (hide_passwords(old) == text) return stored;
    if (key != "uri" && key != "src-uri" && key != "dest-uri") return given;
    // A list of URIs may have gained, lost or reordered some.
    return parse_nested_json(restore_passwords(text, old).value_or(text));
}

/// A password returns only to the key that had it, because other keys are shown as they are.
json::value restored_parameter(json::value value, const Bytes& name, const Topology* topology) {
    if (!topology || !value.is_object() || !topology->global_parameters().contains(name))
        return value;
    const json::value stored = shown_parameter(topology->global_parameters().at(name), true);
    if (!stored.is_object()) return value;
    for (auto& field : value.get_object())
        if (const json::value* const old = stored.get_object().if_contains(field.key()))
            field.value() = restored_field(field.key(), field.value(), *old);
    return value;
}

/// `check` receives the result of the validation.
std::optional<LinkParameterChange> checked_change(
    const VhostParameter& parameter, const json::value& given, const Topology* topology,
    std::optional<ParameterCheck>& check) {
    const std::optional<Bytes> name = global_name(parameter);
    // Errors quote values, so the value with the placeholders is checked first.
    check = check_link_parameter(parameter, given);
    if (!name || !check) return std::nullopt;
    const json::value value = restored_parameter(given, *name, topology);
    if (check->fault.empty() && value != given) check = check_link_parameter(parameter, value);
    if (!check) return std::nullopt;
    LinkParameterChange change{{}, hide_passwords(check->fault), check->unsupported, {}, {}};
    for (const LinkUri& uri : check->uris) {
        if (uri.local) change.local_vhosts.push_back(uri.url.virtual_host);
        if (!uri.warning.empty() && std::ranges::count(change.warnings, uri.warning) == 0)
            change.warnings.push_back(uri.warning);
    }
    Bytes text = json::serialize(value);
    if (change.fault.empty() && !restore_passwords(text, {}))
        change.fault = fmt::format(
            "a URI of {} has the placeholder {} instead of its password",
            parameter.name,
            kHiddenPassword);
    change.commands.emplace_back(PutGlobalParameter{*name, std::move(text)});
    if (parameter.component == kShovelComponent || parameter.component == kUpstreamComponent)
        change.commands.emplace_back(start_command(parameter));
    return change;
}

/// The link checks the same when it runs, since tags and settings may change.
std::string refusal_of_author(
    const LinkAuthor& author, const ParameterCheck& check, const Core& core) {
    if (check.reads_events && !core.features().events_for_all_readers &&
        !author.has_tag(core.topology(), kMonitoringTag))
        return fmt::format(
            "user \"{}\" needs the tag monitoring for a link from {}", author.user, kEventExchange);
    for (const LinkUri& uri : check.uris) {
        std::string fault = exceeds_author(uri, author, core.loopback_users());
        if (!fault.empty()) return fault;
    }
    return {};
}

}  // namespace

std::optional<LinkParameterChange> change_link_parameter(
    const VhostParameter& parameter, const json::value& value, const Topology* topology) {
    std::optional<ParameterCheck> check;
    return checked_change(parameter, value, topology, check);
}

std::optional<LinkParameterChange> change_link_parameter_as(
    const LinkAuthor& author, const VhostParameter& parameter, const json::value& value,
    const Core& core) {
    const Topology& topology = core.topology();
    const std::optional<LinkAuthor> earlier = author_of(topology, parameter);
    const bool restores = earlier && earlier->is_same_user(author);
    std::optional<ParameterCheck> check;
    auto change = checked_change(parameter, value, restores ? &topology : nullptr, check);
    if (!change || !check || !change->fault.empty()) return change;
    change->fault = refusal_of_author(author, *check, core);
    change->commands.emplace_back(author_command(parameter, author));
    return change;
}

json::value shown_parameter(ByteView stored, bool to_administrator) {
    return parse_nested_json(to_administrator ? Bytes(stored) : hide_passwords(stored));
}

}  // namespace lvt::broker
