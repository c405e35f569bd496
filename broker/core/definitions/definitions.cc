#include "broker/core/definitions/definitions.h"

#include "broker/auth/password_hash.h"
#include "broker/core/api/tables.h"
#include "broker/core/context/client_limits.h"
#include "broker/core/context/sessions.h"
#include "broker/core/definitions/conversions.h"
#include "broker/core/definitions/definition_check.h"
#include "broker/core/definitions/definition_events.h"
#include "broker/core/definitions/old_entries.h"
#include "broker/core/definitions/proposals.h"
#include "broker/core/definitions/session_expiry.h"
#include "broker/core/delivery/consumers.h"
#include "broker/core/delivery/queue_limits.h"
#include "broker/core/remote/consumer_failover.h"
#include "broker/core/topology/configured_rules.h"
#include "broker/core/topology/delay_placement.h"
#include "broker/core/topology/queue_arguments.h"
#include "protocol/base/parse_number.h"

namespace lvt::broker {
namespace {

/// Returns the user from whom the command may take a right, or null.
const Bytes* restricted_user(const MetadataCommand& command) {
    if (const auto* const put = std::get_if<PutUser>(&command)) return &put->name;
    if (const auto* const put = std::get_if<PutPermissions>(&command)) return &put->user;
    if (const auto* const put = std::get_if<PutTopicPermissions>(&command)) return &put->user;
    const auto* const deletion = std::get_if<DeletePermissions>(&command);
    return deletion ? &deletion->user : nullptr;
}

}  // namespace

void Definitions::change(const MetadataCommand& command, bool durable) {
    if (const auto* const gone = std::get_if<DeleteExchange>(&command))
        forget_delay_queue(*core_.topology.find_vhost(gone->vhost)->find_exchange(gone->name));
    if (!core_.clustered() || core_.events.applies_own_proposal)
        log_definition_events(core_.events, core_.topology, command);
    std::vector<Bytes> orphaned;
    const auto applied = core_.topology.apply(command, &orphaned);
    ASSERT(applied.has_value());
    if (const Bytes* const user = restricted_user(command)) core_.changed_users.insert(*user);
    if (std::holds_alternative<PutLimits>(command) || std::holds_alternative<DeleteUser>(command) ||
        std::holds_alternative<DeleteVhost>(command))
        client_limits_.on_change();
    if ((durable || core_.clustered()) && core_.commits.enabled())
        core_.commits.add_metadata(command);
    if (durable && !core_.clustered()) core_.topology_ticket = core_.commits.ticket();
    if (const auto* const made = std::get_if<PutExchange>(&command)) {
        make_delay_queue(
            *core_.topology.find_vhost(made->vhost)->find_exchange(made->name), made->vhost);
    }
    apply_changed_policies();
    if (orphaned.empty()) return;
    const Bytes vhost_name = std::visit(
        [](const auto& c) -> Bytes {
            if constexpr (requires { c.vhost; })
                return c.vhost;
            else
                return {};
        },
        command);
    for (const Bytes& name : orphaned) {
        const VirtualHost* const vhost = core_.topology.find_vhost(vhost_name);
        const Exchange* const exchange = vhost ? vhost->find_exchange(name) : nullptr;
        if (exchange) change(DeleteExchange{vhost_name, name}, exchange->durable);
    }
}

void Definitions::raise_level(FeatureLevel level) {
    if (core_.topology.feature_level() >= level) return;
    for (MetadataCommand& command : conversions_to(level, core_.topology)) define(command, nullptr);
    change(RaiseFeatureLevel{level}, true);
}

AdminReply Definitions::define_all(ChangeDefinitions& request, SessionState* client) {
    const EventLog::Actor actor(core_.events, request.user);
    for (MetadataCommand& command : request.commands) {
        // Another node has seeded the cluster first.
        if (std::holds_alternative<BeginSeed>(command) && core_.topology.applied().seeded)
            return {};
        if (auto refused = refuse(core_.topology, command, request.require))
            return std::move(*refused);
        define(command, client);
    }
    return {};
}

void Definitions::define(MetadataCommand& command, SessionState* client) {
    std::optional<EventLog::Actor> actor;
    if (client) actor.emplace(core_.events, client->user);
    SessionState* const outer = std::exchange(client_, client);
    std::visit([&](auto& c) { carry_out(c); }, command);
    client_ = outer;
}

template <class Command>
void Definitions::carry_out(Command& command) {
    change(command, true);
}

void Definitions::carry_out(DeleteVhost& command) {
    VirtualHost* const vhost = core_.topology.find_vhost(command.name);
    if (!vhost) return;
    for (auto& lane : sessions_.all()) {
        for (auto& session : lane) {
            if (!session || session->vhost != vhost) continue;
            sessions_.force_close(*session, fmt::format("vhost '{}' is deleted", command.name));
            sessions_.leave(*session);
        }
    }
    while (!vhost->queues().empty()) drop_queue(*vhost->queues().begin()->second);
    for (const auto& [name, exchange] : vhost->exchanges()) forget_delay_queue(*exchange);
    core_.stats.deleted_vhosts += vhost->stats;
    change(command, true);
}

void Definitions::carry_out(DeleteUser& command) {
    change(command, true);
    for (auto& lane : sessions_.all()) {
        for (auto& one : lane) {
            // The client's own node decides, because only it knows which backend has admitted it.
            if (!one || one->user != command.name || sessions_.is_forwarded(*one)) continue;
            // An external user needs the record only if its decider reads the permissions there.
            std::optional<AccessAnswer> opens;
            if (one->decider && one->vhost)
                opens = one->decider->known({.vhost = one->vhost->name()});
            if (one->backend.empty() || !one->rights || (opens && !opens->allowed))
                sessions_.force_close(*one, fmt::format("user '{}' is deleted", command.name));
        }
    }
}

void Definitions::carry_out(PutLimits& command) {
    change(command, true);
    if (!command.of_user) return;
    for (auto& lane : sessions_.all()) {
        for (auto& session : lane) {
            if (!session || session->user != command.name) continue;
            core_.effects(session->lane)
                .push_back(LimitChannels{session->id, channels_limited(core_, *session)});
        }
    }
}

void Definitions::carry_out(PutExchange& command) { change(command, command.durable); }

void Definitions::carry_out(DeleteExchange& command) {
    const VirtualHost& vhost = *core_.topology.find_vhost(command.vhost);
    const Exchange* const exchange = vhost.find_exchange(command.name);
    if (exchange && !exchange->predeclared) change(command, exchange->durable);
}

void Definitions::carry_out(PutDelayQueue& command) {
    const Exchange* const exchange =
        core_.topology.find_vhost(command.vhost)->find_exchange(command.exchange);
    if (!exchange || !exchange->delays || exchange->replicates_delays()) return;
    if (command.uid.value() == 0) command.uid = core_.topology.next_queue_uid();
    change(command, true);
    // The other delay queues now pass their messages to this one.
    for (const auto& queue : exchange->delay_queues)
        if (queue->here) core_.list_to_run(*queue->here);
}

void Definitions::carry_out(PutQueue& command) {
    made_ = {};
    const VirtualHost& vhost = *core_.topology.find_vhost(command.vhost);
    if (QueueEntry* const found = vhost.find_queue(command.name)) {
        if (changes_session_expiry(core_.topology, command, *found)) {
            const amqp::Table arguments = std::move(command.arguments);
            command = definition_of(*found);
            command.arguments = arguments;
        }
        if (found->uid == command.uid && replaces_arguments(command.arguments, found->arguments)) {
            change(command, found->persistent);
            queue_limits_.apply_settings(*found);
        }
        if (found->home == command.home) return;
        const bool was_here = found->here != nullptr;
        change(command, true);
        if (found->here && !was_here) {
            queue_limits_.restore(*found->here);
            queue_limits_.apply_settings(*found);
        }
        if (found->here && found->replicated) share_parameters(*found);
        return;
    }
    if (command.uid.value() == 0) command.uid = core_.topology.next_queue_uid();
    made_ = command.uid;
    change(command, command.durable && !command.exclusive);
    QueueEntry& queue = *core_.topology.find_entry(command.uid);
    queue_limits_.apply_settings(queue);
    if (!queue.here) return;
    ++core_.stats.queues_created;
    if (!client_) ++core_.stats.queues_declared;
    // For a replicated queue, ClusterChanges::propose_for sends the user to all nodes.
    if (client_ && !queue.replicated) {
        queue.here->maker = client_->user;
        const Bytes name = queue_parameter_name(QueueParameter::maker, queue.uid);
        if (queue.persistent && !client_->user.empty())
            change(PutGlobalParameter{name, client_->user}, true);
    }
    if (!queue.exclusive) return;
    // The declaring connection may have closed by now.
    if (!client_ || client_->closing) return ownerless_.push_back(queue.uid);
    queue.owner = client_;
    client_->exclusive_queues.push_back(queue.uid);
}

void Definitions::carry_out(DeleteQueue& command) {
    QueueEntry* const queue = core_.topology.find_vhost(command.vhost)->find_queue(command.name);
    if (queue && (command.uid.value() == 0 || command.uid == queue->uid)) drop_queue(*queue);
}

void Definitions::carry_out(BeginSeed& command) { change(command, true); }

void Definitions::carry_out(ForgetNode& command) {
    std::vector<QueueEntry*> gone;
    core_.topology.for_each_entry([&](QueueEntry& queue) {
        if (queue.home == command.node && !queue.here) gone.push_back(&queue);
    });
    for (QueueEntry* const queue : gone) drop_queue(*queue);
    change(command, true);
}

void Definitions::carry_out(BeginRun& command) {
    for (DeleteExchange& one : ended_exchanges(core_.topology, command)) carry_out(one);
}

void Definitions::carry_out(DeleteBinding& command) {
    const VirtualHost& vhost = *core_.topology.find_vhost(command.vhost);
    const Exchange* const source = vhost.find_exchange(command.source);
    if (!source) return;
    const BindingKey key{
        command.to_queue,
        command.destination,
        command.routing_key,
        Bytes(command.arguments.bytes())};
    const auto found = source->bindings().find(key);
    if (found != source->bindings().end())
        change(command, binding_is_durable(*source, found->second));
}

void Definitions::carry_out(PutBinding& command) {
    const VirtualHost& vhost = *core_.topology.find_vhost(command.vhost);
    Destination destination;
    if (command.to_queue)
        destination.queue = vhost.find_queue(command.destination);
    else
        destination.exchange = vhost.find_exchange(command.destination);
    // Only the event exchange can be missing. The binding creates it, and it is as durable as this.
    const Exchange* const source = vhost.find_exchange(command.source);
    change(
        command,
        binding_is_durable(source ? *source : *vhost.find_exchange("amq.topic"), destination));
}

void Definitions::drop_queue(QueueEntry& entry) {
    std::vector<ChannelKey> waiting;
    if (entry.here) {
        drop_consumers(*entry.here);
        ++core_.stats.queues_deleted;
        waiting = forget(*entry.here);
    }
    if (entry.persistent) forget_parameters(entry.uid);
    if (core_.closed_queues.erase(entry.uid) > 0)
        change(DeleteGlobalParameter{closing_name(entry.uid)}, true);
    if (entry.owner) {
        // When a connection closes, its queues are deleted from the back of the list.
        auto& of_owner = entry.owner->exclusive_queues;
        if (!of_owner.empty() && of_owner.back() == entry.uid)
            of_owner.pop_back();
        else
            std::erase(of_owner, entry.uid);
    }
    const Bytes vhost = entry.vhost->name();
    const Bytes name = entry.name;
    change(DeleteQueue{vhost, name, {}}, entry.persistent);
    resume(waiting);
}

std::vector<ChannelKey> Definitions::forget(Queue& queue) {
    dispatcher_.forget(queue);
    return std::exchange(queue.waiting_gets, {});
}

void Definitions::resume(const std::vector<ChannelKey>& channels) {
    for (const ChannelKey& key : channels)
        if (ChannelState* const channel = sessions_.find_channel(key)) sessions_.resume(*channel);
}

void Definitions::start_shard_queues(cluster::NodeId shard) {
    core_.topology.set_server(shard, core_.node.id);
    core_.topology.for_each_entry([&](QueueEntry& entry) {
        if (entry.home != shard) return;
        queue_limits_.restore(*entry.here);
        entry.here->served_since = core_.commits.ticket().value();
        queue_limits_.apply_settings(entry);
    });
    restore_queue_parameters();
}

void Definitions::stop_shard_queues(cluster::NodeId shard) {
    std::vector<ChannelKey> waiting;
    core_.topology.for_each_entry([&](QueueEntry& entry) {
        if (entry.home != shard || !entry.here) return;
        for (Consumer* const consumer : std::list(entry.here->consumers.all())) {
            const ChannelState& channel = *consumer->channel;
            const SessionState& session = *channel.session;
            const bool is_forwarded = sessions_.is_forwarded(session);
            if (!is_forwarded && !session.internal) {
                consumer_failover_.detach_local_consumer(*consumer);
                continue;
            }
            if (is_forwarded) consumers_.forget_unacked(*consumer);
            (void)consumers_.remove(*consumer);
            // The notice waits for no commit. If it followed the announcement that this node leads
            // again, the client's node would take the queue for deleted.
            core_.effects(session.lane)
                .push_back(ConsumerCancelled{session.id, channel.id, consumer->slot});
        }
        std::ranges::move(forget(*entry.here), std::back_inserter(waiting));
    });
    core_.topology.set_server(shard, {});
    resume(waiting);
}

/// Cancels all consumers of the queue, and notifies their clients.
void Definitions::drop_consumers(Queue& queue) {
    const std::list<Consumer*> consumers = queue.consumers.all();
    for (Consumer* const consumer : consumers) queue.consumers.remove(*consumer);
    for (Consumer* const consumer : consumers) {
        ChannelState& channel = *consumer->channel;
        (void)consumers_.remove(*consumer);
        ConsumerCancelled cancelled{channel.session->id, channel.id, consumer->slot};
        if (core_.commits.keeps(queue))
            core_.wait(
                {core_.commits.ticket(),
                 key_of(channel),
                 Waiter::ConsumerGone{cancelled, consumer->id}});
        else
            core_.effects(channel.session->lane).push_back(cancelled);
    }
}

void Definitions::apply_changed_policies() {
    const QueueEntry* last = nullptr;
    for (const storage::QueueUid uid : core_.topology.take_changed_queues()) {
        QueueEntry* const queue = core_.topology.find_entry(uid);
        if (!queue) continue;
        const MessageTtl before = queue->settings.message_ttl_ms;
        queue_limits_.apply_settings(*queue, last);
        last = queue;
        if (queue->here && queue->settings.message_ttl_ms != before) keep_ttl(*queue->here, before);
    }
}

void Definitions::restore() {
    core_.topology.for_each_entry([&](QueueEntry& entry) {
        queue_limits_.apply_settings(entry);
        if (ShortView::of(entry.settings.dead_letter_routing_key.value_or(""))) return;
        core_.log.log(
            LogLevel::warning,
            "queue '{}' in vhost '{}' uses only the first 255 bytes of its dead letter routing "
            "key. 'leveret ctl discard_damaged_messages' removes the rest from its definition",
            entry.name,
            entry.vhost->name());
    });
    restore_queue_parameters();
    for (const auto& [name, value] : core_.topology.global_parameters()) note_closing(name, value);
    // A crash may have come between an exchange and its delay queue.
    for (const auto& [vhost_name, vhost] : core_.topology.vhosts()) {
        for (const auto& [name, exchange] : vhost->exchanges())
            make_delay_queue(*exchange, vhost_name);
    }
}

void Definitions::note_closing(ByteView name, ByteView value) {
    const std::optional<storage::QueueUid> queue = read_closing_name(name);
    if (!queue || !core_.clustered()) return;
    const std::uint64_t token = parse_number<std::uint64_t>(value).value_or(0);
    core_.closed_queues[*queue] = {token, core_.now.monotonic};
}

void Definitions::carry_out(PutGlobalParameter& command) {
    auto of_queue = read_queue_parameter_name(command.name);
    if (of_queue && of_queue->queue == storage::QueueUid()) {
        of_queue->queue = std::exchange(made_, {});
        if (of_queue->queue == storage::QueueUid()) return;
        command.name = queue_parameter_name(of_queue->parameter, of_queue->queue);
    }
    change(command, true);
    note_closing(command.name, command.value);
    if (of_queue) restore(*of_queue, command.value);
}

void Definitions::carry_out(DeleteGlobalParameter& command) {
    change(command, true);
    if (const auto queue = read_closing_name(command.name)) core_.closed_queues.erase(*queue);
    const auto of_queue = read_queue_parameter_name(command.name);
    if (!of_queue || of_queue->parameter != QueueParameter::paused) return;
    if (Queue* const queue = core_.topology.find_queue(of_queue->queue)) set_paused(*queue, false);
}

void Definitions::make_delay_queue(const Exchange& exchange, const Bytes& vhost) {
    if (!exchange.delays || exchange.delay_queue()) return;
    // Each node of a cluster has its own delay queue.
    const storage::QueueUid uid =
        core_.clustered() ? storage::QueueUid(Topology::kPrivateQueueUid | core_.random.next())
                          : core_.topology.next_queue_uid();
    change(PutDelayQueue{vhost, exchange.name(), uid}, exchange.durable);
}

void Definitions::forget_delay_queue(const Exchange& exchange) {
    for (const auto& queue : exchange.delay_queues)
        if (queue->here) dispatcher_.forget(*queue->here);
}

std::vector<MetadataCommand> Definitions::defaults() {
    const CoreOptions& o = core_.options;
    std::vector<MetadataCommand> commands{
        PutVhost{o.default_vhost},
        DescribeVhost{o.default_vhost, "Default virtual host", {}, {}},
        PutUser{
            o.default_user,
            hash_password(o.default_pass, core_.random, o.rules.password_hashing),
            o.default_user_tags},
        PutPermissions{
            o.default_user, o.default_vhost, o.default_configure, o.default_write, o.default_read}};
    add_vhost_defaults(core_.topology, o.rules, core_.random, commands);
    return commands;
}

// ---- A queue's hidden parameters (its maker, its pause and its earlier TTLs), and the correction of
// the message clock

void Definitions::keep_ttl(Queue& queue, MessageTtl before) {
    if (queue.order.ready() == 0 && queue.unacked == 0) return;
    queue.earlier_ttls.add(core_.wall_ms(), before);
    if (!queue.persistent) return;
    keep(
        queue.entry,
        PutGlobalParameter{
            queue_parameter_name(QueueParameter::ttl, queue.uid), queue.earlier_ttls.text()});
}

void Definitions::forget_ttls(Queue& queue) {
    if (queue.earlier_ttls.empty()) return;
    queue.earlier_ttls.clear();
    if (!queue.persistent) return;
    keep(queue.entry, DeleteGlobalParameter{queue_parameter_name(QueueParameter::ttl, queue.uid)});
}

void Definitions::store_clock(Milliseconds correction) {
    if (!core_.commits.enabled()) return;
    change(PutGlobalParameter{Bytes(kClockParameter), std::to_string(correction.count())}, true);
    core_.commits.request();
}

void Definitions::pause(Queue& queue, bool paused) {
    if (queue.paused == paused) return;
    set_paused(queue, paused);
    if (queue.persistent) change(pausing(queue.uid, paused), true);
}

void Definitions::set_paused(Queue& queue, bool paused) {
    if (std::exchange(queue.paused, paused) != paused) core_.list_to_run(queue);
}

MetadataCommand Definitions::pausing(storage::QueueUid queue, bool paused) {
    Bytes name = queue_parameter_name(QueueParameter::paused, queue);
    if (paused) return PutGlobalParameter{std::move(name), "true"};
    return DeleteGlobalParameter{std::move(name)};
}

void Definitions::keep(const QueueEntry& queue, MetadataCommand command) {
    if (!queue.replicated) return change(command, true);
    ChangeDefinitions request;
    request.commands.push_back(std::move(command));
    (void)proposals_.propose(request, Proposal::Nothing{});
}

void Definitions::share_parameters(const QueueEntry& queue) {
    const auto& all = core_.topology.global_parameters();
    for (const QueueParameter parameter : kQueueParameters) {
        const auto found = all.find(queue_parameter_name(parameter, queue.uid));
        if (found != all.end()) keep(queue, PutGlobalParameter{found->first, found->second});
    }
}

void Definitions::forget_parameters(storage::QueueUid queue) {
    for (const QueueParameter parameter : kQueueParameters) {
        const Bytes name = queue_parameter_name(parameter, queue);
        if (core_.topology.global_parameters().contains(name))
            change(DeleteGlobalParameter{name}, true);
    }
}

void Definitions::restore_queue_parameters() {
    for (const auto& [name, value] : core_.topology.global_parameters())
        if (const auto of_queue = read_queue_parameter_name(name)) restore(*of_queue, value);
}

/// Applies a stored parameter to its queue. A TTL history in memory is at least as new, and stays.
void Definitions::restore(const QueueParameterName& name, const Bytes& value) {
    Queue* const queue = core_.topology.find_queue(name.queue);
    if (!queue) return;
    if (name.parameter == QueueParameter::maker) {
        queue->maker = value;
    } else if (name.parameter == QueueParameter::paused) {
        set_paused(*queue, true);
    } else if (queue->earlier_ttls.empty()) {
        queue->earlier_ttls = TtlHistory::parse(value);
        queue->needs_limit_checks = true;
    }
}

}  // namespace lvt::broker
