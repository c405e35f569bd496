#include "broker/core/context/removals.h"

#include "broker/core/context/session_state.h"
#include "broker/core/topology/topology.h"
#include "broker/core/topology/topology_errors.h"

#include <algorithm>

namespace lvt::broker {
namespace {

bool is_auto_delete(const QueueEntry* queue) { return queue && queue->auto_delete; }

bool consumes_auto_delete_queue(const Topology& topology, const ChannelState& channel) {
    const auto does_here = [](const std::unique_ptr<Consumer>& consumer) {
        return consumer && consumer->queue && consumer->queue->entry.auto_delete;
    };
    const auto does_elsewhere = [&topology](const RemoteConsumer& consumer) {
        return !consumer.cancelled && is_auto_delete(topology.find_entry(consumer.source));
    };
    return std::ranges::any_of(channel.consumers, does_here) ||
           (channel.remote && std::ranges::any_of(channel.remote->consumers, does_elsewhere));
}

/// Returns true if the command takes a queue or a message that goes with the connection.
bool takes_for_good(const VirtualHost& vhost, const LaneCommand& command) {
    if (const auto* const declare = method_as<amqp::QueueDeclare>(command))
        return declare->exclusive;
    if (const auto* const get = method_as<amqp::BasicGet>(command)) return get->no_ack;
    const auto* const consume = std::get_if<Consume>(&command);
    if (!consume) return false;
    const ByteView name = consume->method->queue;
    return name.empty() || is_auto_delete(vhost.find_queue(without_line_ends(name)));
}

bool has_acks_left(const ChannelState& channel) {
    const auto is_ack = [](const LaneCommand& one) { return std::holds_alternative<Settle>(one); };
    return !channel.transaction.settles.empty() || std::ranges::any_of(channel.deferred, is_ack);
}

}  // namespace

bool ends_with_removal(const Topology& topology, const SessionState& session) {
    if (!session.vhost) return false;
    const auto takes = [&](const LaneCommand& one) { return takes_for_good(*session.vhost, one); };
    bool removes = !session.exclusive_queues.empty();
    for (const auto& [id, channel] : session.channels) {
        if (has_acks_left(*channel)) return false;
        removes = removes || consumes_auto_delete_queue(topology, *channel) ||
                  std::ranges::any_of(channel->deferred, takes);
    }
    return removes;
}

}  // namespace lvt::broker
