#include "broker/mqtt/node/service_parts.h"

#include "broker/core/api/tables.h"
#include "broker/core/context/session_state.h"
#include "broker/core/topology/topology.h"

namespace lvt::broker::mqtt {

bool ServiceParts::is_clustered() const { return topology().node().value() != 0; }

const SessionState* ServiceParts::live_session(const ClientAddress& client) const {
    const auto& slots = core.sessions()[client.lane];
    const SessionState* const session =
        client.session.slot < slots.size() ? slots[client.session.slot].get() : nullptr;
    return session && session->id == client.session && !session->closing ? session : nullptr;
}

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
