// CoreObserver: what the test kit learns from inside a turn. A broker without the kit has none.
#pragma once

#include "broker/core/api/message_stats.h"
#include "broker/core/api/metadata_command.h"

namespace lvt::broker {

class Message;
struct ChannelState;
struct QueueEntry;
struct Route;

/// The functions must not call the core.
class CoreObserver {
public:
    /// A client of this node has published. Other nodes and replicas do not report it again.
    virtual void on_published(
        const ChannelState& channel, const Message& message, const Route& route) = 0;
    /// The queue gives the message up. If it has a dead-letter exchange, on_forwarded() follows.
    virtual void on_discarded(
        const QueueEntry& queue, const Message& message, DeathReason reason) = 0;
    /// The queue does not take a message that was routed to it, and the broker does not retry. The
    /// reason is "maxlen", "duplicate" or "unavailable".
    virtual void on_refused(
        const QueueEntry& queue, const Message& message, const char* reason) = 0;
    /// A dead letter, or a delayed message that is due, has been routed.
    virtual void on_forwarded(
        const QueueEntry& from, const Message& message, const Route& route) = 0;
    /// The broker is about to delete the queue for this reason: "expired", "auto_delete" or
    /// "exclusive". It may report the queue again while its cluster deletes it.
    virtual void on_unused(const QueueEntry& queue, const char* reason) = 0;
    /// Returns why the broker that the kit imitates would reject the definition, or an empty string.
    virtual Bytes check_definition(const MetadataCommand& command) = 0;
    /// The queue's settings have been rebuilt. The observer may turn some of them off.
    virtual void on_settings(QueueEntry& queue) = 0;

protected:
    ~CoreObserver() = default;
};

}  // namespace lvt::broker
