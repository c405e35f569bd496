// Topology: what a client has declared and bound, and so repeats after a reconnect.
#pragma once

#include "protocol/amqp/method.h"
#include "protocol/base/clock.h"

#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <vector>

namespace lvt::api {

class Topology {
public:
    enum class Kind : std::uint8_t { exchange, queue, exchange_binding, queue_binding };
    /// It has the name or destination, the source, the routing key, and the arguments. In the order
    /// of the keys, nothing precedes what it depends on.
    using Key = std::tuple<Kind, Bytes, Bytes, Bytes, Bytes>;
    using Entries = std::map<Key, amqp::Method>;

    /// Takes note of a method that has succeeded.
    void record(const amqp::Method& method, Milliseconds now);
    /// The client has done something that restarts the queue's x-expires.
    void note_use(const Bytes& queue, Milliseconds now);
    /// Forgets the queues that the client has not used for their x-expires.
    void forget_expired(Milliseconds now);
    /// Forgets the queue and what exists only for it, and returns all that.
    Entries forget_queue(const Bytes& name);
    /// Undoes forget_queue().
    void remember(const Entries& entries, Milliseconds now);
    const Entries& entries() const { return entries_; }

    /// Returns the declaration of the queue, followed by its bindings. An auto-delete exchange may
    /// have gone with the queue, so its declaration precedes its binding.
    std::vector<amqp::Method> methods_of(const Bytes& queue) const;

    /// Counts a consumer. An auto-delete queue is forgotten with its last one.
    void add_consumer(const Bytes& queue) { ++consumers_[queue]; }
    void remove_consumer(const Bytes& queue, Milliseconds now);
    /// Returns null unless the client has declared the queue.
    const amqp::QueueDeclare* find_queue(const Bytes& name) const;
    /// Returns the least delay after a failure with which the client has declared the queue, or 0.
    Milliseconds backoff_of(const Bytes& queue) const;
    /// These two return false for a queue that the client has not declared.
    bool is_auto_delete(const Bytes& queue) const;
    bool is_transient(const Bytes& queue) const;
    /// It is also true for a queue that this client has not declared.
    bool may_be_auto_delete(const Bytes& queue) const {
        return !find_queue(queue) || is_auto_delete(queue);
    }

    /// Returns nothing if the type of the queue is unknown.
    std::optional<bool> is_stream(const Bytes& queue) const;
    void set_stream(const Bytes& queue, bool is_stream);

    /// These remember the exchanges that a commit has found to exist.
    bool is_checked(const Bytes& exchange) const { return checked_exchanges_.contains(exchange); }
    void note_checked(const Bytes& exchange);
    void forget_checked_exchanges() { checked_exchanges_.clear(); }

private:
    /// These two return what they have forgotten.
    Entries forget_exchange(const Bytes& name);
    /// Also forgets each auto-delete exchange that loses its last binding.
    Entries forget_bindings(const std::vector<Key>& keys);

    Entries entries_;
    std::map<Bytes, std::size_t> consumers_;
    std::map<Bytes, bool> streams_;
    std::set<Bytes> checked_exchanges_;
    /// A queue with x-expires is deleted at this time, unless it has a consumer.
    std::map<Bytes, Milliseconds> expiries_;
};

}  // namespace lvt::api
