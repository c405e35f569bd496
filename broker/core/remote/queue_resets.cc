#include "broker/core/remote/queue_resets.h"

#include "broker/core/context/sessions.h"
#include "broker/core/peer/remote_peers.h"

#include <optional>
#include <set>

namespace lvt::broker {
namespace {

/// Returns the name in a method that the node of its queue has to answer.
std::optional<ByteView> asked_queue_name(const LaneCommand& command) {
    if (const auto* const method = method_as<amqp::QueueDeclare>(command)) return method->queue;
    if (const auto* const method = method_as<amqp::QueuePurge>(command)) return method->queue;
    if (const auto* const method = method_as<amqp::QueueDelete>(command)) return method->queue;
    if (const auto* const method = method_as<amqp::BasicGet>(command)) return method->queue;
    if (const auto* const consume = std::get_if<Consume>(&command)) return consume->method->queue;
    return std::nullopt;
}

bool could_overtake(
    const Topology& topology, const Peers& peers, const ChannelState& channel, bool counts_purges) {
    const VirtualHost* const vhost = channel.session->vhost;
    if (!vhost || channel.parked == ParkReason::alarm) return false;
    std::set<const RemoteNode*> asked_nodes;
    std::set<ByteView> deleted;
    std::set<ByteView> purged_late;
    if (const RemoteChannel* const remote = channel.remote.get(); remote && remote->asked) {
        asked_nodes.insert(remote->asked);
        const QueueEntry* const queue = topology.find_entry(remote->asked_queue);
        if (queue && remote->awaits<amqp::QueueDelete>()) deleted.insert(queue->name);
    }
    ByteView last_declared = channel.last_queue;
    for (const LaneCommand& command : channel.deferred) {
        if (const auto* const publish = std::get_if<Publish>(&command)) {
            const Message& message = *publish->message;
            if (message.exchange().empty() ? purged_late.contains(message.routing_key())
                                           : !purged_late.empty())
                return true;
        }
        const std::optional<ByteView> given = asked_queue_name(command);
        if (!given) continue;
        const ByteView name = given->empty() ? last_declared : *given;
        if (method_as<amqp::QueueDeclare>(command)) {
            if (deleted.contains(*given)) return true;
            last_declared = name;
        }
        const QueueEntry* const queue = vhost->find_queue(name);
        if (!queue || queue->here) continue;
        const bool waits = !asked_nodes.insert(peers.reachable_home(*queue)).second;
        if (counts_purges && waits && method_as<amqp::QueuePurge>(command))
            purged_late.insert(name);
        if (method_as<amqp::QueueDelete>(command)) deleted.insert(name);
    }
    return false;
}

}  // namespace

bool has_reset_at_risk(const Topology& topology, const Peers& peers, const ChannelState& channel) {
    return could_overtake(topology, peers, channel, true);
}

bool has_declaration_at_risk(
    const Topology& topology, const Peers& peers, const ChannelState& channel) {
    return could_overtake(topology, peers, channel, false);
}

void drop_overtaken_deletions(ChannelState& channel) {
    std::set<ByteView> declared_later;
    for (auto at = channel.deferred.end(); at != channel.deferred.begin();) {
        --at;
        const auto* const declaration = method_as<amqp::QueueDeclare>(*at);
        if (declaration && !declaration->passive) declared_later.insert(declaration->queue);
        const auto* const deletion = method_as<amqp::QueueDelete>(*at);
        if (!deletion || !deletion->no_wait || is_conditional_deletion(*at) ||
            !declared_later.contains(deletion->queue))
            continue;
        const QueueEntry* const queue = channel.session->vhost->find_queue(deletion->queue);
        if (queue && !queue->here) at = channel.deferred.erase(at);
    }
}

}  // namespace lvt::broker
