// What is kept of a queue over a restart, beside its definition: a global parameter (PutGlobalParameter) each, which nobody is shown. That of a
// replicated queue is the cluster's, since another node may come to serve it; that of others is of one node.
#pragma once

#include "protocol/base/bytes.h"
#include "storage/types.h"

#include <array>
#include <optional>

namespace lvt::broker {

enum class QueueParameter : std::uint8_t {
    ttl,     // TtlHistory
    paused,  // it hands nothing out
    maker,   // the user who declared it
};

inline constexpr std::array kQueueParameters{
    QueueParameter::ttl, QueueParameter::paused, QueueParameter::maker};

/// The global parameter's name. No queue: that which the command before it makes.
Bytes queue_parameter_name(QueueParameter parameter, storage::QueueUid queue);

struct QueueParameterName {
    QueueParameter parameter;
    storage::QueueUid queue;
};
/// The way back; nothing: it is another parameter.
std::optional<QueueParameterName> read_queue_parameter_name(ByteView global_name);

}  // namespace lvt::broker
