// Topology: all virtual hosts, exchanges, queues, bindings, users and permissions; changed by MetadataCommands alone.
#pragma once

#include "broker/auth/permissions.h"
#include "broker/auth/principal.h"
#include "broker/core/api/metadata_command.h"
#include "broker/core/topology/policy.h"
#include "broker/core/topology/users.h"
#include "broker/core/topology/virtual_host.h"

#include <map>
#include <memory>
#include <unordered_map>
#include <vector>

namespace lvt::broker {

/// The event virtual host has this exchange from the start. Any other gets it with the first
/// binding, so that a binding is applied alike on nodes whose settings differ.
inline constexpr ByteView kEventExchange = "amq.rabbitmq.event";

/// What is said of a virtual host beside what is in it.
struct VhostDefinitions {
    Policies policies;
    Policies operator_policies;
    /// See PutLimits.
    amqp::Table limits;
    Bytes description;
    std::vector<Bytes> tags;
    Bytes default_queue_type;
};

/// How much of the metadata group's log is in this state.
struct AppliedLog {
    std::uint64_t index = 0;
    bool seeded = false;
    struct Mark {
        std::uint64_t starts = 0;
        std::uint64_t number = 0;
    };
    /// Of each node's proposals.
    std::map<cluster::NodeId, Mark> marks;
};

/// A pure function of its commands: the same ones give the same state. Commands about what does not exist are ignored, puts of what
/// exists change what can change (users, permissions).
class Topology {
public:
    /// Whose topology it is: the queues of this node have their messages here. Before any queue is put.
    void set_node(cluster::NodeId node) { node_ = node; }
    cluster::NodeId node() const { return node_; }
    /// Must be called before the first command. Neither setting changes what commands define, so
    /// the nodes of a cluster may differ in them.
    void configure(const Compatibility& compatibility, ByteView event_vhost) {
        compatibility_ = compatibility;
        event_vhost_ = event_vhost;
    }
    const Compatibility& compatibility() const { return compatibility_; }
    /// Returns the virtual host whose kEventExchange gets this node's events, or null.
    VirtualHost* event_vhost() const {
        return event_vhost_.empty() ? nullptr : find_vhost(event_vhost_);
    }

    /// Octets of ready messages in memory, all queues together.
    std::uint64_t resident_bytes() const { return resident_bytes_; }
    std::uint64_t& resident_gauge() { return resident_bytes_; }
    /// Returns the memory of all definitions (see definition_size.h).
    std::uint64_t definition_bytes() const { return definition_bytes_; }
    /// Drops so many bindings to the queue, where it has many more. False where it has not: the rest is for DeleteQueue.
    bool unbind_most(QueueEntry& queue, std::size_t count);

    /// invalid where a permission is no regular expression; nothing is changed then. `orphaned` hears the names of auto-delete
    /// exchanges of that virtual host that lost their last binding; deleting them is a command of its own.
    Result<void> apply(const MetadataCommand& command, std::vector<Bytes>* orphaned = nullptr);

    VirtualHost* find_vhost(ByteView name) const;
    const User* find_user(ByteView name) const { return users_.find(name); }
    /// Returns no rights at all for a principal that has neither its own nor a record.
    const Rights& rights_of(const Principal& principal) const {
        return principal.rights ? *principal.rights : users_.rights_of(principal.user);
    }
    QueueEntry* find_entry(storage::QueueUid uid) const;
    /// Null also where its messages are at another node.
    Queue* find_queue(storage::QueueUid uid) const {
        const QueueEntry* const entry = find_entry(uid);
        return entry ? entry->here.get() : nullptr;
    }
    /// What this node's disk has of the queue; null: nothing is kept here.
    QueueRecord* find_record(storage::QueueUid uid) const;
    const std::map<Bytes, std::unique_ptr<VirtualHost>, std::less<>>& vhosts() const {
        return vhosts_;
    }
    const std::map<Bytes, User, std::less<>>& users() const { return users_.all(); }

