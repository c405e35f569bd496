// The outbox: sends publishes to another node, and numbers them. The node's answers refer to these
// numbers (see PublishConfirms).
#pragma once

#include "broker/core/context/flow_control.h"

#include <optional>

namespace lvt::broker {

/// Sends the message to the queues in `peer.outgoing`. `awaited` makes the node commit it at once.
void send_publish(RemoteNode& peer, const MessagePtr& message, bool awaited);
/// Sends a publish to the shard's leader, and keeps it for a retry until it is answered.
void send_to_shard(
    RemoteNode& peer, ShardPublish publish, const std::optional<ChannelKey>& unconfirmed);
/// Makes the channel's close wait for the node's answer, unless an ack barrier covers the publish.
/// Throttles the connection while too much is unanswered. `is_unconfirmed` says that only close-ok
/// will tell the client that the message is stored.
void note_published(
    FlowControl& flow_control, ChannelState& channel, RemoteNode& peer, bool with_barrier = false,
    bool is_unconfirmed = false);
/// Adds the answer to the last publish that was sent to the node to `wait`.
void await_last_publish(RemoteNode& peer, const RemoteWaitPtr& wait, bool is_transient = false);
/// Adds the answers to all publishes of the channel to `wait`.
void await_publishes(const RemoteChannel& remote, const RemoteWaitPtr& wait);

}  // namespace lvt::broker
