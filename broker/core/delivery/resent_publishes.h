// Two rules for the publishes of MQTT clients, which must send a packet again until it is accepted:
//
// - The queue of an MQTT subscriber remembers the identities of recent messages of QoS 2, and drops
//   a repeat. An identity shares its message's commit, as any deduplication ID does.
// - If that queue is full, the publish is rejected only if all other queues of the message reject
//   it too. They would otherwise get it again with each attempt. Each shard and each node judges
//   its own queues, and the publisher's node combines their answers.
//
// The queue may be at another node, so the publisher's node marks the message with a hidden header.
// A client that consumes the message and publishes it again has no such mark.
#pragma once

#include "broker/core/context/core_context.h"

namespace lvt::broker {

/// Says how the queues of one shard or node have answered a publish.
enum class Acceptance : std::uint8_t {
    taken,
    /// All are deleted, are being deleted as empty, or are full queues of subscribers. A publish
    /// that needs a queue fails unless one elsewhere takes it.
    passed_over,
    /// The publish fails.
    refused,
};

struct PublishMark {
    /// The message has several queues, of which at least one rejects publishes when it is full.
    bool needs_one_taker = false;
    std::optional<DeduplicationKey> identity;

    /// Judges a publish that was offered to so many queues, of which these have rejected it.
    Acceptance acceptance(std::span<Queue* const> rejecting, std::size_t offered) const;
};

/// Replaces the message of an MQTT client by a marked copy, if one of the rules can concern it.
void mark_publish(CoreContext& core, const Route& route, MessagePtr& message);
/// Returns an empty mark for any other message.
PublishMark mark_of(const Message& message);
/// Returns true if the publisher keeps the message until a queue has it. A transient queue that has
/// died with its node does not count.
inline bool needs_live_queue(const Message& message) {
    return message.provenance() == Provenance::moved ||
           (message.hides_bcc() && mark_of(message).needs_one_taker);
}

}  // namespace lvt::broker
