// The invariants of Shards that hold between two turns.
#include "broker/core/replication/shards.h"
#include "protocol/base/assert.h"

namespace lvt::broker {

void Shards::check_invariants() const {
    std::size_t led = 0;
    for (const auto& [id, shard] : shards_) {
        // An entry is seen, then put into a commit, and then recorded on disk.
        ASSERT(core_.commits.recorded(id) <= shard->applied.value());
        ASSERT(shard->applied <= shard->seen);
        if (!shard->leads_term) continue;
        ++led;
        // A node runs the queues only while it is the Raft leader, and has all their messages.
        ASSERT(shard->group.state() == cluster::GroupState::leader);
        ASSERT(shard->group.term() == *shard->leads_term);
        ASSERT(!shard->opening_term && !shard->is_behind());
    }
    ASSERT(led == led_count_);
    // Both lists are in the order of their commits. An entry has no commit until that is built.
    storage::Lsn previous;
    for (const Awaited& one : awaited_) {
        ASSERT(one.shard->leads_term);
        if (one.lsn == storage::Lsn{}) continue;
        ASSERT(previous <= one.lsn);
        previous = one.lsn;
    }
    previous = durable_;
    for (const Unstored& one : unstored_) {
        if (one.lsn == storage::Lsn{}) continue;
        ASSERT(previous <= one.lsn);
        previous = one.lsn;
    }
}

void Shards::check_entry(const Shard& shard, const std::vector<QueueLogEntry>& changes) const {
    for (const QueueLogEntry& change : changes) {
        const QueueEntry* const queue = core_.topology.find_entry(queue_of(change));
        ASSERT(!queue || queue->home == shard.id);
    }
}

}  // namespace lvt::broker
