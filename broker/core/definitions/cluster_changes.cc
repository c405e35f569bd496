#include "broker/core/definitions/cluster_changes.h"

#include "broker/core/context/peers.h"
#include "broker/core/context/sessions.h"
#include "broker/core/definitions/cluster_restart.h"
#include "broker/core/definitions/cluster_state.h"
#include "broker/core/definitions/deletion_fence.h"
#include "broker/core/definitions/pending_limits.h"
#include "broker/core/delivery/queue_limits.h"
#include "broker/core/replication/queue_migration.h"
#include "broker/core/replication/shard_placement.h"
#include "broker/core/topology/replicate_parameter.h"
#include "broker/core/topology/topology_errors.h"

#include <set>

namespace lvt::broker {

namespace {

/// This limits the wait for a node that hangs or is cut off. A healthy one needs about 1 ms.
constexpr Milliseconds kOthersTimeout{1000};
/// A waiting close checks this often whether its client has given up.
constexpr Milliseconds kExitCheckInterval{50};
/// Pipelines await their changes while the node has this many proposals, so that none is overdue.
/// The changes of a client that has gone are exempt, because it awaits no result.
constexpr std::size_t kPipelinedProposalsMax = 256;

/// Returns true if another node may lead the queue by now, which this node believes it leads.
bool may_be_replaced(const CoreContext& core, const QueueEntry& queue) {
    const ShardPlace* const shard = queue.shard;
    if (!shard || shard->leader_lease_until > core.now.monotonic) return false;
    return !shard->is_leader_confirmed(core.now.monotonic) ||
           has_foreign_fence(core.topology, queue);
}

/// Records the queues that the request deletes with their messages, if this node leads them or may
/// lead their shard later.
void remember_deletions(CoreContext& core, const ChangeDefinitions& request) {
    constexpr std::size_t kRememberedDeletions = 4096;
    for (const MetadataCommand& command : request.commands) {
        const auto* const deletion = std::get_if<DeleteQueue>(&command);
        const QueueEntry* const queue =
            deletion ? core.topology.find_entry(deletion->uid) : nullptr;
        if (!queue || !(queue->here ? !queue->here->stays_empty : queue->replicated)) continue;
        core.deleted_with_contents.push_back(queue->uid);
        if (core.deleted_with_contents.size() > kRememberedDeletions)
            core.deleted_with_contents.pop_front();
    }
}

/// Returns true if the connection owns a queue, consumes from one or holds a message, or is about to.
bool holds_queues(const SessionState& session) {
    const auto takes_hold = [](const LaneCommand& command) {
        const auto* const declare = method_as<amqp::QueueDeclare>(command);
        return (declare && declare->exclusive) || method_as<amqp::BasicGet>(command) ||
               std::holds_alternative<Consume>(command);
    };
    const auto holds = [&takes_hold](const auto& one) {
        const ChannelState& channel = *one.second;
        const RemoteChannel* const remote = channel.remote.get();
        return !channel.consumers.empty() || channel.gets.count() > 0 ||
               (remote && (!remote->consumers.empty() || !remote->gets.empty() ||
                           remote->awaits<amqp::BasicGet>())) ||
               std::ranges::any_of(channel.deferred, takes_hold);
    };
    return !session.exclusive_queues.empty() || std::ranges::any_of(session.channels, holds);
}

/// Returns true if the close waits only for pipelined changes, and its client has gone meanwhile.
bool has_given_up_pipelines(const SessionState& session) {
    if (session.closing || session.stats->awaits_close_ok) return false;
    bool has_pipeline = false;
    for (const auto& [id, channel] : session.channels) {
        if (channel->awaits_proposal) return false;
        has_pipeline |= channel->pipeline != nullptr;
    }
    return has_pipeline;
}

}  // namespace

void ClusterChanges::on_committed(const std::vector<ClusterEntry>& entries) {
    std::set<cluster::NodeId> origins;
    for (const ClusterEntry& entry : entries) {
        apply_entry(entry);
        origins.insert(entry.origin);
    }
    for (const cluster::NodeId origin : origins) {
        if (RemoteNode* const peer = peers_.reachable(origin)) peers_.send_applied_index(*peer);
    }
}

std::optional<Milliseconds> ClusterChanges::next_deadline() const {
    std::optional<Milliseconds> out;
    for (const Proposal& proposal : proposals_.pending()) {
        if (std::holds_alternative<Proposal::Nothing>(proposal.action)) continue;
        out = proposal.deadline;
        break;
    }
    const auto also = [&](Milliseconds one) { out = std::min(out.value_or(one), one); };
    if (!applied_.empty()) also(applied_.front().proposal.deadline);
    if (const auto since = sessions_.oldest_close(ParkReason::proposal))
        also(std::min(*since + kProposalTimeout, core_.now.monotonic + kExitCheckInterval));
    return out;
}

bool ClusterChanges::is_answered(std::uint64_t number) const {
    if (!applied_.empty()) return number < applied_.front().proposal.number;
    return proposals_.is_applied(number);
}

void ClusterChanges::await_proposals(SessionState& session) {
    if (!proposals_.pending().empty()) session.last_proposal = proposals_.pending().back().number;
}

bool ClusterChanges::wait_with_close(SessionState& session, CloseSession& command) {
    if (is_answered(session.last_proposal)) return false;
    sessions_.park_close(session, std::move(command), ParkReason::proposal);
    return true;
}

void ClusterChanges::open_pipelines(SessionState& session) const {
    if (!core_.clustered() || session.protocol != kAmqpProtocol) return;
    std::optional<bool> is_holder;
    for (const auto& [id, channel] : session.channels) {
        if (channel->pipeline || channel->deferred.empty()) continue;
        if (!is_holder) is_holder = holds_queues(session);
        channel->pipeline = std::make_unique<ChangePipeline>(*is_holder);
    }
}

bool ClusterChanges::wait_for_pipeline(ChannelState& channel) {
    const SessionState& session = *channel.session;
    if (session.closing || !session.vhost) return false;
    // Each of the other nodes may have proposed as much as this one.
    const std::size_t proposed = proposals_.pending().size() * (peers_.all().size() + 1);
    const ChangePipeline::Rules rules{
        .is_client_gone = !session.stats->awaits_close_ok,
        .is_near_limit = is_near_limit(core_, *session.vhost, proposed),
        .queues_max = lowest_queue_limit(core_, *session.vhost),
        .exchanges_max = core_.options.rules.limits.exchanges.value_or(kNoLimit)};
    const auto verdict = channel.pipeline->admit(channel.deferred, *session.vhost, rules);
    if (verdict == ChangePipeline::Verdict::overtakes) (void)drop_acks(channel);
    if (verdict != ChangePipeline::Verdict::waits) return false;
    await_earlier_changes(channel, {});
    return true;
}

bool ClusterChanges::wait_for_pipelines(SessionState& session, CloseSession& command) {
    session.last_proposal =
        std::max(session.last_proposal, std::exchange(session.last_pipelined, 0));
    return wait_with_close(session, command);
}

void ClusterChanges::run_closes() {
    sessions_.resume_closes(ParkReason::proposal, [this](const ParkedClose& close) {
        if (is_answered(close.proposal) || close.since + kProposalTimeout <= core_.now.monotonic)
            return true;
        const SessionState* const session = sessions_.find(close.lane, close.command.session);
        return session && has_given_up_pipelines(*session);
    });
}

/// A cluster that starts may have been restored from snapshots. A shard on other nodes than the
/// first majority may then have entries of queues that the definitions have forgotten, and no new
/// queue must get one of their uids.
void ClusterChanges::skip_queue_uids() {
    constexpr std::uint64_t kSkippedUids = 1U << 20U;
    if (count_replicas(core_.topology.shards()).size() <= ShardPlace::kCopies) return;
    const storage::QueueUid last(core_.topology.next_queue_uid().value() + kSkippedUids);
    (void)propose(ChangeDefinitions{{NoteApplied{0, {}, 0, 0, last}}, {}}, Proposal::Nothing{});
}

void ClusterChanges::on_leading() {
    if (std::exchange(is_starting_, false)) skip_queue_uids();
    if (!core_.clustered() || core_.topology.applied().seeded ||
        std::exchange(seed_proposed_, true))
        return;
    ChangeDefinitions seed;
    seed.commands.push_back(BeginSeed{});
    std::vector<MetadataCommand> definitions = core_.topology.durable_commands();
    if (definitions.empty() && !core_.options.default_vhost.empty())
        definitions = definitions_.defaults();
    const Replicate wanted = core_.options.replicate.value_or(Replicate::durable);
    if (!core_.topology.global_parameters().contains(kReplicateParameter))
        seed.commands.emplace_back(replicate_parameter(wanted));
    for (MetadataCommand& command : definitions) {
        if (is_node_local(command, core_.topology)) continue;
        if (auto* const queue = std::get_if<PutQueue>(&command)) queue->home = core_.node.id;
        seed.commands.push_back(std::move(command));
    }
    // All nodes must number new queues alike, also if this one has used uids that they never see.
    const storage::QueueUid last_uid(core_.topology.next_queue_uid().value() - 1);
    seed.commands.emplace_back(NoteApplied{0, {}, 0, 0, last_uid});
    (void)propose(seed, Proposal::Nothing{});
}

/// Deletes the exclusive and non-durable queues that this node's previous process left behind.
void ClusterChanges::on_joined() {
    is_starting_ = false;
    core_.topology.for_each_entry([&](QueueEntry& queue) {
        if (queue.home != core_.node.id || queue.persistent || queue.owner) return;
        delete_queue(queue);
    });
}

void ClusterChanges::extend_log(std::uint64_t entries) {
    constexpr std::uint64_t kAtOnce = 100;
    if (!proposals_.pending().empty()) return;
    for (std::uint64_t i = 0; i < std::min(entries, kAtOnce); ++i)
        (void)propose(ChangeDefinitions{}, Proposal::Nothing{});
}

void ClusterChanges::raise_level(FeatureLevel level) {
    if (!core_.topology.supports(level)) definitions_.change(RaiseFeatureLevel{level}, true);
}

void ClusterChanges::apply_entry(const ClusterEntry& entry) {
    const AppliedLog& applied = core_.topology.applied();
    if (entry.index <= applied.index) return;
    const auto mark = applied.marks.find(entry.origin);
    const auto [starts, number] = mark == applied.marks.end() ? AppliedLog::Mark{} : mark->second;
    const bool next = entry.starts == starts ? entry.number == number + 1
                                             : entry.starts > starts && entry.number == 1;
    if (!next)
        // The entry is a duplicate, or its predecessor is missing and both will be sent again.
        return;
    const bool own = entry.origin == core_.node.id && entry.starts == core_.node.starts;
    auto request = decode_proposal(entry.command);
    if (request.has_value()) raise_level(level_of_proposal(entry.command));
    const bool is_if_empty = request.has_value() && is_marked_if_empty(*request);
    const bool is_outdated = request.has_value() && !pass_fence(core_.topology, *request);
    if (is_outdated) request->commands.clear();
    std::optional<Proposal> proposal;
    SessionState* client = nullptr;
    if (own) {
        ASSERT(
            !proposals_.pending().empty() && proposals_.pending().front().number == entry.number);
        proposal = proposals_.take_first();
        proposal->memory.clear();
        if (auto* const waiting = std::get_if<Proposal::Client>(&proposal->action)) {
            client = sessions_.find(waiting->channel.lane, waiting->channel.session);
            if (!is_outdated || waiting->done) send_early_reply(*waiting);
        }
    }
    AdminReply outcome;
    if (request.has_value()) {
        std::erase_if(request->commands, [this](const MetadataCommand& command) {
            return is_stale_migration(core_.topology, command);
        });
        const std::vector<MetadataCommand> tracking = track_start(core_.topology, entry, *request);
        if (!is_if_empty) remember_deletions(core_, *request);
        if (proposal) request->user = proposal->user;
        core_.events.applies_own_proposal = own;
        outcome = definitions_.define_all(*request, client);
        core_.events.applies_own_proposal = false;
        for (const MetadataCommand& change : tracking) definitions_.change(change, true);
    } else {
        // A later version wrote the entry. All nodes of this version skip it alike.
        core_.log.log(LogLevel::error, "cluster: {}", request.error().message);
        outcome = {AdminOutcome::invalid, request.error().message, 0};
    }
    definitions_.change(
        NoteApplied{entry.index, entry.origin, entry.starts, entry.number, {}}, true);
    for (const storage::QueueUid uid : definitions_.take_ownerless()) {
        if (QueueEntry* const queue = core_.topology.find_entry(uid)) delete_queue(*queue);
    }
    if (proposal) await_others(std::move(*proposal), entry.index, std::move(outcome));
}

void ClusterChanges::await_others(Proposal proposal, std::uint64_t index, AdminReply outcome) {
    if (QueueEntry* const survivor = core_.topology.find_entry(proposal.fenced_queue)) {
        definitions_.cancel_deletion(*survivor);
        outcome = {AdminOutcome::unavailable, "the queue's leader has changed", 0};
    }
    proposal.deadline = core_.now.monotonic + kOthersTimeout;
    applied_.push_back({std::move(proposal), index, std::move(outcome)});
    answer_applied();
}

void ClusterChanges::answer_applied() {
    if (applied_.empty()) return;
    while (!applied_.empty()) {
        const std::uint64_t index = applied_.front().index;
        if (core_.stopping || applied_.front().proposal.deadline <= core_.now.monotonic)
            peers_.stop_waiting_for(index);
        if (!peers_.all_have_applied(index)) break;
        AppliedProposal done = std::move(applied_.front());
        applied_.pop_front();
        finish(done.proposal, std::move(done.outcome));
    }
    run_closes();
}

/// Sends the reply early, so that delete-ok precedes the cancels of the queue's consumers, as on a
/// single node.
void ClusterChanges::send_early_reply(Proposal::Client& client) {
    const ChannelKey& key = client.channel;
    if (client.before && sessions_.find_channel(key))
        core_.effects(key.lane).push_back(
            Reply{key.session, key.channel, std::move(client.before)});
}

void ClusterChanges::finish(Proposal& proposal, AdminReply outcome) {
    if (auto* const client = std::get_if<Proposal::Client>(&proposal.action)) {
        resume_client(*client, outcome);
    } else if (auto* const admin = std::get_if<Proposal::AnswerAdmin>(&proposal.action)) {
        const bool done = outcome.outcome == AdminOutcome::done;
        core_.output.answers.push_back(
            {admin->id, done ? std::move(admin->reply) : std::move(outcome)});
    }
}

void ClusterChanges::resume_client(Proposal::Client& client, const AdminReply& outcome) {
    ChannelState* const channel = sessions_.find_channel(client.channel);
    if (!channel || channel->session->closing) return;
    channel->advanced_at = core_.now.monotonic;
    if (client.is_pipelined) {
        channel->last_ticket = std::max(channel->last_ticket, core_.topology_ticket);
        // Only a race with another client fails the change. A later publish may need it.
        if (outcome.outcome != AdminOutcome::done)
            deny_close_for_deferred(sessions_, *channel);
        else if (client.check)
            client.check(*channel);
        return;
    }
    channel->waiting = channel->awaits_proposal = false;
    if (client.after) client.after(*channel, outcome);
    if (ChannelState* const still = sessions_.find_channel(client.channel))
        sessions_.run_deferred(*still);
}

/// Completes this node's proposals that an installed snapshot already contains.
void ClusterChanges::settle() {
    const auto mark = core_.topology.applied().marks.find(core_.node.id);
    if (mark == core_.topology.applied().marks.end() || mark->second.starts != core_.node.starts)
        return;
    while (!proposals_.pending().empty() &&
           proposals_.pending().front().number <= mark->second.number) {
        Proposal proposal = proposals_.take_first();
        auto* const client = std::get_if<Proposal::Client>(&proposal.action);
        if (client && (client->done || !core_.topology.find_entry(proposal.fenced_queue)))
            send_early_reply(*client);
        // The other nodes were ahead of this one, so there is no index to wait for.
        await_others(std::move(proposal), 0, {});
    }
}

void ClusterChanges::fail_overdue_proposals() {
    // A channel that goes on or fails can add proposals, which would invalidate an iterator.
    for (std::size_t at = 0; at < proposals_.pending().size(); ++at) {
        Proposal& proposal = proposals_.pending()[at];
        if (proposal.deadline > core_.now.monotonic) break;
        Proposal::Action action = std::exchange(proposal.action, Proposal::Nothing{});
        if (auto* const client = std::get_if<Proposal::Client>(&action)) {
            ChannelState* const channel = sessions_.find_channel(client->channel);
            if (!channel || channel->session->closing) continue;
            if (client->done) {
                send_early_reply(*client);
                resume_client(*client, {});
                continue;
            }
            if (!sessions_.keep_only_publishes(*channel)) {
                sessions_.fail(*channel, no_majority_error());
            } else if (!client->is_pipelined) {
                channel->awaits_proposal = false;
                sessions_.resume(*channel);
            }
        } else if (const auto* const admin = std::get_if<Proposal::AnswerAdmin>(&action)) {
            core_.output.answers.push_back(
                {admin->id, {AdminOutcome::unavailable, "the cluster has no majority", 0}});
        }
    }
    run_closes();
}

void ClusterChanges::fail(ChannelState& channel, amqp::AmqpError error) {
    sessions_.fail(channel, std::move(error));
}

void ClusterChanges::propose_for(
    ChannelState& channel, MetadataCommand command, Proposal::Client client) {
    ChangeDefinitions request;
    const Bytes& user = channel.session->user;
    const auto* const queue = std::get_if<PutQueue>(&command);
    const bool replicated = queue && core_.topology.shards().contains(queue->home);
    request.commands.push_back(std::move(command));
    // Every future leader of the queue needs to know who declared it.
    if (replicated && !user.empty())
        request.commands.emplace_back(
            PutGlobalParameter{queue_parameter_name(QueueParameter::maker, {}), user});
    propose_for(channel, request, std::move(client));
}

void ClusterChanges::propose_for(
    ChannelState& channel, const ChangeDefinitions& request, Proposal::Client client) {
    client.channel = key_of(channel);
    if (channel.pipeline) {
        // Without a majority, each proposal would be in doubt for a client that awaits its close.
        const bool may_overlap =
            !channel.session->stats->awaits_close_ok ||
            (peers_.reaches_majority() && proposals_.pending().size() < kPipelinedProposalsMax);
        if (may_overlap && channel.pipeline->add_admitted(request, *channel.session->vhost)) {
            client.is_pipelined = true;
            channel.session->last_pipelined = propose(request, std::move(client));
            return;
        }
        channel.pipeline->clear();
    }
    sessions_.pause(channel);
    channel.awaits_proposal = true;
    channel.session->last_proposal = propose(request, std::move(client));
}

/// A node's proposals apply in order, so an empty one ends after all earlier ones.
void ClusterChanges::await_earlier_changes(ChannelState& channel, Proposal::Client client) {
    if (channel.pipeline && !channel.pipeline->is_admitted_hurried()) channel.pipeline->clear();
    propose_for(channel, ChangeDefinitions{}, std::move(client));
}

bool ClusterChanges::can_judge(const QueueEntry& entry) const {
    return peers_.reaches_majority() && !may_be_replaced(core_, entry);
}

bool ClusterChanges::must_wait_to_judge(const Queue& queue, bool if_unused) const {
    if (may_be_replaced(core_, queue.entry)) return true;
    return if_unused && (awaits_claims(queue, core_.now.monotonic) || awaits_late_consumers(queue));
}

ChangeDefinitions ClusterChanges::begin_deletion(QueueEntry& entry, bool is_conditional) const {
    entry.going = true;
    if (is_conditional) return fenced_deletion(core_.topology, entry);
    return {{DeleteQueue{entry.vhost->name(), entry.name, entry.uid}}, {}};
}

void ClusterChanges::delete_queue(QueueEntry& entry) {
    if (!core_.clustered()) return definitions_.drop_queue(entry);
    if (entry.going) return;
    const std::uint64_t number = propose(begin_deletion(entry, true), Proposal::Nothing{});
    if (entry.owner) entry.owner->last_proposal = number;
}

Result<void> ClusterChanges::on_installed(std::uint64_t index, ByteView state) {
    if (index <= core_.topology.applied().index) return {};
    LVT_TRY_ASSIGN(std::vector<MetadataCommand> commands, commands_towards(state, core_.topology));
    for (MetadataCommand& command : commands) {
        ChangeDefinitions one;
        one.commands.push_back(std::move(command));
        (void)definitions_.define_all(one);
    }
    definitions_.change(NoteApplied{index, {}, 0, 0, {}}, true);
    settle();
    for (const auto& [id, peer] : peers_.all()) peers_.send_applied_index(*peer);
    return {};
}

}  // namespace lvt::broker
