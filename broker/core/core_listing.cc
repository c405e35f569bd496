// What the core shows of itself.
#include "broker/core/core_state.h"

namespace lvt::broker {

CoreStatus CoreState::status() const {
    CoreStatus status;
    for (const auto& lane : sessions_.all()) {
        for (const auto& session : lane) {
            if (!session || session->internal) continue;
            ++status.connections;
            status.channels += session->channels.size();
        }
    }
    for (const auto& [vhost_name, vhost] : core_.topology.vhosts()) {
        status.queues += vhost->queues().size();
        status.exchanges += vhost->exchanges().size() + 1;  // and the default one
        for (const auto& [name, entry] : vhost->queues()) {
            const Queue* const queue = entry->here.get();
            if (!queue) continue;
            status.consumers += queue->consumers.size();
            status.messages_ready += queue->order.ready();
            status.messages_unacknowledged += queue->unacked;
        }
    }
    const StatsReading messages = stats().messages;
    status.messages_published = messages.value("publish");
    status.messages_delivered = messages.value("deliver_get");
    status.resident_bytes = core_.topology.resident_bytes();
    status.durable_lsn = core_.commits.durable_lsn().value();
    status.memory_alarm = core_.alarm.memory;
    status.disk_alarm = core_.alarm.disk;
    return status;
}

std::uint64_t CoreState::memory_bytes() const {
    std::uint64_t bytes = core_.topology.resident_bytes() + core_.retry_bytes;
    bytes += core_.all_unacked.used + sessions_.got_bytes();
    bytes += core_.pinned.total();
    bytes += core_.commits.unsynced_bytes() + paging_.unwritten_bytes() + shards_.log_bytes();
    for (const auto& [id, peer] : peers_.all())
        bytes += peer->held_bytes + peer->unanswered_bytes + peer->moves_bytes;
    return bytes;
}

std::vector<QueueListing> CoreState::list_queues(ByteView vhost_name) const {
    std::vector<QueueListing> out;
    const VirtualHost* const vhost = core_.topology.find_vhost(vhost_name);
    if (!vhost) return out;
    for (const auto& [name, entry] : vhost->queues()) {
        QueueListing listing;
        listing.name = name;
        listing.vhost = vhost->name();
        listing.durable = entry->durable;
        listing.auto_delete = entry->auto_delete;
        listing.exclusive = entry->exclusive;
        listing.arguments = entry->arguments;
        if (const Queue* const queue = entry->here.get()) {
            listing.messages_ready = queue->order.ready();
            listing.messages_unacknowledged = queue->unacked;
            listing.message_bytes_ready = queue->order.ready_bytes();
            listing.message_bytes_resident = queue->order.resident_bytes();
            listing.messages_paged_out = queue->order.absent_count();
            listing.consumers = queue->consumers.size();
        }
        out.push_back(std::move(listing));
    }
    return out;
}

std::vector<Bytes> CoreState::list_vhosts() const {
    std::vector<Bytes> out;
    for (const auto& [name, vhost] : core_.topology.vhosts()) out.push_back(name);
    return out;
}

std::vector<UserListing> CoreState::list_users() const {
    std::vector<UserListing> out;
    for (const auto& [name, user] : core_.topology.users()) out.push_back({name, user.tags});
    return out;
}

BrokerReading CoreState::stats() const {
    return stats_of(core_.topology, core_.stats, sampler_.broker());
}

void CoreState::take_samples() {
    if (sampler_.walk(sessions_.all(), core_.topology, core_.now.monotonic))
        sampler_.finish(stats(), core_.now.monotonic);
}

ObjectTotals CoreState::object_totals() const {
    ObjectTotals totals{
        core_.stats.connections.open(), core_.stats.channels.open(), consumers_.count(), 0, 0};
    for (const auto& [name, vhost] : core_.topology.vhosts()) {
        totals.exchanges += vhost->exchanges().size() + 1;
        totals.queues += vhost->queues().size();
    }
    return totals;
}

}  // namespace lvt::broker
