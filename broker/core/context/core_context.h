// CoreContext: the state that all components of the core share. It is plain data with a few
// one-line helpers.
#pragma once

#include "broker/core/api/core_options.h"
#include "broker/core/api/deprecated_uses.h"
#include "broker/core/api/storage_findings.h"
#include "broker/core/api/turn.h"
#include "broker/core/commit/commit_builder.h"
#include "broker/core/commit/waiters.h"
#include "broker/core/context/core_observer.h"
#include "broker/core/context/disk_credit.h"
#include "broker/core/context/event_log.h"
#include "broker/core/context/freed_ids.h"
#include "broker/core/context/message_clock.h"
#include "broker/core/context/own_queue_share.h"
#include "broker/core/context/pinned_memory.h"
#include "broker/core/context/turn_work.h"
#include "broker/core/queue/credit.h"
#include "broker/core/topology/shard_balancer.h"
#include "broker/core/topology/topology.h"
#include "protocol/base/clock.h"
#include "protocol/base/log_sink.h"
#include "protocol/base/random.h"

#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <vector>

namespace lvt::broker {

struct ClosedQueue {
    /// This names the closing, so that a late verdict cannot apply to another one.
    std::uint64_t token = 0;
    /// This node has learned of it at this monotonic time.
    Milliseconds since{0};
    bool is_reopening = false;
};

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
    /// Returns false while the node must neither handle its clients' input nor run its queues.
    bool serves() const { return now.monotonic < serves_until; }
    bool is_closed(const QueueEntry& queue) const { return closed_queues.contains(queue.uid); }
    bool is_any_closed(const Route& route) const {
        const auto is_closed_at = [this](const QueueEntry* one) { return is_closed(*one); };
        return !closed_queues.empty() && (std::ranges::any_of(route.elsewhere, is_closed_at) ||
                                          std::ranges::any_of(route.queues, [this](Queue* one) {
                                              return is_closed(one->entry);
                                          }));
    }
    /// Returns true if the message's publisher may have to wait: for an alarm, for the journal, or
    /// for disk space.
    bool is_short(const Message& message) const {
        return alarm.any() || commits.unsynced_bytes() > options.unsynced_bytes_max ||
               !disk.fits(message.charge());
    }
    /// Returns the wall clock without its steps (see MessageClock), in milliseconds since 1970.
    std::uint64_t wall_ms() const { return static_cast<std::uint64_t>(clock.at(now).count()); }
    std::uint64_t monotonic_ms() const { return static_cast<std::uint64_t>(now.monotonic.count()); }
    /// See MessageClock::elapsed().
    Milliseconds elapsed() const { return clock.elapsed(now); }
    EffectBatch& effects(LaneIndex lane) { return output.effects[lane]; }
    void wait(Waiter waiter) { waiters.add(std::move(waiter)); }
    /// Schedules the queue to run at the end of the turn, to deliver or drop messages.
    void list_to_run(Queue& queue) {
        if (queue.listed_to_run) return;
        queue.listed_to_run = true;
        queue.fresh_since = turn_began.value_or(clock.at(now));
        to_run.push_back(queue.uid);
    }
    /// Removes a message for good, because it was acknowledged, discarded or moved.
    void settle(Queue& queue, storage::Seq seq, const Message& message) {
        commits.settle(queue, seq, message, now.monotonic + options.state_interval);
    }

    CoreOptions options;
    ClusterNode node;
    Random& random;
    LogSink& log;
    Time now;
    MessageClock clock;
    /// This is the time at which the turn began. A message that has arrived in this turn does not
    /// expire before consumers have had a chance to get it.
    std::optional<Milliseconds> turn_began;
    /// The broker is about to stop.
    bool stopping = false;
    /// This is the monotonic end of the node's lease, or 0 if it is out of service. See Service.
    Milliseconds serves_until = Milliseconds::max();
    bool is_out_of_service = false;

    MessageGauge message_bytes = std::make_shared<MessageGauge::element_type>();
    /// This counts the publishes that wait in their channels. It must outlive the channels.
    std::uint64_t deferred_bytes = 0;
    /// A blocked connection has got a delivery in this turn, so it may publish a result.
    bool has_blocked_worker = false;
    /// This counts the bytes of unacknowledged messages. It must outlive the consumers.
    Credit all_unacked;
    BrokerStats stats;
    /// The queues count here the memory of the messages that wait for a delayed retry.
    std::uint64_t retry_bytes = 0;
    /// The streams count here the memory of their newest messages.
    std::uint64_t stream_bytes = 0;
    /// The queues count here the memory of their tables and of their deduplication IDs.
    std::uint64_t key_bytes = 0;
    /// It must outlive the queues.
    IdAccounts ids{key_bytes};
    FreedIds freed_ids;
    /// A commit that has passed its forecast is running, so no limit rejects its messages.
    bool is_forecast_accepted = false;
    /// The rights of these users have changed in this turn. See Revocations.
    std::set<Bytes> changed_users;
    StorageFindings findings;
    Topology topology;
    PinnedMemory pinned{topology, options.pinned_bytes_max, &key_bytes};
    EventLog events{topology};
    DeprecatedUses deprecated_uses;
    CommitBuilder commits;
    /// This ticket covers the last change of a durable definition. A cluster does not need it,
    /// because Raft commits a change before it is applied.
    Ticket topology_ticket;
    TurnOutput output;
    Waiters waiters;
    /// These queues have messages to deliver or drop. Some may be deleted or idle by now.
    Ring<storage::QueueUid> to_run;
    /// These channels need an ack barrier from a shard, and the first has waited since the time
    /// below. Some may be closed or finished by now.
    std::vector<ChannelKey> pending_acks;
    Milliseconds pending_acks_since{0};
    /// These channels wait for a shard leader (see LeaderWait). Some may be closed by now.
    std::vector<ChannelKey> awaiting_leader;
    /// These wait for the definitions (Sessions::wait_for_definitions). Some may be closed by now.
    std::vector<ChannelKey> awaiting_definitions;
    /// Nothing new may be sent to these queues, because they await a verdict. See QueueClosing.
    std::map<storage::QueueUid, ClosedQueue> closed_queues;
    /// Each shard has answered this node's publishes up to this mark. See PublishRetries.
    std::map<cluster::NodeId, std::uint64_t> answered_marks;
    /// This has the monotonic time when placement_for() first found each shard without a leader.
    std::map<cluster::NodeId, Milliseconds> leaderless_since;
    /// This node has begun to lead these shards, and some node has yet to report its consumers.
    std::set<cluster::NodeId> unreported_shards;
    ShardBalancer balancer;
    /// This counts the core's own work in this turn.
    TurnWork work;
    /// This counts the work that clients cause in this turn.
    TurnWork client_work;
    /// The core allocates the messages that it creates from this pool.
    MessagePool pool{message_bytes};
    AlarmState own_alarm;
    /// This combines the alarms of all nodes of the cluster.
    AlarmState alarm;
    DiskCredit disk{commits, options.disk_bytes};
    OwnQueueShare own_queues{options.disk_bytes};
    /// It is null without the test kit.
    CoreObserver* observer = nullptr;
    /// At least one virtual host is traced, or there is an observer.
    bool any_traced = false;
};

}  // namespace lvt::broker
