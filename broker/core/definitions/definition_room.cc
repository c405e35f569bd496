#include "broker/core/definitions/definition_room.h"

#include "broker/core/topology/definition_size.h"
#include "broker/core/topology/vhost_parameter.h"

#include <fmt/format.h>

namespace lvt::broker {

namespace {

constexpr std::size_t kParameterBytesMax = std::size_t{1} << 20;

bool is_internal_record(const MetadataCommand& command) {
    const auto* const put = std::get_if<PutGlobalParameter>(&command);
    return put != nullptr && put->name.starts_with('\0') && !vhost_parameter(put->name);
}

/// A value that an earlier version has stored may be set again, so that an export imports.
std::optional<AdminReply> check_parameter_length(
    const Topology& topology, const MetadataCommand& command) {
    const auto* const put = std::get_if<PutGlobalParameter>(&command);
    if (put == nullptr || put->value.size() <= kParameterBytesMax) return std::nullopt;
    const auto stored = topology.global_parameters().find(put->name);
    if (stored != topology.global_parameters().end() && stored->second == put->value)
        return std::nullopt;
    const std::optional<VhostParameter> parameter = vhost_parameter(put->name);
    return AdminReply{
        AdminOutcome::invalid,
        fmt::format(
            "parameter '{}': value is longer than the limit of {} bytes",
            parameter ? parameter->name : put->name,
            kParameterBytesMax)};
}

}  // namespace

std::optional<AdminReply> check_room(const CoreContext& core, const ChangeDefinitions& request) {
    AddedSize added(core.topology);
    for (const MetadataCommand& command : request.commands)
        if (!is_internal_record(command)) added.add(command);
    return check_room(core, request, added.bytes());
}

std::optional<AdminReply> check_room(
    const CoreContext& core, const ChangeDefinitions& request, std::uint64_t added_bytes) {
    if (!request.is_configured) {
        for (const MetadataCommand& command : request.commands) {
            if (auto refusal = check_parameter_length(core.topology, command)) return refusal;
        }
    }
    const amqp::AmqpResult<void> fits = core.pinned.check_definitions(added_bytes);
    if (fits.has_value()) return std::nullopt;
    if (!request.is_configured || core.pinned.check_configured_definitions(added_bytes).has_error())
        return AdminReply{AdminOutcome::invalid, fits.error().text};
    core.log.log(
        LogLevel::warning,
        "load_definitions: imported beyond the memory budget, so new definitions will be refused "
        "({})",
        fits.error().text);
    return std::nullopt;
}

}  // namespace lvt::broker
