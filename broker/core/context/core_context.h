// CoreContext: the state that all components of the core share. It is plain data with a few
// one-line helpers.
#pragma once

#include "broker/core/api/core_options.h"
#include "broker/core/api/deprecated_uses.h"
#include "broker/core/api/storage_findings.h"
#include "broker/core/api/turn.h"
#include "broker/core/commit/commit_builder.h"
#include "broker/core/commit/waiters.h"
#include "broker/core/context/event_log.h"
#include "broker/core/context/message_clock.h"
#include "broker/core/context/turn_work.h"
#include "broker/core/queue/credit.h"
#include "broker/core/topology/shard_balancer.h"
#include "broker/core/topology/topology.h"
#include "protocol/base/clock.h"
#include "protocol/base/log_sink.h"
#include "protocol/base/random.h"

#include <map>
#include <optional>
#include <vector>

namespace lvt::broker {

struct CoreContext {
    CoreContext(CoreOptions core_options, Random& core_random, LogSink& core_log)
        : options(std::move(core_options)),
          random(core_random),
          log(core_log),
          commits(options.durable) {
        all_unacked.limit = options.unacked_bytes_max;
        topology.configure(options.compatibility, options.features.event_vhost);
    }
    CoreContext(const CoreContext&) = delete;
    CoreContext& operator=(const CoreContext&) = delete;

    bool clustered() const { return node.id.value() != 0; }
    /// Publishers may have to wait: an alarm is on, or the disk is behind.
    bool is_short() const {
        return alarm.any() || commits.unsynced_bytes() > options.unsynced_bytes_max;
    }
    /// Returns the wall clock without its steps (see MessageClock), in milliseconds since 1970.
    std::uint64_t wall_ms() const { return static_cast<std::uint64_t>(clock.at(now).count()); }
    EffectBatch& effects(LaneIndex lane) { return output.effects[lane]; }
    void wait(Waiter waiter) { waiters.add(std::move(waiter)); }
    /// The queue has something to hand out or to give up: it has its turn at the end of the core's.
    void list_to_run(Queue& queue) {
        if (queue.listed_to_run) return;
        queue.listed_to_run = true;
        queue.fresh_since = turn_began.value_or(clock.at(now));
        to_run.push_back(queue.uid);
    }
    /// The message is done with: acked, discarded, moved.
    void settle(Queue& queue, storage::Seq seq, const Message& message) {
        commits.settle(queue, seq, message, now.monotonic + options.state_interval);
    }

    CoreOptions options;
    ClusterNode node;
    Random& random;
    LogSink& log;
    Time now;
    MessageClock clock;
    /// Wall clock when the turn began: what came in this turn has not expired before consumers had their chance.
    std::optional<Milliseconds> turn_began;
    /// The broker is about to end.
    bool stopping = false;

    /// What clients have in hand, in octets; before the consumers, which count in it.
    Credit all_unacked;
    BrokerStats stats;
    /// The memory of the messages that wait for a delayed retry. The queues count in it.
    std::uint64_t retry_bytes = 0;
    StorageFindings findings;
    Topology topology;
    EventLog events{topology};
    DeprecatedUses deprecated_uses;
    CommitBuilder commits;
    /// With the last change of what survives a restart. In a cluster the group has it before it is made.
    Ticket topology_ticket;
    TurnOutput output;
    Waiters waiters;
    /// Queues with something to hand out or to give up; some may be gone or done by now.
    Ring<storage::QueueUid> to_run;
    /// Channels for which shards are to be asked for a receipt, and since when the first one waits. Some may be gone or done by now.
    std::vector<ChannelKey> pending_acks;
    Milliseconds pending_acks_since{0};
    /// The channels that wait for a shard leader (see LeaderWait). Some may be closed by now.
    std::vector<ChannelKey> awaiting_leader;
    /// The monotonic time when home_for() first found each shard without a leader.
    std::map<cluster::NodeId, Milliseconds> leaderless_since;
    ShardBalancer balancer;
    /// What the core does by itself in this turn ...
    TurnWork work;
    /// ... and what clients ask for.
    TurnWork client_work;
    /// For messages that the core makes.
    MessagePool pool;
    /// Of any node of the cluster.
    AlarmState alarm;
    /// Any virtual host is traced.
    bool any_traced = false;
    /// Every node of the cluster knows Replicate::policy, and shards beside its first one.
    bool all_replicate_by_policy = false;
};

}  // namespace lvt::broker
