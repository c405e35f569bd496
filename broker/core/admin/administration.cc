#include "broker/core/admin/administration.h"

#include "broker/core/context/sessions.h"
#include "broker/core/definitions/default_queue_type.h"
#include "broker/core/definitions/definition_check.h"
#include "broker/core/definitions/definition_room.h"
#include "broker/core/definitions/definitions.h"
#include "broker/core/definitions/link_records.h"
#include "broker/core/definitions/long_names.h"
#include "broker/core/definitions/queue_closing.h"
#include "broker/core/definitions/vhost_protection.h"
#include "broker/core/delivery/dispatcher.h"
#include "broker/core/delivery/queue_limits.h"
#include "broker/core/replication/shard_placement.h"
#include "broker/core/replication/shards.h"
#include "broker/core/topology/configured_rules.h"
#include "broker/core/topology/queue_arguments.h"
#include "broker/core/topology/replicate_parameter.h"
#include "broker/core/topology/topology_errors.h"
#include "broker/core/topology/vhost_parameter.h"

namespace lvt::broker {

void Administration::answer(AdminId id, AdminReply reply) {
    core_.output.answers.push_back({id, std::move(reply)});
}

void Administration::answer_when_durable(AdminId id, AdminReply reply) {
    if (core_.commits.durable(core_.commits.ticket())) return answer(id, std::move(reply));
    core_.commits.request();
    core_.wait({core_.commits.ticket(), {}, Waiter::Administered{{id, std::move(reply)}}});
}

namespace {

/// Deletes the parameters of deleted virtual hosts, which a new one of that name would inherit.
void add_deleted_parameters(const Topology& topology, std::vector<MetadataCommand>& commands) {
    std::vector<MetadataCommand> gone;
    for (const MetadataCommand& command : commands) {
        const auto* const vhost = std::get_if<DeleteVhost>(&command);
        if (!vhost) continue;
        for (const auto& [name, value] : topology.global_parameters()) {
            const auto parameter = vhost_parameter(name);
            if (parameter && parameter->vhost == vhost->name)
                gone.emplace_back(DeleteGlobalParameter{name});
        }
    }
    std::ranges::move(gone, std::back_inserter(commands));
}

/// Deletes the SQS access keys of deleted users. A new user inherits no key either: version 0.2.0
/// leaves the keys of a deleted user behind. These deletions come first, so that an import can
/// define a user together with its keys.
void add_deleted_access_keys(const Topology& topology, std::vector<MetadataCommand>& commands) {
    std::set<Bytes> deleted;
    std::set<Bytes> created;
    for (const MetadataCommand& command : commands) {
        if (const auto* const user = std::get_if<DeleteUser>(&command)) deleted.insert(user->name);
        const auto* const put = std::get_if<PutUser>(&command);
        if (put && !topology.find_user(put->name)) created.insert(put->name);
    }
    if (deleted.empty() && created.empty()) return;
    for (const auto& [name, value] : topology.global_parameters()) {
        const auto parameter = vhost_parameter(name);
        if (!parameter || parameter->component != kAccessKeyComponent) continue;
        const Bytes user = user_of_access_key(value).value_or(Bytes());
        if (created.contains(user))
            commands.emplace(commands.begin(), DeleteGlobalParameter{name});
        else if (deleted.contains(user))
            commands.emplace_back(DeleteGlobalParameter{name});
    }
}

/// Turns the deletion of cluster_replicate into a return to the configured value. Without the
/// parameter, a cluster counts as one of version 0.1.0, and replicates no new queue.
void reset_replicate(Replicate configured, std::vector<MetadataCommand>& commands) {
    for (MetadataCommand& command : commands) {
        const auto* const cleared = std::get_if<DeleteGlobalParameter>(&command);
        if (cleared && cleared->name == kReplicateParameter)
            command = replicate_parameter(configured);
    }
}

/// Checks what depends on this node's settings, before the command is proposed.
std::optional<AdminReply> refuse_proposal(
    const Topology& topology, const MetadataCommand& command) {
    if (Bytes fault = new_long_name_in(topology, command); !fault.empty())
        return AdminReply{AdminOutcome::invalid, std::move(fault)};
    const auto* const policy = std::get_if<PutPolicy>(&command);
    if (Bytes fault = policy ? fault_in_new_policy(*policy) : ""; !fault.empty())
        return AdminReply{AdminOutcome::invalid, std::move(fault)};
    if (policy && !topology.compatibility().accepts_mirroring_policies) {
        if (Bytes fault = fault_in_mirroring(*policy); !fault.empty())
            return AdminReply{AdminOutcome::invalid, std::move(fault)};
    }
    const auto* const put = std::get_if<PutGlobalParameter>(&command);
    const auto* const cleared = std::get_if<DeleteGlobalParameter>(&command);
    const auto to_protect = put       ? protected_vhost(put->name)
                            : cleared ? protected_vhost(cleared->name)
                                      : std::nullopt;
    if (to_protect && !topology.find_vhost(*to_protect))
        return AdminReply{AdminOutcome::no_such_vhost, Bytes(*to_protect)};
    const auto* const vhost = std::get_if<DeleteVhost>(&command);
    if (!vhost || !topology.find_vhost(vhost->name) || !is_protected(topology, vhost->name))
        return std::nullopt;
    return AdminReply{AdminOutcome::in_use, protection_refusal(vhost->name)};
}

/// Returns the error for a queue whose contents only another node knows.
AdminReply elsewhere(const QueueEntry& queue) {
    return {
        AdminOutcome::unavailable,
        fmt::format(
            "queue '{}' in vhost '{}' lives at another node: ask that one",
            queue.name,
            queue.vhost->name()),
        0};
}

}  // namespace

/// Places a new queue as this node would, whatever the request says. An existing queue keeps the
/// requested place, since it may be migrating (see queue_migration.h).
void Administration::place_queue(MetadataCommand& command) {
    auto* const put = std::get_if<PutQueue>(&command);
    if (!put || core_.topology.find_entry(put->uid)) return;
    put->uid = {};
    put->exclusive = false;
    if (put->wants_default_type) give_default_type(*put, core_.topology, core_.options.features);
    put->is_stream = declared_type(put->arguments) == QueueType::stream;
    put->home = placement_for(core_, *put);
}

void Administration::administer(AdminId id, ChangeDefinitions& request) {
    if (core_.clustered())
        reset_replicate(core_.options.replicate.value_or(Replicate::durable), request.commands);
    const CoreRules& rules = core_.options.rules;
    if (Bytes text = exceeded_limit(core_.topology, rules.limits, request.commands); !text.empty())
        return answer(id, {AdminOutcome::invalid, std::move(text), 0});
    for (const MetadataCommand& command : request.commands) {
        Bytes lack = core_.observer ? core_.observer->check_definition(command) : Bytes();
        if (!lack.empty()) return answer(id, {AdminOutcome::invalid, std::move(lack), 0});
    }
    add_vhost_defaults(core_.topology, rules, core_.random, request.commands);
    add_deleted_access_keys(core_.topology, request.commands);
    if (request.is_import) {
        adjust_link_records(core_.topology, core_.options.node_name, true, request.commands);
        imports_.push_back(std::make_unique<Import>(core_.topology, id, std::move(request)));
        return;
    }
    for (const MetadataCommand& command : request.commands) {
        if (auto refusal = refuse_proposal(core_.topology, command))
            return answer(id, std::move(*refusal));
    }
    if (auto refusal = check_room(core_, request)) return answer(id, std::move(*refusal));
    add_deleted_parameters(core_.topology, request.commands);
    adjust_link_records(core_.topology, core_.options.node_name, false, request.commands);
    for (MetadataCommand& command : request.commands) place_queue(command);
    if (core_.clustered()) {
        (void)changes_.propose(request, Proposal::AnswerAdmin{id, {}});
        return;
    }
    answer_when_durable(id, definitions_.define_all(request));
}

void Administration::resume() {
    while (!imports_.empty() && !core_.client_work.is_over()) {
        if (!step(*imports_.front())) imports_.pop_front();
    }
    core_.client_work.begin_turn();
}

bool Administration::step(Import& import) {
    constexpr std::size_t kCheckedAtOnce = 100;
    if (import.is_checking()) {
        core_.client_work.add_settles(kCheckedAtOnce * 5);
        if (import.check_more(kCheckedAtOnce)) return true;
        if (import.reply().outcome != AdminOutcome::done)
            return answer(import.id(), std::move(import.reply())), false;
        const std::uint64_t added = import.added_bytes();
        if (auto refusal = check_room(core_, import.request(), added))
            return answer(import.id(), std::move(*refusal)), false;
        if (!core_.clustered())
            return core_.pinned.reserve_for_definitions(import.reserved(), added), true;
        for (MetadataCommand& command : import.request().commands) place_queue(command);
        (void)changes_.propose(
            import.request(), Proposal::AnswerAdmin{import.id(), std::move(import.reply())});
        return false;
    }
    MetadataCommand* const command = import.next();
    if (!command) return answer_when_durable(import.id(), std::move(import.reply())), false;
    core_.client_work.add_method();
    place_queue(*command);
    const EventLog::Actor actor(core_.events, import.request().user);
    std::optional<AdminReply> refused = refuse(core_.topology, *command, import.request().require);
    if (!refused) {
        MemoryShare& reserved = import.reserved();
        const std::uint64_t before = core_.topology.definition_bytes();
        definitions_.define(*command);
        const std::uint64_t after = std::max(before, core_.topology.definition_bytes());
        reserved.remove(std::min(reserved.bytes(), after - before));
        return true;
    }
    refused->passed_over = std::move(import.reply().passed_over);
    return answer_when_durable(import.id(), std::move(*refused)), false;
}

QueueEntry* Administration::queue_to_operate(ByteView vhost_name, ByteView name) {
    const VirtualHost* const vhost = core_.topology.find_vhost(vhost_name);
    QueueEntry* const entry = vhost ? vhost->find_queue(name) : nullptr;
    if (entry && entry->here && entry->here->listed_to_run) dispatcher_.run(*entry->here);
    return entry;
}

Queue* Administration::queue_here(AdminId id, ByteView vhost, ByteView name) {
    const QueueEntry* const entry = queue_to_operate(vhost, name);
    if (!entry)
        answer(id, {AdminOutcome::not_found, Bytes(name), 0});
    else if (!entry->here)
        answer(id, elsewhere(*entry));
    return entry ? entry->here.get() : nullptr;
}

void Administration::administer(AdminId id, PurgeQueue& request) {
    purge(id, request, core_.now.monotonic + kLeaderTimeout);
}

void Administration::purge(AdminId id, const PurgeQueue& request, Milliseconds deadline) {
    Queue* const queue = queue_here(id, request.vhost, request.queue);
    if (!queue) return;
    if (queue->stream)
        return answer(
            id, {AdminOutcome::invalid, not_for_streams("queue.purge", queue->entry).text, 0});
    if (const auto purgeable = check_purgeable(*queue); purgeable.has_error())
        return answer(id, {AdminOutcome::invalid, purgeable.error().text, 0});
    // A purge that ran after its operator has given up would take newer messages.
    if (deadline <= core_.now.monotonic)
        return answer(id, {AdminOutcome::invalid, "the queue is still being loaded", 0});
    if (must_delay_purge(core_, *queue))
        return delayed_.push_back([=, this] { purge(id, request, deadline); });
    const bool persistent = queue->persistent;
    AdminReply reply{AdminOutcome::done, {}, dispatcher_.purge(*queue)};
    if (persistent) return answer_when_durable(id, std::move(reply));
    answer(id, std::move(reply));
}

void Administration::resume_delayed() {
    if (delayed_.empty()) return;
    for (const auto& repeat : std::exchange(delayed_, {})) repeat();
}

void Administration::administer(AdminId id, RemoveQueue& request) {
    remove(id, request, core_.now.monotonic + kLeaderTimeout);
}

void Administration::remove(AdminId id, const RemoveQueue& request, Milliseconds deadline) {
    QueueEntry* const entry = queue_to_operate(request.vhost, request.queue);
    if (!entry) return answer(id, {AdminOutcome::not_found, request.queue, 0});
    Queue* const queue = entry->here.get();
    const bool is_conditional = request.if_empty || request.if_unused;
    if (!queue && is_conditional) return answer(id, elsewhere(*entry));
    DeletionConditions conditions{request.if_empty, {}};
    if (request.if_unused)
        conditions.is_used = [](const Queue& one) { return !one.consumers.empty(); };
    AdminReply reply = queue ? check_conditions(core_, *queue, conditions) : AdminReply();
    if (reply.outcome != AdminOutcome::done) return answer(id, std::move(reply));
    if (core_.clustered() && !is_conditional)
        return (void)changes_.propose_deletion(*entry, Proposal::AnswerAdmin{id, std::move(reply)});
    if (core_.clustered()) {
        if (!closing_.holds(*entry))
            closing_.judge(*queue, conditions, std::bind_front(&Administration::answer, this, id));
        else if (core_.now.monotonic < deadline)
            delayed_.push_back([=, this] { remove(id, request, deadline); });
        else
            answer(id, {AdminOutcome::unavailable, "another deletion of the queue is pending", 0});
        return;
    }
    const bool persistent = entry->persistent;
    changes_.delete_queue(*entry);
    if (persistent) return answer_when_durable(id, std::move(reply));
    answer(id, std::move(reply));
}

void Administration::administer(AdminId id, CloseConnections& request) {
    const std::set<std::uint64_t> numbers(request.numbers.begin(), request.numbers.end());
    AdminReply reply;
    for (auto& lane : sessions_.all()) {
        for (auto& session : lane) {
            if (!session || session->closing || session->internal) continue;
            if (!request.all && !numbers.contains(session->number)) continue;
            sessions_.force_close(*session, request.reason);
            ++reply.count;
        }
    }
    answer(id, std::move(reply));
}

void Administration::administer(AdminId id, const HandOverShard& request) {
    const bool begun = shards_.hand_over(request.shard, request.to);
    answer(id, {begun ? AdminOutcome::done : AdminOutcome::not_found, {}, 0});
}

void Administration::administer(AdminId id, const ShortenShardLog& request) {
    const bool kept = shards_.shorten_log(request.shard);
    answer(id, {kept ? AdminOutcome::done : AdminOutcome::not_found, {}, 0});
}

}  // namespace lvt::broker
