// QueueChoice selects replicated queues by type and by name patterns.
#pragma once

#include "broker/auth/regex.h"
#include "broker/core/queue/queue_entry.h"
#include "broker/core/topology/virtual_host.h"

#include <optional>

namespace lvt::broker {

struct QueueChoice {
    /// If it is empty, all types match.
    std::optional<QueueType> type;
    /// A pattern may match anywhere in the name. Without a pattern, every name matches.
    std::optional<Regex> vhosts;
    std::optional<Regex> queues;

    bool has(const QueueEntry& queue) const {
        return queue.shard && (!type || queue.settings.type == *type) &&
               (!vhosts || vhosts->find_in(queue.vhost->name()).value_or(false)) &&
               (!queues || queues->find_in(queue.name).value_or(false));
    }
};

}  // namespace lvt::broker
