#include "broker/mqtt/node/exchange_watch.h"

#include "broker/core/queue/key_table.h"
#include "broker/core/topology/topology.h"
#include "broker/mqtt/mapping/names.h"
#include "broker/mqtt/session/stored_session.h"
#include "protocol/base/parse_number.h"

namespace lvt::broker::mqtt {
namespace {

/// `own` is the name of the session's queue for QoS 1.
Bytes queue_of_subscription(const Bytes& own, ByteView filter, std::uint8_t qos) {
    const TopicFilter parts = *parse_filter(filter);
    if (!parts.group.empty()) return shared_queue_name(parts.group, parts.filter);
    return qos > 0 ? own : own.substr(0, own.size() - 1) + '0';
}

}  // namespace

bool ExchangeWatch::look() {
    // Nobody can delete a built-in exchange.
    if (parts_.config.exchange.starts_with("amq.")) return false;
    std::map<Bytes, std::uint64_t> seen;
    for (const auto& [name, vhost] : parts_.topology().vhosts()) {
        const Exchange* const exchange = vhost->find_exchange(parts_.config.exchange);
        const std::uint64_t created_in = seen[name] = exchange ? exchange->created_in : 0;
        const auto before = seen_.find(name);
        if (exchange && before != seen_.end() && before->second != created_in)
            recreated_.insert(name);
    }
    seen_ = std::move(seen);
    return !recreated_.empty();
}

void ExchangeWatch::restore() {
    if (!recreated_.empty()) {
        registry_.for_each([this](const Bytes& key, const ClientAddress& client) {
            if (recreated_.contains(ClientName::of(key).vhost))
                parts_.notify(client, Notice::exchange_recreated);
        });
        unrestored_.merge(std::exchange(recreated_, {}));
    }
    std::erase_if(unrestored_, [this](const Bytes& vhost) {
        const QueueEntry* const entry = parts_.session_table(vhost);
        const Queue* const table = parts_.led_session_table(vhost);
        if (table) restore_stored(vhost, *table);
        // A table without a leader may get this node as its next one.
        return table || !entry || (!entry->here && entry->server.value() != 0);
    });
}

void ExchangeWatch::restore_stored(const Bytes& vhost, const Queue& table) {
    for (const KeyTable::Entry& entry : table.table->entries()) {
        const ByteView key = entry.key();
        const std::size_t dot = key.find('.');
        const storage::QueueUid uid(parse_number<std::uint64_t>(key.substr(0, dot)).value_or(0));
        const QueueEntry* const owner = parts_.topology().find_entry(uid);
        if (!owner) continue;
        StoredSession stored;
        stored.add(key.substr(dot + 1), entry.body());
        for (const auto& [filter, options, may_lack_dots] : stored.subscriptions) {
            if (!has_binding_key(filter, parts_.config)) continue;
            const PutBinding binding{
                vhost,
                parts_.config.exchange,
                true,
                queue_of_subscription(owner->name, filter, options.qos),
                binding_key_of(filter, parts_.config),
                {}};
            // Each is a change of its own, because its queue may be gone.
            parts_.administer(ChangeDefinitions{{binding}, {}}, [](const AdminReply& /*reply*/) {});
        }
    }
}

}  // namespace lvt::broker::mqtt
