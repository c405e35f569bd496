// Enqueuer: the one way into the queues of this node. Publishes of local clients and of other
// nodes, dead letters, moved messages and trace messages all pass through it.
#pragma once

#include "broker/core/api/tables.h"
#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"
#include "broker/core/delivery/resent_publishes.h"
#include "broker/core/queue/queue.h"

#include <algorithm>
#include <span>
#include <vector>

namespace lvt::broker {

/// RefusingQueues: asks whether a full queue rejects a message (x-overflow=reject-publish).
class RefusingQueues {
public:
    /// Returns true if the queue is full and no consumer takes the message at once. The queue may
    /// deliver, expire or dead-letter other messages first.
    virtual bool refuses(Queue& queue, const Message& message) = 0;

protected:
    ~RefusingQueues() = default;
};

enum class Origin : std::uint8_t {
    publisher,
    /// The sender repeats a rejected message, so either all queues take it, or none does.
    mover,
    /// A queue's statistics do not count such a message.
    broker,
};

/// Returns true if the message is a copy of one that stays in a queue until this one is accepted.
inline bool has_original(const Message& message) {
    return message.provenance() == Provenance::moved || message.provenance() == Provenance::delayed;
}

/// A link that asks for no confirm never learns of a rejection.
inline Origin origin_of(const SessionState& session, const Publish& command) {
    return session.traits.moves_messages && command.publish_seqno ? Origin::mover
                                                                  : Origin::publisher;
}

struct Enqueued {
    /// These full queues rejected the message.
    std::vector<Queue*> rejected_by;
    /// This holds the message if a queue rejected it.
    MessagePtr rejected;
    Acceptance acceptance = Acceptance::taken;
    /// The message is in the next commit, or it duplicates one that is stored by then.
    bool stored = false;
    /// No queue has taken the message, because one has rejected it (see Origin::mover).
    bool is_withheld = false;

    bool is_in(const Queue* queue) const {
        return !is_withheld && !std::ranges::contains(rejected_by, queue);
    }
    /// Judges a publish that has no queues elsewhere.
    bool fails(bool needs_queue) const {
        return acceptance == Acceptance::refused ||
               (acceptance == Acceptance::passed_over && needs_queue);
    }
};

/// Returns true if the publish fails when all its queues pass it over. Any other publish counts as
/// unroutable then, as it would just after the deletion of these queues.
inline bool needs_queue(const SessionState& session, const Route& route, const Publish& command) {
    return command.mandatory || command.needs_queue || route.has_alternate ||
           session.traits.confirm_needs_route || needs_live_queue(*command.message);
}

class Enqueuer {
public:
    Enqueuer(CoreContext& core, RefusingQueues& refusing) : core_(core), refusing_(refusing) {}

    /// Puts the message into those of the queues that have space, and into the next commit if one
    /// of them stores it. The queue `exempt` accepts the message even when it is full.
    Enqueued enqueue(
        std::span<Queue* const> queues, MessagePtr&& message, Origin origin,
        const Queue* exempt = nullptr);
    /// Returns true if the queue would reject the message, or drop another one for it.
    bool is_full(Queue& queue, const Message& message) {
        return queue.entry.settings.has_length_limit() && refusing_.refuses(queue, message);
    }
    /// Returns true if the queue would reject the message.
    bool lacks_room(Queue& queue, const Message& message) {
        return core_.own_queues.rejects(queue) ||
               (queue.refuses_when_full && refusing_.refuses(queue, message));
    }

private:
    Enqueued enqueue_in_all(
        std::span<Queue* const> queues, MessagePtr&& message, Origin origin, const Queue* exempt);
    void append(Queue& queue, MessagePtr&& message, Origin origin, Placement& placement);
    void append_to_stream(Queue& queue, MessagePtr&& message, Placement& placement);
    void store(const MessagePtr& message, Origin origin, const Placement& placement);

    CoreContext& core_;
    RefusingQueues& refusing_;
};

}  // namespace lvt::broker
