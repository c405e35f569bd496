// ExchangeWatch restores the bindings of all subscriptions when MQTT's exchange has been deleted and
// declared again. Connected clients bind their own, and the leader of the session table binds those
// of all persistent sessions.
#pragma once

#include "broker/mqtt/node/client_registry.h"
#include "broker/mqtt/node/service_parts.h"

#include <map>
#include <set>

namespace lvt::broker::mqtt {

class ExchangeWatch {
public:
    ExchangeWatch(ServiceParts& parts, const ClientRegistry& registry)
        : parts_(parts), registry_(registry) {}

    /// It must be called after each change of the topology, and may be called within a turn.
    /// Returns true if restore() has work.
    bool look();
    void restore();
    bool has_work() const { return !recreated_.empty() || !unrestored_.empty(); }

private:
    void restore_stored(const Bytes& vhost, const Queue& table);

    ServiceParts& parts_;
    const ClientRegistry& registry_;
    /// Each virtual host has the Exchange::created_in of its exchange here, or 0 if it lacks that.
    std::map<Bytes, std::uint64_t> seen_;
    std::set<Bytes> recreated_;
    /// The tables of these are not ready yet.
    std::set<Bytes> unrestored_;
};

}  // namespace lvt::broker::mqtt
