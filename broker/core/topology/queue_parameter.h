// Queue parameters hold the state of a queue that survives a restart and is not part of its
// definition. Each is a hidden global parameter (PutGlobalParameter). That of a replicated queue
// belongs to the cluster, because the leader may change. Others belong to one node.
#pragma once

#include "protocol/base/bytes.h"
#include "storage/types.h"

#include <array>
#include <optional>

namespace lvt::broker {

enum class QueueParameter : std::uint8_t {
    ttl,     // The value is a TtlHistory.
    paused,  // The queue delivers nothing.
    maker,   // The value is the user who declared the queue.
};

inline constexpr std::array kQueueParameters{
    QueueParameter::ttl, QueueParameter::paused, QueueParameter::maker};

/// Returns the global parameter's name. A zero UID means the queue that the previous command
/// creates.
Bytes queue_parameter_name(QueueParameter parameter, storage::QueueUid queue);

struct QueueParameterName {
    QueueParameter parameter;
    storage::QueueUid queue;
};
/// Reverses queue_parameter_name(). Returns nothing for any other parameter.
std::optional<QueueParameterName> read_queue_parameter_name(ByteView global_name);

/// This hidden global parameter exists while the queue is closed. All nodes have it, also for an
/// unreplicated queue. Its value is ClosedQueue::token.
Bytes closing_name(storage::QueueUid queue);
/// Reverses closing_name(). Returns nothing for any other parameter.
std::optional<storage::QueueUid> read_closing_name(ByteView global_name);

}  // namespace lvt::broker
