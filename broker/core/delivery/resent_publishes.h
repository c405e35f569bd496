// Two rules for the publishes of MQTT clients, which must send a packet again until it is accepted:
//
// - The queue of an MQTT subscriber remembers the identities of recent messages of QoS 2, and drops
//   a repeat. An identity shares its message's commit, as any deduplication ID does.
// - If that queue is full, the publish is rejected only if the message has no other queue. The
//   other queues would otherwise get it again with each attempt.
//
// The queue may be at another node, so the publisher's node marks the message with a hidden header.
// A client that consumes the message and publishes it again has no such mark.
#pragma once

#include "broker/core/context/core_context.h"

namespace lvt::broker {

struct PublishMark {
    std::optional<DeduplicationKey> identity;
    /// The full queue of a subscriber does not reject the publish.
    bool ignores_full_subscribers = false;
};

/// Replaces the message of an MQTT client by a marked copy, if one of the rules can concern it.
void mark_publish(CoreContext& core, const Route& route, MessagePtr& message);
/// Returns an empty mark for any other message.
PublishMark mark_of(const Message& message);

bool is_subscriber_queue(const QueueEntry& queue);

}  // namespace lvt::broker
