// Leadership identifies the period during which one node leads one queue. What the endpoint keeps
// in memory about a queue is valid only while this value stays the same.
#pragma once

#include "broker/core/queue/queue.h"

namespace lvt::sqs {

struct Leadership {
    /// `entry` is null if the queue does not exist.
    static Leadership of(const broker::QueueEntry* entry) {
        if (!entry) return {};
        if (entry->here) return {entry->uid, {}, entry->here->served_since, true};
        return {entry->uid, entry->server, 0, false};
    }

    storage::QueueUid queue;
    /// It is 0 if this node is the leader, or if there is none.
    cluster::NodeId other_leader;
    /// See Queue::served_since.
    std::uint64_t since = 0;
    bool is_here = false;

    bool operator==(const Leadership&) const = default;
};

}  // namespace lvt::sqs
