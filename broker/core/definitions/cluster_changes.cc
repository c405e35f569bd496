#include "broker/core/definitions/cluster_changes.h"

#include "broker/core/context/sessions.h"
#include "broker/core/definitions/cluster_state.h"
#include "broker/core/definitions/old_entries.h"
#include "broker/core/definitions/service_list.h"
#include "broker/core/replication/queue_migration.h"
#include "broker/core/replication/shard_placement.h"
#include "broker/core/topology/replicate_parameter.h"
#include "broker/core/topology/topology_errors.h"

#include <limits>
#include <set>

namespace lvt::broker {

void ClusterChanges::on_committed(const std::vector<ClusterEntry>& entries) {
    for (const ClusterEntry& entry : entries) apply_entry(entry);
    answer_applied(settled_);
}

void ClusterChanges::on_settled(std::uint64_t index) {
    settled_ = std::max(settled_, index);
    wakes_ |=
        std::erase_if(unsettled_, [this](const auto& one) { return one.second <= settled_; }) > 0;
    answer_applied(settled_);
}

std::uint64_t ClusterChanges::last_answered() const {
    constexpr std::uint64_t kAll = std::numeric_limits<std::uint64_t>::max();
    if (core_.is_out_of_service) return kAll;
    // After a stop, no client of this node can turn to another one too early.
    if (!applied_.empty() && !core_.stopping) return applied_.front().proposal.number - 1;
    return proposals_.pending().empty() ? kAll : proposals_.pending().front().number - 1;
}

void ClusterChanges::await_proposals(SessionState& session) {
    if (!proposals_.pending().empty()) session.last_proposal = proposals_.pending().back().number;
}

bool ClusterChanges::is_unsettled(const VirtualHost& vhost, bool is_queue, ByteView name) const {
    return unsettled_.contains(std::tuple(ByteView(vhost.name()), is_queue, name));
}

void ClusterChanges::note_unsettled(const ChangeDefinitions& request, std::uint64_t index) {
    if (index <= settled_) return;
    const auto note = [&]<class C>(const C& c) {
        if constexpr (std::is_same_v<C, PutQueue> || std::is_same_v<C, DeleteQueue>)
            unsettled_[{c.vhost, true, c.name}] = index;
        else if constexpr (std::is_same_v<C, PutExchange> || std::is_same_v<C, DeleteExchange>)
            unsettled_[{c.vhost, false, c.name}] = index;
        else if constexpr (std::is_same_v<C, PutBinding> || std::is_same_v<C, DeleteBinding>)
            unsettled_[{c.vhost, c.to_queue, c.destination}] = index;
    };
    for (const MetadataCommand& command : request.commands) std::visit(note, command);
}

bool ClusterChanges::resume_waiting() {
    if (!std::exchange(wakes_, false) || core_.awaiting_definitions.empty()) return false;
    for (const ChannelKey& key : std::exchange(core_.awaiting_definitions, {})) {
        ChannelState* const channel = sessions_.find_channel(key);
        if (channel && channel->parked == ParkReason::definitions) sessions_.resume(*channel);
    }
    return true;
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

void ClusterChanges::extend_log(std::uint64_t entries) {
    constexpr std::uint64_t kAtOnce = 100;
    if (!proposals_.pending().empty()) return;
    for (std::uint64_t i = 0; i < std::min(entries, kAtOnce); ++i)
        (void)propose(ChangeDefinitions{}, Proposal::Nothing{});
}

std::vector<MetadataCommand> ClusterChanges::complete(
    const ClusterEntry& entry, ChangeDefinitions& request) {
    const Topology& topology = core_.topology;
    definitions_.raise_level(level_of_proposal(entry.command));
    check_expectation(topology, request);
    add_ended_queues(topology, request);
    std::erase_if(request.commands, [&](const MetadataCommand& command) {
        const auto* const put = std::get_if<PutGlobalParameter>(&command);
        const auto closed = put ? read_closing_name(put->name) : std::nullopt;
        return (closed && !topology.find_entry(*closed)) || is_stale_migration(topology, command);
    });
    if (level_of_proposal(entry.command) >= FeatureLevel::v0_6) return {};
    pass_fence(topology, request);
    return track_start(topology, entry, request);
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
    std::optional<Proposal> proposal;
    SessionState* client = nullptr;
    if (own) {
        ASSERT(
            !proposals_.pending().empty() && proposals_.pending().front().number == entry.number);
        proposal = proposals_.take_first();
        proposal->memory.clear();
        if (auto* const waiting = std::get_if<Proposal::Client>(&proposal->action))
            client = sessions_.find(waiting->channel.lane, waiting->channel.session);
    }
    AdminReply outcome;
    if (auto request = decode_proposal(entry.command); request.has_value()) {
        const std::vector<MetadataCommand> further = complete(entry, *request);
        note_unsettled(*request, entry.index);
        if (proposal) request->user = proposal->user;
        core_.events.applies_own_proposal = own;
        outcome = definitions_.define_all(*request, client);
        core_.events.applies_own_proposal = false;
        for (const MetadataCommand& change : further) definitions_.change(change, true);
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
    if (proposal) applied_.push_back({std::move(*proposal), entry.index, std::move(outcome)});
    wakes_ = true;
}

void ClusterChanges::answer_applied(std::uint64_t index) {
    while (!applied_.empty() && applied_.front().index <= index) {
        AppliedProposal done = std::move(applied_.front());
        applied_.pop_front();
        finish(done.proposal.action, std::move(done.outcome));
    }
}

void ClusterChanges::finish(Proposal::Action& action, AdminReply outcome) {
    if (auto* const client = std::get_if<Proposal::Client>(&action)) {
        resume_client(*client, outcome);
    } else if (auto* const admin = std::get_if<Proposal::AnswerAdmin>(&action)) {
        const bool done = outcome.outcome == AdminOutcome::done;
        core_.output.answers.push_back(
            {admin->id, done ? std::move(admin->reply) : std::move(outcome)});
    } else if (const auto* const then = std::get_if<Proposal::Then>(&action)) {
        (*then)();
    }
}

void ClusterChanges::pause_client(ChannelState& channel) {
    sessions_.pause(channel);
    channel.awaits_proposal = true;
}

void ClusterChanges::resume_client(Proposal::Client& client, const AdminReply& outcome) {
    ChannelState* const channel = sessions_.find_channel(client.channel);
    if (!channel || channel->session->closing) return;
    channel->waiting = channel->awaits_proposal = false;
    if (client.after) client.after(*channel, outcome);
    if (ChannelState* const still = sessions_.find_channel(client.channel))
        sessions_.run_deferred(*still);
}

std::optional<Milliseconds> ClusterChanges::first_deadline() const {
    const auto first = std::ranges::find_if(proposals_.pending(), &Proposal::can_fail);
    return first == proposals_.pending().end() ? std::nullopt : std::optional(first->deadline);
}

void ClusterChanges::withdraw(Milliseconds due) {
    // What this node has applied has taken effect, and it cannot learn more without a lease.
    answer_applied(std::numeric_limits<std::uint64_t>::max());
    // A channel that goes on can add proposals, which would invalidate an iterator.
    for (std::size_t at = 0; at < proposals_.pending().size(); ++at) {
        Proposal& proposal = proposals_.pending()[at];
        if (proposal.deadline > due) break;
        if (!proposal.can_fail) continue;
        if (QueueEntry* const queue = core_.topology.find_entry(proposal.deleted))
            queue->going = false;
        Proposal::Action action = proposals_.withdraw(proposal);
        finish(action, {AdminOutcome::unavailable, "the cluster has no majority", 0});
    }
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
    pause_client(channel);
    (void)propose(request, std::move(client));
}

std::uint64_t ClusterChanges::propose_deletion(QueueEntry& entry, Proposal::Action action) {
    entry.going = true;
    const std::uint64_t number =
        propose({{DeleteQueue{entry.vhost->name(), entry.name, entry.uid}}}, std::move(action));
    proposals_.pending().back().deleted = entry.uid;
    return number;
}

void ClusterChanges::delete_queue(QueueEntry& entry) {
    if (!core_.clustered()) return definitions_.drop_queue(entry);
    // A client's deletion of the queue may be pending, but that can still be withdrawn.
    const std::uint64_t number = propose_deletion(entry, Proposal::Nothing{});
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
    // The snapshot may already have some proposals of this node.
    const auto mark = core_.topology.applied().marks.find(core_.node.id);
    if (mark != core_.topology.applied().marks.end() && mark->second.starts == core_.node.starts) {
        while (!proposals_.is_applied(mark->second.number))
            applied_.push_back({proposals_.take_first(), index, {}});
    }
    answer_applied(settled_);
    wakes_ = true;
    return {};
}

}  // namespace lvt::broker
