// Topology: what a client has declared and bound, and so repeats after a reconnect.
#pragma once

#include "protocol/amqp/method.h"

#include <map>
#include <optional>
#include <tuple>

namespace lvt::api {

class Topology {
public:
    enum class Kind : std::uint8_t { exchange, queue, exchange_binding, queue_binding };
    /// It has the name or destination, the source, the routing key, and the arguments. In the order
    /// of the keys, nothing precedes what it depends on.
    using Key = std::tuple<Kind, Bytes, Bytes, Bytes, Bytes>;
    using Entries = std::map<Key, amqp::Method>;

    /// Takes note of a method that has succeeded.
    void record(const amqp::Method& method);
    const Entries& entries() const { return entries_; }

    /// Counts a consumer. An auto-delete queue is forgotten with its last one.
    void add_consumer(const Bytes& queue) { ++consumers_[queue]; }
    void remove_consumer(const Bytes& queue);
    bool is_auto_delete(const Bytes& queue) const;

    /// Returns nothing if the type of the queue is unknown.
    std::optional<bool> is_stream(const Bytes& queue) const;
    void set_stream(const Bytes& queue, bool is_stream);

private:
    const amqp::QueueDeclare* find_queue(const Bytes& name) const;
    void forget_queue(const Bytes& name);
    void forget_exchange(const Bytes& name);

    Entries entries_;
    std::map<Bytes, std::size_t> consumers_;
    std::map<Bytes, bool> streams_;
};

}  // namespace lvt::api
