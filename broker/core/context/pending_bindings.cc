#include "broker/core/context/pending_bindings.h"

#include "broker/core/message/delay.h"
#include "broker/core/topology/virtual_host.h"

#include <set>
#include <vector>

namespace lvt::broker {
namespace {

template <class Binding>
BindingKey key_of(const Binding& binding) {
    return {
        binding.to_queue,
        binding.destination,
        binding.routing_key,
        Bytes(binding.arguments.bytes())};
}

/// An exchange that chooses among its bindings could choose any of them, so it counts as a fanout.
ExchangeType stand_in_type(const Exchange* exchange) {
    const ExchangeType type = exchange ? exchange->type() : ExchangeType::fanout;
    const bool filters = type == ExchangeType::direct || type == ExchangeType::topic ||
                         type == ExchangeType::headers;
    return filters ? type : ExchangeType::fanout;
}

}  // namespace

Exchange& PendingBindings::stand_in(const Bytes& name, const VirtualHost& vhost) {
    const Exchange* const real = vhost.find_exchange(name);
    Exchange& exchange = stand_ins_.try_emplace(name, name, stand_in_type(real)).first->second;
    if (real) exchange.matches_integers_with_floats = real->matches_integers_with_floats;
    return exchange;
}

void PendingBindings::add(const MetadataCommand& command, const VirtualHost& vhost) {
    if (const auto* const binding = std::get_if<PutBinding>(&command)) {
        is_bound_[{binding->source, key_of(*binding)}] = true;
        Exchange* const next = binding->to_queue ? nullptr : &stand_in(binding->destination, vhost);
        stand_in(binding->source, vhost).bind(key_of(*binding), {nullptr, next});
    } else if (const auto* const deletion = std::get_if<DeleteBinding>(&command)) {
        is_bound_[{deletion->source, key_of(*deletion)}] = false;
        stand_in(deletion->source, vhost).unbind(key_of(*deletion));
    }
}

std::optional<bool> PendingBindings::will_be_bound(
    const Bytes& source, const BindingKey& key) const {
    const auto pending = is_bound_.find({source, key});
    if (pending == is_bound_.end()) return std::nullopt;
    return pending->second;
}

bool PendingBindings::would_route(
    const Message& message, std::span<const Bytes> more_keys, const VirtualHost& vhost) const {
    std::set<ByteView> seen;
    std::vector<ByteView> ahead{message.exchange()};
    while (!ahead.empty()) {
        const ByteView name = ahead.back();
        ahead.pop_back();
        const Exchange* const real = vhost.find_exchange(name);
        if (!real || !seen.insert(name).second) continue;
        // A delayed message is routed later, by the bindings of that time.
        if (real->delay_queue() && delay_of(message) > 0) return true;
        std::vector<Destination> matches;
        real->match(message, more_keys, 0, matches);
        if (const auto added = stand_ins_.find(name); added != stand_ins_.end())
            added->second.match(message, more_keys, 0, matches);
        for (const Destination& to : matches) {
            if (!to.exchange) return true;
            ahead.emplace_back(to.exchange->name());
        }
        if (const auto alternate = real->alternate(); alternate && matches.empty())
            ahead.push_back(*alternate);
    }
    return false;
}

}  // namespace lvt::broker
