// Reads from data that has been set aside what no other node has: the messages of unreplicated
// queues (for RestoreMessages), and delayed messages that are in no shard (for RestoreDelayed).
#pragma once

#include "protocol/base/bytes.h"
#include "protocol/base/log_sink.h"
#include "protocol/base/result.h"
#include "storage/durable_store.h"
#include "storage/types.h"

#include <filesystem>
#include <functional>
#include <vector>

namespace lvt::broker {

struct QueueRescue {
    /// The directory set-aside-ID.
    std::filesystem::path directory;
    /// Each queue with the first message that the new store lacks.
    std::vector<storage::Target> queues;
    /// Stores the payload of a commit and waits until it is durable. Returns false to cancel.
    std::function<bool(Bytes payload)> store;
};

/// Blocks until all readable messages are stored. If some may be lost, it first records that in the
/// directory (SetAsideMark::incomplete) and then repairs the directory as far as it can.
[[nodiscard]] Result<void> rescue_queues(const QueueRescue& rescue, LogSink& log);

struct DelayingExchange {
    Bytes vhost;
    Bytes name;
    /// This is the ID of its replicated delay queue, or 0 if it has none.
    storage::QueueUid replicated_queue;
};

struct DelayRescue {
    /// The directory set-aside-ID.
    std::filesystem::path directory;
    /// The durable x-delayed-message exchanges of the cluster.
    std::vector<DelayingExchange> exchanges;
    /// Stores delayed messages and waits until they are durable. Returns false to cancel.
    std::function<bool(const DelayingExchange& exchange, storage::ColdBatch messages)> store;
};

/// Each node has a private queue for an x-delayed-message exchange, which only its own data knows.
/// Blocks until the messages of these queues are stored. If some may be lost, it records that in
/// the directory (SetAsideMark::incomplete).
[[nodiscard]] Result<void> rescue_delays(const DelayRescue& rescue, LogSink& log);

}  // namespace lvt::broker
