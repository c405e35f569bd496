#include "broker/core/methods/renewal.h"

#include "broker/core/api/link_queues.h"
#include "broker/core/context/permission_check.h"
#include "broker/core/context/sessions.h"
#include "broker/core/methods/event_access.h"
#include "protocol/base/log_text.h"

#include <fmt/format.h>

namespace lvt::broker {
namespace {

/// Returns the queues of the channel's consumers, on this node and on others.
std::vector<const QueueEntry*> consumed_queues(Topology& topology, const ChannelState& channel) {
    std::vector<const QueueEntry*> queues;
    for (const auto& consumer : channel.consumers)
        if (consumer && consumer->queue) queues.push_back(&consumer->queue->entry);
    if (!channel.remote) return queues;
    for (const RemoteConsumer& consumer : channel.remote->consumers) {
        if (consumer.cancelled) continue;
        if (const QueueEntry* const queue = topology.find_entry(consumer.source))
            queues.push_back(queue);
    }
    return queues;
}

Done check_consumers(CoreContext& core, const ChannelState& channel) {
    const SessionState& session = *channel.session;
    for (const QueueEntry* const queue : consumed_queues(core.topology, channel)) {
        Done allowed;
        // The token has not granted the permissions that another backend decides.
        if (!session.decider)
            allowed = check_right(core.topology, session, Right::read, "queue", queue->name);
        if (allowed.has_value() && has_purpose(queue->arguments, kEventsPurpose)) {
            allowed = check_event_reader(
                core, session, fmt::format("access to the events in queue '{}'", queue->name));
        }
        if (allowed.has_error()) return allowed;
    }
    return {};
}

}  // namespace

Bytes renewal_refusal(
    const CoreContext& core, const SessionState& session, const LoginResult& result) {
    if (!result.principal) return result.refusal.empty() ? "invalid credentials" : result.refusal;
    if (result.principal->user != session.user)
        return fmt::format("the new secret is that of user '{}'", log_text(result.principal->user));
    // A backend that decides the permissions has opened the virtual host, and not the token.
    if (!result.principal->decider &&
        !core.topology.rights_of(*result.principal).opens(session.vhost->name()))
        return fmt::format("the new secret gives no access to vhost '{}'", session.vhost->name());
    return {};
}

void enforce_new_rights(CoreContext& core, Sessions& sessions, SessionState& session) {
    std::vector<ChannelKey> keys;
    for (const auto& [id, channel] : session.channels) {
        channel->route_cache.clear();
        keys.push_back(key_of(*channel));
    }
    for (const ChannelKey& key : keys) {
        ChannelState* const channel = sessions.find_channel(key);
        if (!channel) continue;
        if (Done allowed = check_consumers(core, *channel); allowed.has_error())
            sessions.fail(*channel, std::move(allowed).error());
    }
}

}  // namespace lvt::broker
