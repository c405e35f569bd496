// Reads the messages of unreplicated queues from data that has been set aside, in the form in
// which the node's new store takes them (RestoreMessages).
#pragma once

#include "protocol/base/bytes.h"
#include "protocol/base/log_sink.h"
#include "protocol/base/result.h"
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

}  // namespace lvt::broker
