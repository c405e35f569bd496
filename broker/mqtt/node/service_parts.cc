#include "broker/mqtt/node/service_parts.h"

#include "broker/core/api/tables.h"
#include "broker/core/topology/topology.h"

namespace lvt::broker::mqtt {

bool ServiceParts::is_clustered() const { return topology().node().value() != 0; }

const QueueEntry* ServiceParts::session_table(ByteView vhost) const {
    const VirtualHost* const host = topology().find_vhost(vhost);
    return host ? host->find_queue(kSessionTable) : nullptr;
}

const Queue* ServiceParts::led_session_table(ByteView vhost) const {
    const QueueEntry* const entry = session_table(vhost);
    if (!entry || !entry->here || !entry->here->table || entry->here->order.ready() > 0)
        return nullptr;
    return entry->shard && entry->shard->leader_lease_until <= now.monotonic ? nullptr
                                                                             : entry->here.get();
}

}  // namespace lvt::broker::mqtt
