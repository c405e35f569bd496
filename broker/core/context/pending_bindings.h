// PendingBindings: the bindings that a channel has proposed to add or remove, and that the cluster
// may not have applied yet.
#pragma once

#include "broker/core/api/metadata_command.h"
#include "broker/core/queue/queue_entry.h"
#include "broker/core/topology/exchange.h"

#include <map>
#include <optional>
#include <set>
#include <span>
#include <vector>

namespace lvt::broker {

class VirtualHost;

class PendingBindings {
public:
    /// Ignores a command that neither adds nor removes a binding.
    void add(const MetadataCommand& command, const VirtualHost& vhost);
    bool empty() const { return exchanges_.empty(); }
    /// Tells whether the binding will exist, or returns nothing if no pending change names it.
    std::optional<bool> will_be_bound(const Bytes& source, const BindingKey& key) const;
    /// These name the queues that get the message before and after the pending changes, until this
    /// object or the topology changes. `more_keys` are the keys of its CC and BCC headers.
    static std::set<ByteView> receivers_before(
        const Message& message, std::span<const Bytes> more_keys, const VirtualHost& vhost);
    std::set<ByteView> receivers_after(
        const Message& message, std::span<const Bytes> more_keys, const VirtualHost& vhost) const;

private:
    /// These exchanges match a message against the pending bindings of the one with their name.
    struct Changes {
        Changes(const Bytes& name, ExchangeType type) : added(name, type), removed(name, type) {}
        Exchange added;
        Exchange removed;
    };

    Changes& changes_of(const Bytes& exchange, const VirtualHost& vhost);
    Destination stand_in_for(const BindingKey& key, const VirtualHost& vhost);
    void apply_changes(
        const Exchange& exchange, const Message& message, std::span<const Bytes> more_keys,
        std::vector<Destination>& matches) const;

    std::map<Bytes, Changes> exchanges_;
    /// A destination is a stand-in that has only a name, because the real one may be deleted.
    std::map<Bytes, QueueEntry> queues_;
};

}  // namespace lvt::broker
