#include "broker/core/context/permission_check.h"

#include "broker/auth/backend_outage.h"
#include "broker/core/context/access_waits.h"
#include "broker/core/context/session_state.h"

#include <fmt/format.h>

#include <algorithm>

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

/// If no answer is known, it refuses, and leaves the question to AccessGate.
AccessAnswer decide_access(const SessionState& session, AccessQuestion question) {
    AccessAttempt* const attempt = session.access ? session.access->running : nullptr;
    if (attempt) {
        const auto found = attempt->answers.find(question);
        if (found != attempt->answers.end()) return found->second;
    }
    std::optional<AccessAnswer> known = session.decider->known(question);
    if (known) return std::move(*known);
    if (attempt) attempt->wanted = std::move(question);
    return {};
}

Bytes backend_failure(const AccessAnswer& answer) {
    return answer.error.empty() ? Bytes() : ", " + answer.error;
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

bool has_topic_right(
    const Rights& rights, ByteView vhost, Right right, ByteView exchange, ByteView key,
    ByteView client_id) {
    if (rights.grants) return is_granted(grants_for(*rights.grants, right), vhost, exchange, key);
    const auto by_vhost = rights.topic_permissions.find(vhost);
    if (by_vhost == rights.topic_permissions.end()) return true;
    const auto found = by_vhost->second.find(exchange);
    if (found == by_vhost->second.end()) return true;
    const TopicPermissions& permissions = found->second;
    const PermissionPattern& pattern = right == Right::write ? permissions.write : permissions.read;
    // Only a binding key has wildcards, so such a client may still publish to its own topics.
    if (right == Right::read && has_wildcard_word(client_id) &&
        pattern.source().find("{client_id}") != Bytes::npos)
        return false;
    return client_id.empty() ? pattern.matches(key) : matches_for_client(pattern, client_id, key);
}

Done check_right(
    const Topology& topology, const SessionState& session, Right right, ByteView kind,
    ByteView name) {
    if (session.owner) return {};
    using Kind = AccessQuestion::Kind;
    const Kind asked = kind == "queue" ? Kind::queue : Kind::exchange;
    const AccessAnswer answer =
        session.decider ? decide_access(session, {asked, session.vhost->name(), Bytes(name), right})
                        : AccessAnswer{has_right(topology, session, *session.vhost, right, name)};
    if (answer.allowed) return {};
    return AmqpError{
        ReplyCode::access_refused,
        fmt::format(
            "{}access to {} '{}' in vhost '{}' refused for user '{}'{}",
            permission_prefix(topology, right),
            kind,
            name,
            session.vhost->name(),
            session.user,
            backend_failure(answer))};
}

Done check_any_right(
    const Topology& topology, const SessionState& session, ByteView kind, ByteView name) {
    Done done;
    // As in RabbitMQ, the error is that of the last permission.
    for (const Right right : {Right::read, Right::write, Right::configure}) {
        done = check_right(topology, session, right, kind, name);
        if (done.has_value() || (session.access && session.access->lacks_answer())) break;
    }
    return done;
}

Done check_vhost_right(const Topology& topology, const SessionState& session, const Bytes& vhost) {
    if (session.owner) return {};
    AccessAnswer answer{topology.rights_of(session).opens(vhost)};
    if (session.decider) {
        Bytes ip = session.peer.substr(0, session.peer.rfind(':'));
        std::erase_if(ip, [](char one) { return one == '[' || one == ']'; });
        answer = decide_access(session, {.vhost = vhost, .ip = std::move(ip)});
    }
    if (answer.allowed) return {};
    // After the failure of a backend, the client is to connect again.
    return AmqpError{
        is_backend_outage(answer.error) ? ReplyCode::connection_forced : ReplyCode::not_allowed,
        fmt::format(
            "access to vhost '{}' refused for user '{}'{}",
            vhost,
            session.user,
            backend_failure(answer))};
}

Done check_topic_right(
    const Topology& topology, const SessionState& session, Right right, const Exchange& exchange,
    ByteView key) {
    if (exchange.type() != ExchangeType::topic || session.owner) return {};
    const Bytes& vhost = session.vhost->name();
    const ByteView client_id = session.client_id;
    Bytes routing_key;
    if (session.traits.binds_exact_keys && key.contains('/')) {
        std::ranges::replace(routing_key = key, '/', '.');
        key = routing_key;
    }
    const AccessAnswer answer =
        session.decider
            ? decide_access(
                  session,
                  {AccessQuestion::Kind::topic,
                   vhost,
                   exchange.name(),
                   right,
                   Bytes(key),
                   {},
                   Bytes(client_id)})
            : AccessAnswer{has_topic_right(
                  topology.rights_of(session), vhost, right, exchange.name(), key, client_id)};
    if (answer.allowed) return {};
    return AmqpError{
        ReplyCode::access_refused,
        fmt::format(
            "{}access to topic '{}' in exchange '{}' in vhost '{}' refused for user '{}'{}",
            permission_prefix(topology, right),
            key,
            exchange.name(),
            vhost,
            session.user,
            backend_failure(answer))};
}

Done check_source_right(
    const Topology& topology, const SessionState& session, ByteView name, ByteView key) {
    Done read = check_right(topology, session, Right::read, "exchange", name);
    const Exchange* const source = session.vhost->find_exchange(name);
    if (read.has_error() || !source) return read;
    return check_topic_right(topology, session, Right::read, *source, key);
}

}  // namespace lvt::broker
