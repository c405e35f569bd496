#include "broker/core/context/client_limits.h"

#include "broker/core/context/client_sizes.h"
#include "broker/core/context/peers.h"
#include "broker/core/context/sessions.h"

#include <algorithm>

namespace lvt::broker {

using amqp::AmqpError;
using amqp::ReplyCode;

namespace {

std::uint64_t counted_channels(const SessionState& session) {
    // A session can have thousands of ordinary channels.
    if (!session.has_exempt_channels) return session.channels.size();
    return static_cast<std::uint64_t>(std::ranges::count_if(
        session.channels, [](const auto& one) { return !one.second->is_exempt; }));
}

/// Counts the open connections and channels of this node's clients.
/// With a `family`, it counts only the clients of that protocol.
LimitCounts::OfUser count_on_node(Sessions& sessions, std::optional<ByteView> family = {}) {
    LimitCounts::OfUser count;
    for (const auto& lane : sessions.all()) {
        for (const auto& session : lane) {
            if (!session || session->internal || !session->vhost || session->closing) continue;
            if (family && session->traits.family != *family) continue;
            ++count.connections;
            count.channels += counted_channels(*session);
        }
    }
    return count;
}

}  // namespace

/// Counts this node's clients, but only for users and virtual hosts with limits.
LimitCounts ClientLimits::own_counts() {
    if (std::exchange(changed_, false)) {
        limited_ = {};
        for (const auto& [name, user] : core_.topology.users())
            if (!user.limits.empty()) limited_.users[name];
        for (const auto& [name, vhost] : core_.topology.vhosts())
            if (!core_.topology.definitions(name).limits.empty()) limited_.vhosts[name] = 0;
    }
    LimitCounts counts = limited_;
    if (counts.users.empty() && counts.vhosts.empty()) return counts;
    for (const auto& lane : sessions_.all()) {
        for (const auto& session : lane) {
            if (!session || session->internal) continue;
            const bool is_open = session->vhost && !session->closing;
            const auto user = counts.users.find(session->user);
            if (user != counts.users.end()) {
                user->second.connections += is_open;
                user->second.channels += counted_channels(*session);
            }
            if (!is_open) continue;
            const auto vhost = counts.vhosts.find(session->vhost->name());
            if (vhost != counts.vhosts.end()) ++vhost->second;
        }
    }
    return counts;
}

std::uint64_t ClientLimits::count_connections(ByteView vhost) {
    std::uint64_t count = own_counts().of_vhost(vhost);
    for (const auto& [id, peer] : peers_.all()) count += peer->limit_counts.of_vhost(vhost);
    return count;
}

LimitCounts::OfUser ClientLimits::count_of_user(ByteView user) {
    LimitCounts::OfUser count = own_counts().of_user(user);
    for (const auto& [id, peer] : peers_.all()) {
        const LimitCounts::OfUser theirs = peer->limit_counts.of_user(user);
        count.connections += theirs.connections;
        count.channels += theirs.channels;
    }
    return count;
}

void ClientLimits::send_counts_to_peers() {
    const std::uint64_t changes = core_.stats.connections.opened + core_.stats.connections.closed +
                                  core_.stats.channels.opened + core_.stats.channels.closed;
    if (!stale_ && changes == sent_changes_) return;
    stale_ = false;
    sent_changes_ = changes;
    const LimitCounts own = own_counts();
    for (const auto& [id, peer] : peers_.all()) {
        if (peer->up && std::exchange(peer->limit_counts_sent, own) != own) tell(*peer, own);
    }
}

Done ClientLimits::check_connection(const SessionState& session, const VirtualHost& vhost) {
    if (session.internal) return {};
    const auto check_node = [&](const CountLimit& limit, std::optional<ByteView> family) -> Done {
        // The statistics give an upper bound, so the exact count is rarely needed.
        if (!limit || session.owner || core_.stats.connections.open() < *limit ||
            count_on_node(sessions_, family).connections < *limit)
            return {};
        return AmqpError{
            ReplyCode::not_allowed,
            fmt::format("connection refused: node connection limit ({}) is reached", *limit)};
    };
    const ResourceLimits& limits = core_.options.rules.limits;
    LVT_TRY(check_node(limits.connections, std::nullopt));
    if (const auto own = limits.connections_of_protocol.find(session.traits.family);
        own != limits.connections_of_protocol.end()) {
        LVT_TRY(check_node(own->second, session.traits.family));
    }
    const auto of_vhost =
        find_limit(core_.topology.definitions(vhost.name()).limits, "max-connections");
    if (of_vhost && count_connections(vhost.name()) >= *of_vhost) {
        return AmqpError{
            ReplyCode::not_allowed,
            fmt::format(
                "access to vhost '{}' refused for user '{}': connection limit ({}) is reached",
                vhost.name(),
                session.user,
                *of_vhost)};
    }
    const User* const user = core_.topology.find_user(session.user);
    const auto of_user = user ? find_limit(user->limits, "max-connections") : std::nullopt;
    if (of_user && count_of_user(session.user).connections >= *of_user) {
        return AmqpError{
            ReplyCode::not_allowed,
            fmt::format(
                "connection refused for user '{}': user connection limit ({}) is reached",
                session.user,
                *of_user)};
    }
    return {};
}

Done ClientLimits::check_channel(const SessionState& session) {
    if (!sessions_.is_always_admitted(session)) {
        if (const Done fits = core_.pinned.check_client(channel_size(session)); fits.has_error())
            return AmqpError{
                ReplyCode::not_allowed, "channel refused: " + fits.error().text, 0, 0, true};
    }
    const CountLimit of_node = core_.options.rules.limits.channels;
    if (of_node && !session.internal && !session.owner && core_.stats.channels.open() >= *of_node &&
        count_on_node(sessions_).channels >= *of_node) {
        return AmqpError{
            ReplyCode::not_allowed,
            fmt::format(
                "number of channels opened on node '{}' has reached the maximum allowed limit of "
                "({})",
                core_.options.rules.node_name,
                *of_node),
            0,
            0,
            true};
    }
    const User* const user = core_.topology.find_user(session.user);
    if (!user || user->limits.empty() || session.internal) return {};
    const auto limit = find_limit(user->limits, "max-channels");
    if (!limit || count_of_user(session.user).channels < *limit) return {};
    return AmqpError{
        ReplyCode::not_allowed,
        fmt::format(
            "number of channels opened for user '{}' has reached the maximum allowed user limit of "
            "({})",
            session.user,
            *limit),
        0,
        0,
        true};
}

bool channels_limited(const CoreContext& core, const SessionState& session) {
    if (core.options.rules.limits.channels) return true;
    const User* const user = core.topology.find_user(session.user);
    return user && find_limit(user->limits, "max-channels").has_value();
}

}  // namespace lvt::broker
