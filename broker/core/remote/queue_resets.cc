#include "broker/core/remote/queue_resets.h"

#include "broker/core/context/removals.h"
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

/// Returns the queue whose deletion the channel has forwarded and awaits, or null.
const QueueEntry* awaited_deletion(const Topology& topology, const ChannelState& channel) {
    const RemoteChannel* const remote = channel.remote.get();
    if (!remote || !remote->awaits<amqp::QueueDelete>()) return nullptr;
    return topology.find_entry(remote->asked_queue);
}

}  // namespace

bool has_reset_at_risk(const Topology& topology, const Peers& peers, const ChannelState& channel) {
    const VirtualHost* const vhost = channel.session->vhost;
    if (!vhost || channel.parked == ParkReason::alarm) return false;
    std::set<const RemoteNode*> asked_nodes;
    std::set<ByteView> deleted;
    std::set<ByteView> purged_late;
    if (channel.remote && channel.remote->asked) asked_nodes.insert(channel.remote->asked);
    if (const QueueEntry* const queue = awaited_deletion(topology, channel))
        deleted.insert(queue->name);
    ByteView last_declared = channel.last_queue;
    for (const LaneCommand& command : channel.deferred) {
        if (const auto* const publish = publish_in(command)) {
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
        if (waits && method_as<amqp::QueuePurge>(command)) purged_late.insert(name);
        if (method_as<amqp::QueueDelete>(command)) deleted.insert(name);
    }
    return false;
}

void drop_late_removals(const Topology& topology, ChannelState& channel) {
    std::set<const QueueEntry*> deleted{awaited_deletion(topology, channel)};
    std::set<cluster::NodeId> overtaken_at;
    std::erase_if(channel.deferred, [&](const LaneCommand& command) {
        const std::optional<ByteView> name = asked_queue_name(command);
        const QueueEntry* const queue = name ? channel.session->vhost->find_queue(*name) : nullptr;
        if (!queue || queue->here) return false;
        if (method_as<amqp::QueueDeclare>(command) && deleted.contains(queue))
            overtaken_at.insert(queue->server);
        const bool deletes = method_as<amqp::QueueDelete>(command) != nullptr;
        if (deletes) deleted.insert(queue);
        // A condition may guard the removals at other nodes.
        if (is_conditional_deletion(command)) return false;
        return (deletes || method_as<amqp::QueuePurge>(command)) &&
               overtaken_at.contains(queue->server);
    });
}

}  // namespace lvt::broker
