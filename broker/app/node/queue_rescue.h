// Reads data that has been set aside: the messages of unreplicated queues, in the form in which the
// node's new store takes them (RestoreMessages), and whether delayed messages wait there.
#pragma once

#include "protocol/base/bytes.h"
#include "protocol/base/log_sink.h"
#include "protocol/base/result.h"
#include "storage/types.h"

#include <filesystem>
#include <functional>
#include <optional>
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

/// Each node has a private queue for an x-delayed-message exchange, which only its own data knows.
/// Returns the first of the `exchanges` for which the directory does not prove that this queue was
/// empty and out of use. Blocks while it reads the directory.
[[nodiscard]] std::optional<DelayingExchange> find_private_delays(
    const std::filesystem::path& directory, const std::vector<DelayingExchange>& exchanges,
    LogSink& log);

}  // namespace lvt::broker
