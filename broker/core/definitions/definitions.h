// Definitions: applies a change of the topology with all its consequences. It closes connections,
// cancels consumers, updates the settings of queues, and writes the change to the journal.
#pragma once

#include "broker/core/delivery/dispatcher.h"
#include "broker/core/topology/queue_parameter.h"

namespace lvt::broker {

class ClientLimits;
class ConsumerFailover;
class Consumers;
class Proposals;
class QueueLimits;
class Sessions;

class Definitions {
public:
    Definitions(
        CoreContext& core, Sessions& sessions, ClientLimits& client_limits, Consumers& consumers,
        QueueLimits& queue_limits, Dispatcher& dispatcher, ConsumerFailover& consumer_failover,
        Proposals& proposals)
        : core_(core),
          sessions_(sessions),
          client_limits_(client_limits),
          consumers_(consumers),
          queue_limits_(queue_limits),
          dispatcher_(dispatcher),
          consumer_failover_(consumer_failover),
          proposals_(proposals) {}

    /// Carries out what was found sound. `client`: who asks for it; null: nobody who is connected here.
    void define(MetadataCommand& command, SessionState* client = nullptr);
    /// All of them, up to one that cannot be made.
    AdminReply define_all(ChangeDefinitions& request, SessionState* client = nullptr);
    /// Applies it, and puts it into the journal where `durable`, or where it is a cluster's. Auto-delete exchanges that it orphans go too.
    void change(const MetadataCommand& command, bool durable);

    void drop_queue(QueueEntry& entry);
    /// This node serves the shard's queues from here on.
    void take_over(cluster::NodeId shard);
    /// It does no more.
    void let_go(cluster::NodeId shard);
    /// Exclusive queues whose connection had gone when the cluster came to make them.
    std::vector<storage::QueueUid> take_ownerless() { return std::exchange(ownerless_, {}); }
    /// Their time to live has held for all messages that are there.
    void forget_ttls(Queue& queue);
    void apply_changed_policies();
    /// Its consumers get nothing, over a restart too; false: they do again.
    void pause(Queue& queue, bool paused);
    /// The same, for all nodes that may serve it.
    static MetadataCommand pausing(storage::QueueUid queue, bool paused);

    /// What a blank broker begins with.
    std::vector<MetadataCommand> defaults();
    /// The end of a start: what follows from the definitions.
    void restore();

private:
    template <class Command>
    void carry_out(Command& command);
    void carry_out(DeleteVhost& command);
    void carry_out(DeleteUser& command);
    void carry_out(PutLimits& command);
    void carry_out(PutExchange& command);
    void carry_out(DeleteExchange& command);
    void carry_out(PutDelayQueue& command);
    void carry_out(PutQueue& command);
    void carry_out(DeleteQueue& command);
    void carry_out(PutBinding& command);
    void carry_out(PutGlobalParameter& command);
    void carry_out(DeleteGlobalParameter& command);
    void carry_out(DeleteBinding& command);
    void carry_out(BeginSeed& command);
    void carry_out(ForgetNode& command);
    void carry_out(BeginRun& command);
    void drop_consumers(Queue& queue);
    /// Nobody holds on to it any more. Answers whose basic.get waits for it.
    std::vector<ChannelKey> forget(Queue& queue);
    void resume(const std::vector<ChannelKey>& channels);
    /// `before` was its time to live until now: what waits keeps it, over a restart too.
    void keep_ttl(Queue& queue, MessageTtl before);
    /// Makes the change here, or at all nodes where another one may come to serve the queue.
    void keep(const QueueEntry& queue, MetadataCommand command);
    /// It has become a replicated one.
    void share_parameters(const QueueEntry& queue);
    void forget_parameters(storage::QueueUid queue);
    void restore_queue_parameters();
    void restore(const QueueParameterName& name, const Bytes& value);
    void set_paused(Queue& queue, bool paused);
    /// Where the exchange is to have one and has none.
    void make_delay_queue(const Exchange& exchange, const Bytes& vhost);
    void forget_delay_queue(const Exchange& exchange);

    CoreContext& core_;
    Sessions& sessions_;
    ClientLimits& client_limits_;
    Consumers& consumers_;
    QueueLimits& queue_limits_;
    Dispatcher& dispatcher_;
    ConsumerFailover& consumer_failover_;
    Proposals& proposals_;
    /// Of the change that is being made.
    SessionState* client_ = nullptr;
    std::vector<storage::QueueUid> ownerless_;
    /// By the last PutQueue; none: it was there.
    storage::QueueUid made_;
};

}  // namespace lvt::broker
