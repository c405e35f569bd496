#include "broker/core/context/permission_check.h"

#include "broker/core/context/session_state.h"

#include <fmt/format.h>

namespace lvt::broker {

using amqp::AmqpError;
using amqp::ReplyCode;

namespace {

ByteView permission_prefix(const Topology& topology, Right right) {
    if (!topology.compatibility().refusals_name_permission) return "";
    return right == Right::configure ? "configure " : right == Right::write ? "write " : "read ";
}

}  // namespace

bool has_right(
    const Topology& topology, const Principal& principal, const VirtualHost& vhost, Right right,
    ByteView name) {
    const Rights& rights = topology.rights_of(principal);
    const auto found = rights.permissions.find(vhost.name());
    if (found == rights.permissions.end()) return false;
    const Permissions& permissions = found->second;
    const PermissionPattern& pattern = right == Right::configure ? permissions.configure
                                       : right == Right::write   ? permissions.write
                                                                 : permissions.read;
    return pattern.matches(name);
}

Done check_right(
    const Topology& topology, const SessionState& session, Right right, ByteView kind,
    ByteView name) {
    if (session.owner || has_right(topology, session, *session.vhost, right, name)) return {};
    return AmqpError{
        ReplyCode::access_refused,
        fmt::format(
            "{}access to {} '{}' in vhost '{}' refused for user '{}'",
            permission_prefix(topology, right),
            kind,
            name,
            session.vhost->name(),
            session.user)};
}

Done check_topic_right(
    const Topology& topology, const SessionState& session, Right right, const Exchange& exchange,
    ByteView key) {
    if (exchange.type() != ExchangeType::topic || session.owner) return {};
    const Rights& rights = topology.rights_of(session);
    const auto by_vhost = rights.topic_permissions.find(session.vhost->name());
    if (by_vhost == rights.topic_permissions.end()) return {};
    const auto found = by_vhost->second.find(exchange.name());
    if (found == by_vhost->second.end()) return {};
    const TopicPermissions& permissions = found->second;
    if ((right == Right::write ? permissions.write : permissions.read).matches(key)) return {};
    return AmqpError{
        ReplyCode::access_refused,
        fmt::format(
            "{}access to topic '{}' in exchange '{}' in vhost '{}' refused for user '{}'",
            permission_prefix(topology, right),
            key,
            exchange.name(),
            session.vhost->name(),
            session.user)};
}

}  // namespace lvt::broker
