#include "broker/client/topology.h"

#include <algorithm>

namespace lvt::api {

namespace {

using Kind = Topology::Kind;

/// The types of more queues are not remembered, but found out again.
constexpr std::size_t kKnownTypesMax = 10'000;

Topology::Key key_of(Kind kind, const Bytes& name) { return {kind, name, {}, {}, {}}; }

Topology::Key queue_binding_key(const auto& method) {
    const Bytes arguments(method.arguments.bytes());
    return {Kind::queue_binding, method.queue, method.exchange, method.routing_key, arguments};
}

Topology::Key exchange_binding_key(const auto& method) {
    const Bytes arguments(method.arguments.bytes());
    return {
        Kind::exchange_binding, method.destination, method.source, method.routing_key, arguments};
}

/// Returns true for a binding whose source is this exchange.
bool starts_at(const Topology::Key& key, const Bytes& exchange) {
    return std::get<0>(key) >= Kind::exchange_binding && std::get<2>(key) == exchange;
}

}  // namespace

void Topology::record(const amqp::Method& method, Milliseconds now) {
    if (const auto* const queue = std::get_if<amqp::QueueDeclare>(&method)) {
        if (!queue->passive) entries_[key_of(Kind::queue, queue->queue)] = method;
        note_use(queue->queue, now);
    } else if (const auto* const exchange = std::get_if<amqp::ExchangeDeclare>(&method)) {
        entries_[key_of(Kind::exchange, exchange->exchange)] = method;
    } else if (const auto* const bind = std::get_if<amqp::QueueBind>(&method)) {
        entries_[queue_binding_key(*bind)] = method;
    } else if (const auto* const link = std::get_if<amqp::ExchangeBind>(&method)) {
        entries_[exchange_binding_key(*link)] = method;
    } else if (const auto* const unbind = std::get_if<amqp::QueueUnbind>(&method)) {
        forget_bindings({queue_binding_key(*unbind)});
    } else if (const auto* const unlink = std::get_if<amqp::ExchangeUnbind>(&method)) {
        forget_bindings({exchange_binding_key(*unlink)});
    } else if (const auto* const old_queue = std::get_if<amqp::QueueDelete>(&method)) {
        forget_queue(old_queue->queue);
    } else if (const auto* const old_exchange = std::get_if<amqp::ExchangeDelete>(&method)) {
        forget_exchange(old_exchange->exchange);
    }
}

std::vector<amqp::Method> Topology::methods_of(const Bytes& queue) const {
    std::vector<amqp::Method> methods;
    for (const auto& [key, method] : entries_) {
        const Kind kind = std::get<0>(key);
        if ((kind != Kind::queue && kind != Kind::queue_binding) || std::get<1>(key) != queue)
            continue;
        if (const auto* const bind = std::get_if<amqp::QueueBind>(&method)) {
            const auto found = entries_.find(key_of(Kind::exchange, bind->exchange));
            if (found != entries_.end() &&
                std::get<amqp::ExchangeDeclare>(found->second).auto_delete)
                methods.push_back(found->second);
        }
        methods.push_back(method);
    }
    return methods;
}

void Topology::note_use(const Bytes& queue, Milliseconds now) {
    const amqp::QueueDeclare* const declare = find_queue(queue);
    const auto expires = declare ? declare->arguments.find("x-expires") : std::nullopt;
    if (const auto lifetime = expires ? expires->integer() : std::nullopt)
        expiries_[queue] = now + std::min(Milliseconds(*lifetime), Milliseconds::max() - now);
    else
        expiries_.erase(queue);
}

void Topology::forget_expired(Milliseconds now) {
    for (const auto& [queue, expiry] : std::map(expiries_))
        if (expiry <= now && !consumers_.contains(queue)) forget_queue(queue);
}

void Topology::remove_consumer(const Bytes& queue, Milliseconds now) {
    note_use(queue, now);
    if (--consumers_[queue] > 0) return;
    consumers_.erase(queue);
    if (is_auto_delete(queue)) forget_queue(queue);
}

Milliseconds Topology::backoff_of(const Bytes& queue) const {
    const amqp::QueueDeclare* const declare = find_queue(queue);
    const auto type = declare ? declare->arguments.find("x-delayed-retry-type") : std::nullopt;
    if (!type || (type->string() != "all" && type->string() != "failed")) return Milliseconds(0);
    const auto min = declare->arguments.find("x-delayed-retry-min");
    return Milliseconds(min ? min->integer().value_or(0) : 0);
}

bool Topology::is_auto_delete(const Bytes& queue) const {
    const amqp::QueueDeclare* const declare = find_queue(queue);
    return declare && declare->auto_delete;
}

bool Topology::is_transient(const Bytes& queue) const {
    const amqp::QueueDeclare* const declare = find_queue(queue);
    return declare && !declare->durable;
}

std::optional<bool> Topology::is_stream(const Bytes& queue) const {
    if (const auto found = streams_.find(queue); found != streams_.end()) return found->second;
    const amqp::QueueDeclare* const declare = find_queue(queue);
    if (!declare) return std::nullopt;
    const auto type = declare->arguments.find("x-queue-type");
    return type && type->string() == "stream";
}

void Topology::set_stream(const Bytes& queue, bool is_stream) {
    if (streams_.size() >= kKnownTypesMax) streams_.clear();
    streams_[queue] = is_stream;
}

void Topology::note_checked(const Bytes& exchange) {
    if (checked_exchanges_.size() >= kKnownTypesMax) checked_exchanges_.clear();
    checked_exchanges_.insert(exchange);
}

const amqp::QueueDeclare* Topology::find_queue(const Bytes& name) const {
    const auto found = entries_.find(key_of(Kind::queue, name));
    return found == entries_.end() ? nullptr : std::get_if<amqp::QueueDeclare>(&found->second);
}

Topology::Entries Topology::forget_queue(const Bytes& name) {
    streams_.erase(name);
    expiries_.erase(name);
    std::vector<Key> bindings;
    const auto end = entries_.lower_bound(key_of(Kind::queue_binding, name + '\0'));
    for (auto at = entries_.lower_bound(key_of(Kind::queue_binding, name)); at != end; ++at)
        bindings.push_back(at->first);
    Entries forgotten = forget_bindings(bindings);
    forgotten.insert(entries_.extract(key_of(Kind::queue, name)));
    return forgotten;
}

void Topology::remember(const Entries& entries, Milliseconds now) {
    for (const auto& [key, method] : entries) record(method, now);
}

Topology::Entries Topology::forget_exchange(const Bytes& name) {
    checked_exchanges_.erase(name);
    Entries forgotten;
    forgotten.insert(entries_.extract(key_of(Kind::exchange, name)));
    std::vector<Key> bindings;
    for (const auto& [key, method] : entries_) {
        const bool leads_here =
            std::get<0>(key) == Kind::exchange_binding && std::get<1>(key) == name;
        if (leads_here || starts_at(key, name)) bindings.push_back(key);
    }
    forgotten.merge(forget_bindings(bindings));
    return forgotten;
}

Topology::Entries Topology::forget_bindings(const std::vector<Key>& keys) {
    Entries forgotten;
    for (const Key& key : keys) {
        const Bytes& source = std::get<2>(key);
        const auto exchange = entries_.find(key_of(Kind::exchange, source));
        if (!forgotten.insert(entries_.extract(key)).inserted || exchange == entries_.end() ||
            !std::get<amqp::ExchangeDeclare>(exchange->second).auto_delete)
            continue;
        const auto keeps_it = [&source](const auto& entry) {
            return starts_at(entry.first, source);
        };
        if (std::ranges::none_of(entries_, keeps_it)) forgotten.merge(forget_exchange(source));
    }
    return forgotten;
}

}  // namespace lvt::api
