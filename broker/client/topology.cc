#include "broker/client/topology.h"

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

}  // namespace

void Topology::record(const amqp::Method& method) {
    if (const auto* const queue = std::get_if<amqp::QueueDeclare>(&method)) {
        if (!queue->passive) entries_[key_of(Kind::queue, queue->queue)] = method;
    } else if (const auto* const exchange = std::get_if<amqp::ExchangeDeclare>(&method)) {
        entries_[key_of(Kind::exchange, exchange->exchange)] = method;
    } else if (const auto* const bind = std::get_if<amqp::QueueBind>(&method)) {
        entries_[queue_binding_key(*bind)] = method;
    } else if (const auto* const link = std::get_if<amqp::ExchangeBind>(&method)) {
        entries_[exchange_binding_key(*link)] = method;
    } else if (const auto* const unbind = std::get_if<amqp::QueueUnbind>(&method)) {
        entries_.erase(queue_binding_key(*unbind));
    } else if (const auto* const unlink = std::get_if<amqp::ExchangeUnbind>(&method)) {
        entries_.erase(exchange_binding_key(*unlink));
    } else if (const auto* const old_queue = std::get_if<amqp::QueueDelete>(&method)) {
        forget_queue(old_queue->queue);
    } else if (const auto* const old_exchange = std::get_if<amqp::ExchangeDelete>(&method)) {
        forget_exchange(old_exchange->exchange);
    }
}

void Topology::remove_consumer(const Bytes& queue) {
    if (--consumers_[queue] > 0) return;
    consumers_.erase(queue);
    if (is_auto_delete(queue)) forget_queue(queue);
}

bool Topology::is_auto_delete(const Bytes& queue) const {
    const amqp::QueueDeclare* const declare = find_queue(queue);
    return declare && declare->auto_delete;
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

const amqp::QueueDeclare* Topology::find_queue(const Bytes& name) const {
    const auto found = entries_.find(key_of(Kind::queue, name));
    return found == entries_.end() ? nullptr : std::get_if<amqp::QueueDeclare>(&found->second);
}

void Topology::forget_queue(const Bytes& name) {
    streams_.erase(name);
    entries_.erase(key_of(Kind::queue, name));
    entries_.erase(
        entries_.lower_bound(key_of(Kind::queue_binding, name)),
        entries_.lower_bound(key_of(Kind::queue_binding, name + '\0')));
}

void Topology::forget_exchange(const Bytes& name) {
    std::erase_if(entries_, [&](const Entries::value_type& entry) {
        const Kind kind = std::get<0>(entry.first);
        const bool names_exchange = kind == Kind::exchange || kind == Kind::exchange_binding;
        const bool is_binding = kind == Kind::exchange_binding || kind == Kind::queue_binding;
        return (names_exchange && std::get<1>(entry.first) == name) ||
               (is_binding && std::get<2>(entry.first) == name);
    });
}

}  // namespace lvt::api