    /// JSON, by name; see PutGlobalParameter.
    const std::map<Bytes, Bytes, std::less<>>& global_parameters() const {
        return global_parameters_;
    }

    /// All empty where there are none.
    const VhostDefinitions& definitions(ByteView vhost) const;
    /// Queues whose policy has changed since the last call: their settings are to be made anew.
    std::vector<storage::QueueUid> take_changed_queues() {
        return std::exchange(changed_queues_, {});
    }

    const AppliedLog& applied() const { return applied_; }
    /// Returns the level up to which the stored definitions are converted.
    FeatureLevel feature_level() const { return feature_level_; }
    /// Returns whether the applied log has reached `level`. It turns true at the same log index on
    /// all nodes, and before a node serves clients. A single node supports every level.
    bool supports(FeatureLevel level) const {
        return node_.value() == 0 || feature_level_ >= level;
    }

    // Shards. Who serves them is no definition: each node hears it by itself.

    const std::map<cluster::NodeId, ShardPlace>& shards() const { return shards_; }
    /// Where it is this node, its queues have their part that serves here, made of what the disk has; else they lose it, and nobody may
    /// hold on to it.
    void set_server(cluster::NodeId shard, cluster::NodeId node);
    /// For listings.
    void note_member(cluster::NodeId node, const Bytes& name, bool online);
    /// Whose word counts in the shard.
    void note_voters(cluster::NodeId shard, const std::vector<cluster::NodeId>& voters);
    /// Until when no other node serves it. False: this one may have gone on all the time.
    bool note_surely_served(cluster::NodeId shard, Milliseconds until, Milliseconds now);
    void note_attaching(cluster::NodeId shard, bool attaching) {
        shards_.at(shard).attaching = attaching;
    }
    /// This node's commits hold the shard's log up to `index`.
    void note_shard(cluster::NodeId shard, std::uint64_t index) {
        applied_.marks[shard] = {0, index};
    }

    /// Calls visit(Queue&) for every queue whose messages are here, delay queues included, always in the same order.
    template <class Visit>
    void for_each_queue(Visit&& visit) const {
        for_each_entry([&](const QueueEntry& entry) {
            if (entry.here) visit(*entry.here);
        });
    }
    /// Calls visit(QueueEntry&) for every queue, in that order.
    template <class Visit>
    void for_each_entry(Visit&& visit) const {
        for (const auto& [vhost_name, vhost] : vhosts_) {
            for (const auto& [name, queue] : vhost->queues()) visit(*queue);
            for (const auto& [name, exchange] : vhost->exchanges()) {
                for (const auto& queue : exchange->delay_queues) visit(*queue);
            }
        }
    }

    /// Changes with every command: what was cached of routes and permissions before is void.
    std::uint64_t epoch() const { return epoch_; }
    /// Changes with what decides which queues are to move into a shard (queue_migration.h).
    std::uint64_t placement_epoch() const { return placement_epoch_; }
    /// No queue ever had this uid.
    storage::QueueUid next_queue_uid() const { return storage::QueueUid(queue_uid_max_ + 1); }
    void reserve_queue_uids(storage::QueueUid up_to);
    /// Above all others: of queues that no other node knows (delay queues of a cluster's nodes).
    static constexpr std::uint64_t kPrivateQueueUid = std::uint64_t{1} << 63;

