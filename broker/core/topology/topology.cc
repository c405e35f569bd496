#include "broker/core/topology/topology.h"

#include "broker/core/api/retired_shards.h"
#include "broker/core/topology/definition_size.h"
#include "broker/core/topology/queue_arguments.h"
#include "broker/core/topology/queue_attributes.h"
#include "broker/core/topology/vhost_parameter.h"

#include <algorithm>
#include <array>
#include <ranges>
#include <unordered_set>

namespace lvt::broker {
namespace {

struct Predeclared {
    const char* name;
    ExchangeType type;
    bool internal;
};
/// Every virtual host has these.
constexpr std::array<Predeclared, 6> kPredeclared = {{
    {"amq.direct", ExchangeType::direct, false},
    {"amq.fanout", ExchangeType::fanout, false},
    {"amq.headers", ExchangeType::headers, false},
    {"amq.match", ExchangeType::headers, false},
    {"amq.rabbitmq.trace", ExchangeType::topic, true},
    {"amq.topic", ExchangeType::topic, false},
}};

}  // namespace

bool binding_is_durable(const Exchange& source, const Destination& destination) {
    return source.durable &&
           (destination.queue ? destination.queue->persistent : destination.exchange->durable);
}

PutQueue definition_of(const QueueEntry& queue) {
    return {
        queue.vhost->name(),
        queue.name,
        queue.uid,
        queue.durable,
        queue.auto_delete,
        queue.exclusive,
        queue.arguments,
        queue.home,
        false,
        queue.is_stream};
}

Result<void> Topology::apply(const MetadataCommand& command, std::vector<Bytes>* orphaned) {
    orphaned_ = orphaned;
    ++epoch_;
    definition_bytes_ -= size_in_reach(*this, command);
    Result<void> applied = std::visit(
        [&](const auto& c) -> Result<void> {
            if constexpr (requires { users_.apply(c); }) {
                if constexpr (requires { c.vhost; }) {
                    if (!find_vhost(c.vhost)) return {};
                }
                return users_.apply(c);
            } else {
                return apply_one(c);
            }
        },
        command);
    definition_bytes_ += size_in_reach(*this, command);
    return applied;
}

VirtualHost* Topology::find_vhost(ByteView name) const {
    const auto found = vhosts_.find(name);
    return found == vhosts_.end() ? nullptr : found->second.get();
}

QueueEntry* Topology::find_entry(storage::QueueUid uid) const {
    const auto found = queues_by_uid_.find(uid);
    return found == queues_by_uid_.end() ? nullptr : found->second;
}

void Topology::reserve_queue_uids(storage::QueueUid up_to) {
    if (up_to.value() < kPrivateQueueUid) queue_uid_max_ = std::max(queue_uid_max_, up_to.value());
}

Result<void> Topology::apply_one(const PutVhost& command) {
    auto& vhost = vhosts_[command.name];
    if (vhost) return {};
    vhost = std::make_unique<VirtualHost>(command.name);
    for (const Predeclared& one : kPredeclared)
        predeclare(*vhost, one.name, one.type, one.internal);
    if (vhost.get() == event_vhost()) predeclare(*vhost, kEventExchange, ExchangeType::topic, true);
    return {};
}

void Topology::predeclare(VirtualHost& vhost, ByteView name, ExchangeType type, bool internal) {
    auto exchange = std::make_unique<Exchange>(Bytes(name), type);
    exchange->durable = true;
    exchange->internal = internal;
    exchange->predeclared = true;
    exchange->matches_integers_with_floats = compatibility_.matches_integers_with_floats;
    vhost.exchanges_.emplace(name, std::move(exchange));
}

Result<void> Topology::apply_one(const DeleteVhost& command) {
    const auto found = vhosts_.find(command.name);
    if (found == vhosts_.end()) return {};
    for (const auto& [name, queue] : found->second->queues_) unregister(*queue);
    for (const auto& [name, exchange] : found->second->exchanges_) {
        for (const auto& queue : exchange->delay_queues) unregister(*queue);
    }
    vhosts_.erase(found);
    ++placement_epoch_;
    vhost_definitions_.erase(command.name);
    users_.forget_vhost(command.name);
    return {};
}

Result<void> Topology::apply_one(const PutExchange& command) {
    VirtualHost* const vhost = find_vhost(command.vhost);
    const auto type = routing_type(command.type, command.arguments);
    if (!vhost || !type || vhost->find_exchange(command.name)) return {};
    auto exchange = std::make_unique<Exchange>(command.name, *type);
    exchange->created_in = epoch_;
    exchange->durable = command.durable;
    exchange->auto_delete = command.auto_delete;
    exchange->internal = command.internal;
    exchange->matches_integers_with_floats = compatibility_.matches_integers_with_floats;
    exchange->delays = command.type == kDelayedMessageType;
    exchange->arguments = command.arguments;
    exchange->memory.add(definition_bytes_, exchange_size(command));
    refresh_policy(*exchange, command.vhost);
    vhost->exchanges_.emplace(command.name, std::move(exchange));
    return {};
}

Result<void> Topology::apply_one(const DeleteExchange& command) {
    VirtualHost* const vhost = find_vhost(command.vhost);
    Exchange* const exchange = vhost ? vhost->find_exchange(command.name) : nullptr;
    if (!exchange) return {};
    drop_bindings_to(exchange->bound_from, Destination{nullptr, exchange});
    for (const auto& [key, destination] : exchange->bindings()) {
        auto& from =
            destination.queue ? destination.queue->bound_from : destination.exchange->bound_from;
        from.erase(std::find(from.begin(), from.end(), exchange));
    }
    for (const auto& queue : exchange->delay_queues) unregister(*queue);
    vhost->exchanges_.erase(vhost->exchanges_.find(command.name));
    return {};
}

QueueRecord* Topology::find_record(storage::QueueUid uid) const {
    QueueEntry* const entry = find_entry(uid);
    if (!entry) return nullptr;
    if (entry->here) return &entry->here->record;
    // A queue that is not replicated has a record here while it is restored (RestoreMessages).
    const bool may_have = entry->replicated || entry->persistent;
    if (may_have && !entry->replica) entry->replica = std::make_unique<QueueRecord>();
    return entry->replica.get();
}

void Topology::note_member(cluster::NodeId node, const Bytes& name, bool online) {
    for (auto& [id, shard] : shards_) {
        for (ShardPlace::Member& member : shard.members)
            if (member.id == node) member.name = name, member.online = online;
    }
}

void Topology::note_voters(cluster::NodeId shard, const std::vector<cluster::NodeId>& voters) {
    for (ShardPlace::Member& member : shards_.at(shard).members)
        member.votes = std::ranges::find(voters, member.id) != voters.end();
}

bool Topology::note_surely_served(cluster::NodeId shard, Milliseconds until, Milliseconds now) {
    return shards_.at(shard).note_lease(until, now);
}

void Topology::set_server(cluster::NodeId shard, cluster::NodeId node) {
    const auto place = shards_.find(shard);
    if (place == shards_.end() || place->second.server == node) return;
    place->second.set_server(node);
    ++epoch_;
    ++placement_epoch_;
    for_each_entry([&](QueueEntry& entry) {
        if (entry.home != shard) return;
        entry.server = node;
        if (entry.here) {
            entry.replica = std::make_unique<QueueRecord>(std::move(entry.here->record));
            entry.here.reset();
            entry.count_ids();
        } else if (Queue* const here = make_here(entry)) {
            if (entry.replica) here->record = std::move(*entry.replica);
            entry.replica.reset();
        }
    });
}

/// The node that had the queue alone serves the shard alone, so nothing changes but where its changes are written.
void Topology::move_in(QueueEntry& queue, cluster::NodeId home) {
    const auto shard = shards_.find(home);
    if (shard == shards_.end()) return;
    ++placement_epoch_;
    queue.home = home;
    attach_to_shard(queue);
    if (!queue.here) return;
    Queue& here = *queue.here;
    here.raft_committed_end = here.stream ? here.record.next_seq() : here.order.next_seq();
    if (queue.server == node_) return;
    // After a restart: the shard has no leader yet.
    queue.replica = std::make_unique<QueueRecord>(std::move(queue.here->record));
    queue.here.reset();
}

Result<void> Topology::apply_one(const PutQueue& command) {
    VirtualHost* const vhost = find_vhost(command.vhost);
    if (!vhost) return {};
    if (QueueEntry* const found = vhost->find_queue(command.name)) {
        if (found->uid == command.uid && replaces_arguments(command.arguments, found->arguments)) {
            found->arguments = command.arguments;
            found->role = role_of(found->name, found->arguments, found->is_stream);
            found->settings =
                make_queue_settings(found->arguments, found->policy, found->is_stream);
            return {};
        }
        // It was there before its node founded the cluster.
        if (found->home.value() == 0) {
            found->home = found->server = command.home;
            note_placement(*found);
        }
        if (found->uid == command.uid && !found->replicated) {
            if (shards_.contains(command.home))
                move_in(*found, command.home);
            else
                move_to_node(*found, command.home);
        }
        return {};
    }
    auto queue = std::make_unique<QueueEntry>();
    queue->uid = command.uid;
    queue->home = queue->server = command.home;
    queue->vhost = vhost;
    attach_to_shard(*queue);
    queue->name = command.name;
    queue->durable = command.durable;
    queue->persistent = command.durable && !command.exclusive;
    queue->auto_delete = command.auto_delete;
    queue->exclusive = command.exclusive;
    queue->arguments = command.arguments;
    queue->memory.add(definition_bytes_, queue_size(command));
    queue->is_stream = command.is_stream;
    queue->role = role_of(command.name, command.arguments, command.is_stream);
    queue->settings = make_queue_settings(queue->arguments, queue->policy, queue->is_stream);
    if (refresh_policy(*queue))
        queue->settings = make_queue_settings(queue->arguments, queue->policy, queue->is_stream);
    make_here(*queue);
    note_placement(*queue);
    reserve_queue_uids(command.uid);
    queues_by_uid_[command.uid] = queue.get();
    vhost->queues_.emplace(command.name, std::move(queue));
    return {};
}

Result<void> Topology::apply_one(const DeleteQueue& command) {
    VirtualHost* const vhost = find_vhost(command.vhost);
    QueueEntry* const queue = vhost ? vhost->find_queue(command.name) : nullptr;
    if (!queue || (command.uid.value() != 0 && queue->uid != command.uid)) return {};
    drop_bindings_to(queue->bound_from, Destination{queue, nullptr});
    note_placement(*queue);
    unregister(*queue);
    vhost->queues_.erase(vhost->queues_.find(command.name));
    return {};
}

namespace {

/// The two ends of a binding; either may be missing.
struct Ends {
    Exchange* source = nullptr;
    Destination destination;

