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

    /// Applies a validated command. `client` is the requesting session, or null if it is not local.
    void define(MetadataCommand& command, SessionState* client = nullptr);
    /// Converts the definitions and stores their new level, unless they have reached it.
    void raise_level(FeatureLevel level);
    /// Validates and applies the commands in order, and stops at the first invalid one.
    AdminReply define_all(ChangeDefinitions& request, SessionState* client = nullptr);
    /// Applies the command to the topology, and writes it to the journal if it is `durable` or the
    /// node is clustered. Auto-delete exchanges that lose their last binding are deleted too.
    void change(const MetadataCommand& command, bool durable);

    void drop_queue(QueueEntry& entry);
    /// Starts the shard's queues, because this node has become its leader.
    void start_shard_queues(cluster::NodeId shard);
    /// Stops the shard's queues, because this node has lost its leadership.
    void stop_shard_queues(cluster::NodeId shard);
    /// Returns the exclusive queues whose connection closed before the cluster had created them.
    std::vector<storage::QueueUid> take_ownerless() { return std::exchange(ownerless_, {}); }
    /// Drops the queue's earlier TTLs, once the current TTL applies to all of its messages.
    void forget_ttls(Queue& queue);
    /// Stores the difference between the MessageClock and the wall clock for the next start.
    void store_clock(Milliseconds correction);
    void apply_changed_policies();
    /// Pauses or resumes deliveries to the queue's consumers. The setting survives a restart.
    void pause(Queue& queue, bool paused);
    /// Returns the command that pauses or resumes the queue on every node that may lead it.
    static MetadataCommand pausing(storage::QueueUid queue, bool paused);

    /// Returns the definitions that an empty broker starts with.
    std::vector<MetadataCommand> defaults();
    /// Rebuilds the state that follows from the definitions, at the end of recovery.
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
    /// Removes all references to the queue. Returns the channels whose basic.get waits for it.
    std::vector<ChannelKey> forget(Queue& queue);
    void resume(const std::vector<ChannelKey>& channels);
    /// Keeps the previous TTL `before` for the messages that are in the queue, also across a
    /// restart.
    void keep_ttl(Queue& queue, MessageTtl before);
    /// Applies the change locally, or proposes it to all nodes if the queue is replicated.
    void keep(const QueueEntry& queue, MetadataCommand command);
    /// Sends the parameters of a queue that has become replicated to all nodes.
    void share_parameters(const QueueEntry& queue);
    void forget_parameters(storage::QueueUid queue);
    void restore_queue_parameters();
    /// Records that a queue is closed, if the parameter says so.
    void note_closing(ByteView name, ByteView value);
    void restore(const QueueParameterName& name, const Bytes& value);
    void set_paused(Queue& queue, bool paused);
    /// Creates the delay queue of a delayed exchange that has none.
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
    /// The session that requested the change being applied, or null.
    SessionState* client_ = nullptr;
    std::vector<storage::QueueUid> ownerless_;
    /// The queue that the last PutQueue created, or 0 if that queue existed already.
    storage::QueueUid made_;
};

}  // namespace lvt::broker
