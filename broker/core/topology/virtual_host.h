// VirtualHost: a namespace of exchanges and queues, and the routing between them.
#pragma once

#include "broker/core/queue/queue.h"
#include "broker/core/topology/exchange.h"

#include <map>
#include <memory>
#include <set>
#include <span>
#include <vector>

namespace lvt::broker {

/// Returns true if the queue stores a message whatever its delivery mode.
inline bool stores_all(const QueueEntry& queue) {
    return queue.replicated || queue.settings.type != QueueType::classic;
}

/// Where a message goes.
struct Route {
    std::vector<Queue*> queues;
    /// Those of other nodes.
    std::vector<QueueEntry*> elsewhere;
    /// Of the exchange that the message was published to; null: it is gone.
    ExchangeStats* stats = nullptr;
    /// It depends on exchange and routing key alone, so it may be kept until the topology's epoch changes.
    bool cacheable = true;
    /// Exchanges and bindings that were looked at for it.
    std::size_t passed = 0;
    /// An alternate exchange may get the message if these queues are deleted.
    bool has_alternate = false;

    void add(QueueEntry& queue) {
        if (queue.here)
            queues.push_back(queue.here.get());
        else
            elsewhere.push_back(&queue);
    }
    void clear() {
        queues.clear();
        elsewhere.clear();
        has_alternate = false;
    }
    std::size_t size() const { return queues.size() + elsewhere.size(); }
    bool empty() const { return size() == 0; }
    bool has_replicated_here() const {
        for (const Queue* const queue : queues)
            if (queue->entry.replicated) return true;
        return false;
    }
    /// Returns true if the message is stored whatever its delivery mode. Quorum queues, streams
    /// and replicated queues store all messages, and a delay queue may pass its messages to them.
    bool keeps_all() const {
        for (const Queue* const queue : queues)
            if (stores_all(queue->entry) || queue->delayed) return true;
        for (const QueueEntry* const queue : elsewhere)
            if (stores_all(*queue)) return true;
        return false;
    }
};

class VirtualHost {
public:
    explicit VirtualHost(Bytes name) : name_(std::move(name)) {}

    const Bytes& name() const { return name_; }
    Exchange* find_exchange(ByteView name) const;
    QueueEntry* find_queue(ByteView name) const;
    /// By name, ascending.
    const std::map<Bytes, std::unique_ptr<Exchange>, std::less<>>& exchanges() const {
        return exchanges_;
    }
    const std::map<Bytes, std::unique_ptr<QueueEntry>, std::less<>>& queues() const {
        return queues_;
    }
    /// Returns the number of its queues in the shard, including delay queues.
    std::size_t queues_in(cluster::NodeId shard) const {
        const auto found = queues_by_shard_.find(shard);
        return found == queues_by_shard_.end() ? 0 : found->second;
    }

    /// Null `exchange`: the default exchange, where the routing key is a queue's name. Each queue at most once. `more_keys`: routing keys
    /// beside the message's own (CC and BCC). An exchange that knows no destination hands the message to its alternate exchange.
    void route(
        Exchange* exchange, const Message& message, Route& out,
        std::span<const Bytes> more_keys = {});

    /// The firehose is on: its amq.rabbitmq.trace hears of every message. Not kept over a restart.
    bool tracing = false;

    VhostStats stats;
    ExchangeStats default_exchange_stats;
    /// Before the queues, which count in it to their end.
    QueueTotals totals;
    /// The same of what exchanges keep back, which no queue has yet.
    QueueTotals delayed_totals;
    /// Connections that are open to it.
    std::set<const SessionState*> sessions;
    Sampled sampled;
    Sampled default_exchange_sampled;

private:
    friend class Topology;

    Bytes name_;
    std::map<Bytes, std::unique_ptr<Exchange>, std::less<>> exchanges_;
    std::map<Bytes, std::unique_ptr<QueueEntry>, std::less<>> queues_;
    std::map<cluster::NodeId, std::size_t> queues_by_shard_;
    std::uint64_t route_mark_ = 0;
    std::vector<Destination> destinations_;  // reused from route to route
};

}  // namespace lvt::broker