    bool found() const { return source && (destination.queue || destination.exchange); }
    std::vector<Exchange*>& bound_from() const {
        return destination.queue ? destination.queue->bound_from : destination.exchange->bound_from;
    }
};

template <class Command>
Ends find_ends(const VirtualHost* vhost, const Command& command) {
    if (!vhost) return {};
    Ends ends;
    ends.source = vhost->find_exchange(command.source);
    if (command.to_queue)
        ends.destination.queue = vhost->find_queue(command.destination);
    else
        ends.destination.exchange = vhost->find_exchange(command.destination);
    return ends;
}

template <class Command>
BindingKey key_of(const Command& command) {
    return BindingKey{
        command.to_queue,
        command.destination,
        command.routing_key,
        Bytes(command.arguments.bytes())};
}

}  // namespace

Result<void> Topology::apply_one(const PutBinding& command) {
    VirtualHost* const vhost = find_vhost(command.vhost);
    if (vhost && command.source == kEventExchange)
        predeclare(*vhost, kEventExchange, ExchangeType::topic, true);
    const Ends ends = find_ends(vhost, command);
    if (!ends.found()) return {};
    const BindingKey key = key_of(command);
    Exchange& source = *ends.source;
    const std::uint64_t trie_bytes = source.trie_bytes();
    if (!source.bind(key, ends.destination)) return {};
    source.memory.add(
        definition_bytes_,
        binding_size(source.name(), source.type(), key) + source.trie_bytes() - trie_bytes);
    ends.bound_from().push_back(ends.source);
    return {};
}

Result<void> Topology::apply_one(const DeleteBinding& command) {
    const Ends ends = find_ends(find_vhost(command.vhost), command);
    if (!ends.found() || !ends.source->unbind(key_of(command))) return {};
    auto& from = ends.bound_from();
    from.erase(std::ranges::find_last(from, ends.source).begin());
    note_orphan(*ends.source);
    return {};
}

void Topology::drop_bindings_to(const std::vector<Exchange*>& sources, Destination destination) {
    std::unordered_set<const Exchange*> seen;
    const Bytes& name = destination.queue ? destination.queue->name : destination.exchange->name();
    for (Exchange* const source : sources) {
        if (!seen.insert(source).second) continue;
        // Bindings are ordered by destination first.
        const BindingKey from{destination.queue != nullptr, name, {}, {}};
        std::vector<BindingKey> keys;
        for (auto at = source->bindings().lower_bound(from);
             at != source->bindings().end() && at->second == destination;
             ++at) {
            keys.push_back(at->first);
        }
        for (const BindingKey& key : keys) source->unbind(key);
        note_orphan(*source);
    }
}

bool Topology::unbind_most(QueueEntry& queue, std::size_t count) {
    if (queue.bound_from.size() < 2 * count) return false;
    ++epoch_;
    const BindingKey first{true, queue.name, {}, {}};
    for (; count > 0; --count) {
        Exchange& source = *queue.bound_from.back();
        // An exchange that is deleted with its last binding must see it go.
        if (source.bindings().size() == 1) return false;
        source.unbind(BindingKey(source.bindings().lower_bound(first)->first));
        queue.bound_from.pop_back();
    }
    return true;
}

void Topology::note_orphan(const Exchange& exchange) {
    if (orphaned_ && exchange.auto_delete && exchange.bindings().empty()) {
        orphaned_->push_back(exchange.name());
    }
}

Result<void> Topology::apply_one(const NoteApplied& command) {
    applied_.index = std::max(applied_.index, command.index);
    reserve_queue_uids(command.uid_max);
    if (command.origin.value() != 0)
        applied_.marks[command.origin] = {command.starts, command.number};
    return {};
}

Result<void> Topology::apply_one(const BeginSeed&) {
    applied_.seeded = true;
    return {};
}

Result<void> Topology::apply_one(const ForgetNode& command) {
    applied_.marks.erase(command.node);
    return {};
}

/// Its mark is the proposal's own; what goes with it are commands.
Result<void> Topology::apply_one(const BeginRun&) { return {}; }

Result<void> Topology::apply_one(const FoundShards& command) {
    for (const FoundShards::Shard& shard : command.shards) {
        if (shard.members.empty()) continue;
        const bool is_known = std::ranges::any_of(shards_, [&](const auto& one) {
            if (one.first == shard.id) return true;
            return !is_further_shard(one.first) && !is_further_shard(shard.id) &&
                   one.second.members.front().id == shard.members.front();
        });
        if (is_known) continue;
        ++placement_epoch_;
        for (const cluster::NodeId member : shard.members)
            shards_[shard.id].members.push_back(
                {.id = member, .founder = true, .online = member == node_});
    }
    return {};
}

Result<void> Topology::apply_one(const ChangeShard& command) {
    const auto shard = shards_.find(command.shard);
    if (shard == shards_.end() || is_retired(shard->second)) return {};
    if (command.node == cluster::NodeId{}) {
        bool is_used = false;
        for_each_entry([&](const QueueEntry& queue) { is_used |= queue.home == command.shard; });
        if (is_used) return {};
        for (ShardPlace::Member& member : shard->second.members) member.part = ShardPart::left;
    }
    if (!shard->second.change(command.node, command.part)) return {};
    ++placement_epoch_;
    if (command.part == ShardPart::keeps && command.node == node_)
        std::ranges::find(shard->second.members, node_, &ShardPlace::Member::id)->online = true;
    return {};
}

Result<void> Topology::apply_one(const RaiseFeatureLevel& command) {
    feature_level_ = std::max(feature_level_, command.level);
    return {};
}

// ---- Policies, topic permissions, limits and descriptions

const VhostDefinitions& Topology::definitions(ByteView vhost) const {
    static const VhostDefinitions kNone;
    const auto found = vhost_definitions_.find(vhost);
    return found == vhost_definitions_.end() ? kNone : found->second;
}

Result<void> Topology::apply_one(const PutPolicy& command) {
    VirtualHost* const vhost = find_vhost(command.vhost);
    if (!vhost) return {};
    LVT_TRY_ASSIGN(auto policy, make_policy(command));
    VhostDefinitions& all = vhost_definitions_[command.vhost];
    auto& policies = command.of_operator ? all.operator_policies : all.policies;
    const std::optional<Policy> old = policies.take(command.name);
    refresh_policies(*vhost, policies.add(command.name, std::move(policy)));
    if (old && old->pattern != command.pattern) refresh_policies(*vhost, *old);
    return {};
}

Result<void> Topology::apply_one(const DeletePolicy& command) {
    VirtualHost* const vhost = find_vhost(command.vhost);
    if (!vhost) return {};
    VhostDefinitions& all = vhost_definitions_[command.vhost];
    auto& policies = command.of_operator ? all.operator_policies : all.policies;
    if (const auto old = policies.take(command.name)) refresh_policies(*vhost, *old);
    return {};
}

Result<void> Topology::apply_one(const PutLimits& command) {
    if (command.of_user) {
        users_.set_limits(command.name, command.limits);
    } else if (find_vhost(command.name)) {
        vhost_definitions_[command.name].limits = command.limits;
    }
    return {};
}

Result<void> Topology::apply_one(const DescribeVhost& command) {
    if (!find_vhost(command.name)) return {};
    VhostDefinitions& all = vhost_definitions_[command.name];
    all.description = command.description;
    all.tags = command.tags;
    all.default_queue_type = command.default_queue_type;
    return {};
}

Result<void> Topology::apply_one(const PutGlobalParameter& command) {
    global_parameters_[command.name] = command.value;
    note_attributes(command.name);
    return {};
}

Result<void> Topology::apply_one(const DeleteGlobalParameter& command) {
    global_parameters_.erase(command.name);
    note_attributes(command.name);
    return {};
}

void Topology::note_attributes(ByteView global_name) {
    const std::optional<VhostParameter> parameter = as_queue_attributes(global_name);
    if (!parameter) return;
    const VirtualHost* const vhost = find_vhost(parameter->vhost);
    const QueueEntry* const queue = vhost ? vhost->find_queue(parameter->name) : nullptr;
    if (queue) changed_queues_.push_back(queue->uid);
}

namespace {

/// An operator policy's length limits stay, because a full parking queue rejects publishes.
amqp::Table without_discarding_keys(const amqp::Table& policy) {
    constexpr ByteView kKeys[] = {
        "delivery-limit", "expires", "message-ttl", "overflow", "poison-returns"};
    amqp::Table out;
    for (const auto& [key, value] : policy.view())
        if (std::ranges::count(kKeys, ByteView(key)) == 0) out.add_value(key, value);
    return out;
}

/// True where something has changed.
template <class Resource>
bool refresh(
    Resource& resource, ByteView name, PolicySubject subject, const VhostDefinitions& all,
    const Compatibility& compatibility, bool keeps_messages = false) {
    const auto* const policy =
        keeps_messages ? nullptr : find_policy(all.policies, subject, name, compatibility);
    const auto* const operators = find_policy(all.operator_policies, subject, name, compatibility);
    const auto* const redrive =
        keeps_messages ? nullptr : find_redrive_policy(all.policies, subject, name);
    resource.policy_name = policy ? policy->first : redrive ? redrive->first : Bytes();
    resource.operator_policy_name = operators ? operators->first : Bytes();
    amqp::Table merged = merge_definitions({policy, redrive, operators});
    if (keeps_messages) merged = without_discarding_keys(merged);
    if (merged == resource.policy) return false;
    resource.policy = std::move(merged);
    return true;
}

}  // namespace

bool Topology::refresh_policy(QueueEntry& queue) {
    const PolicySubject subject = policy_subject(queue.settings.type);
    const bool keeps = !queue.rules().takes_discarding_policies;
    return refresh(
        queue, queue.name, subject, definitions(queue.vhost->name()), compatibility_, keeps);
}

void Topology::refresh_policy(Exchange& exchange, ByteView vhost) {
    refresh(exchange, exchange.name(), PolicySubject::exchange, definitions(vhost), compatibility_);
}

void Topology::refresh_policies(VirtualHost& vhost, const Policy& policy) {
    const Bytes prefix = literal_prefix(policy.pattern);
    const auto matching = [&](const auto& by_name) {
        return std::ranges::subrange(by_name.lower_bound(prefix), by_name.end()) |
               std::views::take_while(
                   [&](const auto& at) { return at.first.starts_with(prefix); }) |
               std::views::filter([&](const auto& at) { return policy.regex.matches(at.first); });
    };
    for (const auto& [name, exchange] : matching(vhost.exchanges()))
        refresh_policy(*exchange, vhost.name());
    for (const auto& [name, queue] : matching(vhost.queues())) {
        if (!refresh_policy(*queue)) continue;
        changed_queues_.push_back(queue->uid);
        note_placement(*queue);
    }
}

void Topology::append_definitions(ByteView vhost, std::vector<MetadataCommand>& out) const {
    const auto found = vhost_definitions_.find(vhost);
    if (found == vhost_definitions_.end()) return;
    const Bytes name(vhost);
    const VhostDefinitions& all = found->second;
    if (!all.description.empty() || !all.tags.empty() || !all.default_queue_type.empty())
        out.push_back(DescribeVhost{name, all.description, all.tags, all.default_queue_type});
    if (!all.limits.empty()) out.push_back(PutLimits{false, name, all.limits});
    for (const bool of_operator : {false, true}) {
        for (const auto& [policy_name, policy] :
             of_operator ? all.operator_policies : all.policies) {
            out.push_back(PutPolicy{
                name,
                policy_name,
                of_operator,
                policy.pattern,
                policy.apply_to,
                policy.priority,
                policy.definition,
                policy.needs_all_keys});
        }
    }
}

}  // namespace lvt::broker
