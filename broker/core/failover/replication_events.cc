#include "broker/core/failover/replication_events.h"

#include <algorithm>

namespace lvt::broker {

void ReplicationEvents::on_timer() {
    leader_wait.on_timer();
    retries.retry_pending();
    consumer_failover.attach_pending();
    detached.on_timer();
    ack_barriers.on_timer();
    leaders.on_timer();
    shards.on_timer();
    leftovers.on_timer();
}

std::optional<Milliseconds> ReplicationEvents::next_deadline() const {
    std::optional<Milliseconds> out;
    for (const auto& one :
         {leader_wait.next_deadline(),
          consumer_failover.next_deadline(),
          retries.next_deadline(),
          detached.next_deadline(),
          ack_barriers.next_deadline(),
          leaders.next_deadline(),
          shards.next_deadline(),
          leftovers.next_deadline()}) {
        if (one) out = std::min(out.value_or(*one), *one);
    }
    return out;
}

}  // namespace lvt::broker
