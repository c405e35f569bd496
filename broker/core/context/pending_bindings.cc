#include "broker/core/context/pending_bindings.h"

#include "broker/core/message/delay.h"
#include "broker/core/topology/virtual_host.h"

#include <utility>

namespace lvt::broker {
namespace {

template <class Binding>
BindingKey identity_of(const Binding& binding) {
    return {
        binding.to_queue,
        binding.destination,
        binding.routing_key,
        Bytes(binding.arguments.bytes())};
}

std::pair<bool, ByteView> identity_of(const Destination& destination) {
    if (destination.queue) return {true, destination.queue->name};
    return {false, destination.exchange->name()};
}

/// Returns true if a binding's key or arguments select its messages. Otherwise it may get any.
bool filters(ExchangeType type) {
    return type == ExchangeType::direct || type == ExchangeType::topic ||
           type == ExchangeType::headers;
}

/// Follows the message as VirtualHost::route does. `match` adds one exchange's destinations.
template <class Match>
std::set<ByteView> find_receivers(const Message& message, const VirtualHost& vhost, Match match) {
    std::set<ByteView> queues;
    std::set<ByteView> seen;
    std::vector<ByteView> ahead{message.exchange()};
    while (!ahead.empty()) {
        const Exchange* const exchange = vhost.find_exchange(ahead.back());
        ahead.pop_back();
        if (!exchange || !seen.insert(exchange->name()).second) continue;
        if (exchange->delay_queue() && delay_of(message) > 0) {
            queues.insert(exchange->delay_queue()->name);
            continue;
        }
        std::vector<Destination> matches;
        match(*exchange, matches);
        for (const Destination& to : matches) {
            if (to.queue) queues.insert(to.queue->name);
            if (to.exchange) ahead.emplace_back(to.exchange->name());
        }
        if (const auto alternate = exchange->alternate(); alternate && matches.empty())
            ahead.push_back(*alternate);
    }
    return queues;
}

}  // namespace

PendingBindings::Changes& PendingBindings::changes_of(
    const Bytes& exchange, const VirtualHost& vhost) {
    const Exchange* const real = vhost.find_exchange(exchange);
    const ExchangeType type = real && filters(real->type()) ? real->type() : ExchangeType::fanout;
    Changes& changes = exchanges_.try_emplace(exchange, exchange, type).first->second;
    changes.added.matches_integers_with_floats = changes.removed.matches_integers_with_floats =
        !real || real->matches_integers_with_floats;
    return changes;
}

Destination PendingBindings::stand_in_for(const BindingKey& key, const VirtualHost& vhost) {
    if (!key.to_queue) return {.exchange = &changes_of(key.destination, vhost).added};
    QueueEntry& queue = queues_[key.destination];
    queue.name = key.destination;
    return {.queue = &queue};
}

void PendingBindings::add(const MetadataCommand& command, const VirtualHost& vhost) {
    const auto note = [&](const auto& binding, bool is_bound) {
        const BindingKey key = identity_of(binding);
        Changes& changes = changes_of(binding.source, vhost);
        (is_bound ? changes.removed : changes.added).unbind(key);
        (is_bound ? changes.added : changes.removed).bind(key, stand_in_for(key, vhost));
    };
    if (const auto* const binding = std::get_if<PutBinding>(&command)) note(*binding, true);
    if (const auto* const deletion = std::get_if<DeleteBinding>(&command)) note(*deletion, false);
}

std::optional<bool> PendingBindings::will_be_bound(
    const Bytes& source, const BindingKey& key) const {
    const auto changes = exchanges_.find(source);
    if (changes == exchanges_.end()) return std::nullopt;
    if (changes->second.added.bindings().contains(key)) return true;
    if (changes->second.removed.bindings().contains(key)) return false;
    return std::nullopt;
}

/// A destination counts as removed even if a second binding still leads there.
void PendingBindings::apply_changes(
    const Exchange& exchange, const Message& message, std::span<const Bytes> more_keys,
    std::vector<Destination>& matches) const {
    const auto changes = exchanges_.find(exchange.name());
    if (changes == exchanges_.end()) return;
    std::vector<Destination> unbound;
    changes->second.removed.match(message, more_keys, 0, unbound);
    if (!unbound.empty() && !filters(exchange.type())) {
        // An exchange that chooses one binding may now choose any of the others.
        for (const auto& [key, to] : exchange.bindings()) matches.push_back(to);
    }
    std::set<std::pair<bool, ByteView>> gone;
    for (const Destination& to : unbound) gone.insert(identity_of(to));
    std::erase_if(matches, [&](const Destination& to) { return gone.contains(identity_of(to)); });
    changes->second.added.match(message, more_keys, 0, matches);
}

std::set<ByteView> PendingBindings::receivers_before(
    const Message& message, std::span<const Bytes> more_keys, const VirtualHost& vhost) {
    return find_receivers(message, vhost, [&](const Exchange& exchange, auto& matches) {
        exchange.match(message, more_keys, 0, matches);
    });
}

std::set<ByteView> PendingBindings::receivers_after(
    const Message& message, std::span<const Bytes> more_keys, const VirtualHost& vhost) const {
    return find_receivers(message, vhost, [&](const Exchange& exchange, auto& matches) {
        exchange.match(message, more_keys, 0, matches);
        apply_changes(exchange, message, more_keys, matches);
    });
}

}  // namespace lvt::broker
