#include "broker/core/failover/replication_events.h"

#include <algorithm>

namespace lvt::broker {

void ReplicationEvents::on_timer() {
    awaited.on_timer();
    repeated.go_on();
    moving.go_on();
    detached.on_timer();
    receipts.on_timer();
    servers.on_timer();
    shards.on_timer();
    leftovers.on_timer();
}

std::optional<Milliseconds> ReplicationEvents::next_deadline() const {
    std::optional<Milliseconds> out;
    for (const auto& one :
         {awaited.next_deadline(),
          moving.next_deadline(),
          repeated.next_deadline(),
          detached.next_deadline(),
          receipts.next_deadline(),
          servers.next_deadline(),
          shards.next_deadline(),
          leftovers.next_deadline()}) {
        if (one) out = std::min(out.value_or(*one), *one);
    }
    return out;
}

}  // namespace lvt::broker
