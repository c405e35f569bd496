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

const std::vector<Grant>& grants_for(const Grants& grants, Right right) {
    return right == Right::configure ? grants.configure
           : right == Right::write   ? grants.write
                                     : grants.read;
}

bool has_topic_right(
    const Rights& rights, ByteView vhost, Right right, ByteView exchange, ByteView key) {
    if (rights.grants) return is_granted(grants_for(*rights.grants, right), vhost, exchange, key);
    const auto by_vhost = rights.topic_permissions.find(vhost);
    if (by_vhost == rights.topic_permissions.end()) return true;
    const auto found = by_vhost->second.find(exchange);
    if (found == by_vhost->second.end()) return true;
    const TopicPermissions& permissions = found->second;
    return (right == Right::write ? permissions.write : permissions.read).matches(key);
}

}  // namespace

bool has_right(
    const Topology& topology, const Principal& principal, const VirtualHost& vhost, Right right,
    ByteView name) {
    const Rights& rights = topology.rights_of(principal);
    if (rights.grants) return is_granted(grants_for(*rights.grants, right), vhost.name(), name);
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
    if (has_topic_right(rights, session.vhost->name(), right, exchange.name(), key)) return {};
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
