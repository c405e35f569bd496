// PendingBindings: the bindings that a channel has proposed to add or remove, and that the cluster
// may not have applied yet.
#pragma once

#include "broker/core/api/metadata_command.h"
#include "broker/core/topology/exchange.h"

#include <map>
#include <optional>
#include <span>
#include <utility>

namespace lvt::broker {

class VirtualHost;

class PendingBindings {
public:
    /// Ignores a command that neither adds nor removes a binding.
    void add(const MetadataCommand& command, const VirtualHost& vhost);
    /// Tells whether the binding will exist, or returns nothing if no pending change names it.
    std::optional<bool> will_be_bound(const Bytes& source, const BindingKey& key) const;
    /// Returns true if the existing and the new bindings together lead the message to a queue.
    bool would_route(
        const Message& message, std::span<const Bytes> more_keys, const VirtualHost& vhost) const;

private:
    Exchange& stand_in(const Bytes& name, const VirtualHost& vhost);

    std::map<std::pair<Bytes, BindingKey>, bool> is_bound_;
    /// Each of these has only the new bindings of the exchange with its name. Their destinations
    /// are other stand-ins, or null for a queue, because the real objects may be deleted meanwhile.
    std::map<Bytes, Exchange, std::less<>> stand_ins_;
};

}  // namespace lvt::broker