    /// Commands that make the part of it that survives a restart: exclusive queues, transient exchanges and queues and their bindings
    /// are left out.
    std::vector<MetadataCommand> durable_commands() const { return commands(false); }
    /// Commands that make all of it, the log's marks included.
    std::vector<MetadataCommand> cluster_commands() const;

private:
    Result<void> apply_one(const PutVhost& command);
    Result<void> apply_one(const DeleteVhost& command);
    Result<void> apply_one(const PutExchange& command);
    Result<void> apply_one(const DeleteExchange& command);
    Result<void> apply_one(const PutQueue& command);
    void move_in(QueueEntry& queue, cluster::NodeId home);
    /// Gives the queue of a member that has set its data aside to that member's new identity.
    void move_to_node(QueueEntry& queue, cluster::NodeId home);
    /// A queue comes or goes. Those of a shard, and those that cannot move into one, do not count.
    void note_placement(const QueueEntry& queue) {
        if (queue.persistent && !queue.replicated) ++placement_epoch_;
    }
    Result<void> apply_one(const DeleteQueue& command);
    Result<void> apply_one(const PutBinding& command);
    Result<void> apply_one(const DeleteBinding& command);
    Result<void> apply_one(const PutDelayQueue& command);

    // Policies, topic permissions, limits and descriptions.
    Result<void> apply_one(const PutPolicy& command);
    Result<void> apply_one(const DeletePolicy& command);
    Result<void> apply_one(const PutLimits& command);
    Result<void> apply_one(const DescribeVhost& command);
    Result<void> apply_one(const PutGlobalParameter& command);
    Result<void> apply_one(const DeleteGlobalParameter& command);
    Result<void> apply_one(const NoteApplied& command);
    Result<void> apply_one(const BeginSeed& command);
    Result<void> apply_one(const ForgetNode& command);
    Result<void> apply_one(const BeginRun& command);
    Result<void> apply_one(const FoundShards& command);
    Result<void> apply_one(const ChangeShard& command);
    Result<void> apply_one(const RaiseFeatureLevel& command);
    std::vector<MetadataCommand> commands(bool all) const;
    /// True where its merged definition has changed.
    bool refresh_policy(QueueEntry& queue);
    void refresh_policy(Exchange& exchange, ByteView vhost);
    /// Refreshes the queues and exchanges that the policy's pattern matches.
    void refresh_policies(VirtualHost& vhost, const Policy& policy);
    /// Lists a queue as changed if the parameter has its SQS attributes.
    void note_attributes(ByteView global_name);
    void append_definitions(ByteView vhost, std::vector<MetadataCommand>& out) const;

    void drop_bindings_to(const std::vector<Exchange*>& sources, Destination destination);
    void note_orphan(const Exchange& exchange);
    void predeclare(VirtualHost& vhost, ByteView name, ExchangeType type, bool internal);

    /// Makes the part of a queue that has messages and consumers, where they are here.
    Queue* make_here(QueueEntry& entry);
    /// Does nothing unless the home of the queue is a shard.
    void attach_to_shard(QueueEntry& queue);
    void unregister(const QueueEntry& queue);

    /// 0: the broker belongs to no cluster.
    cluster::NodeId node_;
    Compatibility compatibility_;
    Bytes event_vhost_;
    // Before the queues, which count in them to their end.
    std::uint64_t resident_bytes_ = 0;
    std::uint64_t definition_bytes_ = 0;
    std::map<Bytes, std::unique_ptr<VirtualHost>, std::less<>> vhosts_;
    Users users_;
    std::map<Bytes, VhostDefinitions, std::less<>> vhost_definitions_;
    std::map<Bytes, Bytes, std::less<>> global_parameters_;
    AppliedLog applied_;
    FeatureLevel feature_level_ = FeatureLevel::v0_2;
    std::map<cluster::NodeId, ShardPlace> shards_;
    std::vector<storage::QueueUid> changed_queues_;
    std::unordered_map<storage::QueueUid, QueueEntry*> queues_by_uid_;
    std::uint64_t epoch_ = 1;
    std::uint64_t placement_epoch_ = 1;
    std::uint64_t queue_uid_max_ = 0;
    std::vector<Bytes>* orphaned_ = nullptr;
};

/// What declares the queue as it is, where it is.
PutQueue definition_of(const QueueEntry& queue);

/// Both ends are there after a restart, so the binding is.
bool binding_is_durable(const Exchange& source, const Destination& destination);

}  // namespace lvt::broker
