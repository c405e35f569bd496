// QueueChoice: the replicated queues that an operator means, by their type and by patterns.
#pragma once

#include "broker/auth/regex.h"
#include "broker/core/queue/queue_entry.h"
#include "broker/core/topology/virtual_host.h"

#include <optional>

namespace lvt::broker {

struct QueueChoice {
    /// Nothing: both.
    std::optional<QueueType> type;
    /// Nothing: all. Found anywhere in the name.
    std::optional<Regex> vhosts;
    std::optional<Regex> queues;

    bool has(const QueueEntry& queue) const {
        return queue.shard && (!type || queue.settings.type == *type) &&
               (!vhosts || vhosts->find_in(queue.vhost->name()).value_or(false)) &&
               (!queues || queues->find_in(queue.name).value_or(false));
    }
};

}  // namespace lvt::broker
