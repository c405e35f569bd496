#include "broker/core/replication/shards.h"

#include "broker/core/replication/shard_members.h"
#include "cluster/node/start_number.h"

#include <algorithm>
#include <limits>

namespace lvt::broker {

using cluster::GroupState;
using cluster::LogIndex;
using cluster::NodeId;
using storage::Lsn;

namespace {

/// The entries of a large message are built only while the log has fewer uncommitted entries than
/// this. Building them all at once could take as long as the followers' election timeout.
constexpr std::size_t kPiecesAhead = 8;
/// Members that saw the leader end stand for election at this interval, to avoid a split vote.
constexpr Milliseconds kElectionStep{40};
/// Heartbeats cause most wake-ups of an idle node. Three of these fit into the leader's lease.
constexpr unsigned kShardHeartbeatMs = 80;

cluster::GroupId group_of(NodeId shard) { return cluster::GroupId{shard.value()}; }

}  // namespace

std::uint64_t Shards::now_ms(const Shard& shard) const {
    return static_cast<std::uint64_t>(core_.now.monotonic.count()) + shard.ahead_ms;
}

Milliseconds Shards::monotonic_of(const Shard& shard, std::uint64_t group_ms) {
    if (group_ms == std::numeric_limits<std::uint64_t>::max()) return Milliseconds::max();
    return Milliseconds(static_cast<std::int64_t>(group_ms - std::min(group_ms, shard.ahead_ms)));
}

Result<void> Shards::restore(GroupLogs logs, Lsn last) {
    durable_ = last;
    for (const auto& [id, place] : core_.topology.shards()) {
        auto found = logs.extract(group_of(id));
        if (!found) continue;
        LVT_TRY(found.mapped().finish_replay());
        join(id, place, std::move(found.mapped()));
    }
    on_definitions();
    return {};
}

void Shards::on_definitions() {
    for (const auto& [id, place] : core_.topology.shards()) {
        // Old definitions do not show whether such a shard has a history by now.
        if (awaits_join_ && founds_alone(place)) continue;
        if (!shards_.contains(id)) join(id, place, std::nullopt);
    }
    for (const auto& [id, shard] : shards_) {
        // The topology may know more members than before.
        shard->noted.reset();
        // A single member has no heartbeat that would trigger this check.
        if (shard->group.state() == GroupState::leader && !is_out(id)) change_members(*shard);
        advance(*shard);
    }
}

void Shards::join(NodeId id, const ShardPlace& place, std::optional<cluster::LogStore> log) {
    // A node keeps the log of a shard that it has left, because it may rejoin.
    if (!place.find(core_.node.id) || (!log && !place.has(core_.node.id))) return;
    // Queues enter a shard only under a leader, so their founder has lost its log in a rollback.
    const bool has_lost_log = founds_alone(place) && place.members.size() > 1 && place.queues > 0;
    if (!log && place.find(core_.node.id)->founder && !has_lost_log) {
        std::vector<cluster::Member> founders;
        for (const ShardPlace::Member& member : place.members)
            if (member.founder) founders.push_back({member.id, cluster::Role::voter});
        log = cluster::LogStore::bootstrapped(cluster::Configuration(std::move(founders)));
    }
    // A member that joins later starts with an empty log, and receives everything from the leader.
    if (!log) log.emplace();
    cluster::RaftGroup::Options options;
    options.group = group_of(id);
    options.self = core_.node.id;
    options.log_bytes_max = core_.options.shard_log_bytes_max;
    options.trailing_bytes = trailing_bytes();
    options.heartbeat_ms = kShardHeartbeatMs;
    options.lease = true;
    options.tells_commit = false;
    options.first_term = cluster::first_term_of(core_.node.starts);
    options.read_term_bounds = read_term_bounds;
    options.seed = static_cast<std::uint32_t>(core_.random.next());
    const bool is_new = log->last() == LogIndex{1};
    auto shard = std::make_unique<Shard>(id, options, std::move(*log), core_);
    const auto mark = core_.topology.applied().marks.find(id);
    if (mark != core_.topology.applied().marks.end())
        shard->applied = LogIndex{mark->second.number};
    shard->committed = shard->seen = shard->applied;
    core_.commits.set_recorded(id, shard->applied.value());
    const cluster::LogStore& kept = shard->group.log();
    shard->group.start(
        now_ms(*shard), std::clamp(shard->applied, kept.snapshot_index(), kept.last()));
    shard->group.settle(shard->applied);
    if (is_new && place.members.front().id == core_.node.id) shard->elects_at = core_.now.monotonic;
    note_voters(*shard);
    shards_[id] = std::move(shard);
    // The store indexes commits from now on, so that a new leader can read its messages at once.
    core_.output.store.emplace_back(FollowJournalRequest{});
}

storage::RecordWriter& Shards::writer(NodeId id, std::uint64_t written) {
    Shard& shard = *shards_.at(id);
    if (shard.unsubmitted.is_full()) end_entry(shard, written);
    return shard.unsubmitted.writer();
}

void Shards::add_pieces(NodeId id, std::uint64_t written, UnsubmittedEntries::Write write) {
    Shard& shard = *shards_.at(id);
    end_entry(shard, written);
    shard.unsubmitted.add_pieces(std::move(write), core_.topology.applied().index);
}

std::uint64_t Shards::new_body_id() {
    // The top bit keeps the id above those that a node derives from its own commit numbers.
    return core_.random.next() | std::uint64_t{1} << 63;
}

void Shards::end_entry(Shard& shard, std::uint64_t written) {
    shard.unsubmitted.end_entry(shard.taken.marks_before(written), core_.topology.applied().index);
}

void Shards::submit() {
    for (const auto& [id, shard] : shards_)
        note_applied(*shard, shard->unwritten.write_due(core_.now.monotonic));
    if (led_count_ == 0) return;
    core_.commits.take_replicated(core_.topology, *this);
    for (const auto& [id, shard] : shards_) {
        end_entry(*shard, core_.commits.messages_added());
        if (!shard->unsubmitted.end_commit()) continue;
        awaited_.push_back({Lsn{}, shard.get(), std::nullopt});
        submit(*shard, kPiecesAhead);
    }
}

void Shards::submit(Shard& shard, std::size_t pieces_ahead) {
    const std::uint64_t before = shard.group.log().last().value();
    const std::size_t ahead = before - std::min(before, shard.committed.value());
    auto taken = shard.unsubmitted.take(pieces_ahead - std::min(pieces_ahead, ahead));
    if (taken.entries.empty()) return;
    const auto submitted = shard.group.submit(now_ms(shard), std::move(taken.entries));
    ASSERT(submitted.has_value());
    auto awaited = awaited_.begin();
    for (const std::size_t count : taken.commit_ends) {
        while (awaited->shard != &shard || awaited->index) ++awaited;
        awaited->index = LogIndex{before + count};
    }
    if (!shard.measured) shard.measured.emplace(shard.group.log().last(), core_.now.monotonic);
    handle_output(shard);
}

void Shards::on_built(Lsn last) {
    const auto note = [last](auto& list) {
        for (auto one = list.rbegin(); one != list.rend() && one->lsn == Lsn{}; ++one)
            one->lsn = last;
    };
    note(unstored_);
    note(awaited_);
    for (const auto& [id, shard] : shards_) schedule_commit(*shard);
}

void Shards::schedule_commit(const Shard& shard) {
    if (const auto deadline = shard.unwritten.deadline()) core_.commits.make_at(*deadline);
}

void Shards::on_durable(Lsn lsn) {
    durable_ = lsn;
    while (!unstored_.empty() && unstored_.front().lsn != Lsn{} && unstored_.front().lsn <= lsn) {
        const Unstored stored = unstored_.front();
        unstored_.pop_front();
        stored.shard->group.persisted(now_ms(*stored.shard), stored.ticket);
        // A single member has no heartbeat that would report the last other member's removal.
        if (stored.shard->group.state() == GroupState::leader &&
            stored.shard->group.configuration().members().size() == 1)
            change_members(*stored.shard);
        advance(*stored.shard);
    }
}

Lsn Shards::agreed() {
    while (!awaited_.empty() && awaited_.front().lsn != Lsn{}) {
        const Awaited& next = awaited_.front();
        if (!next.index || next.shard->committed < *next.index)
            return std::min(durable_, Lsn{next.lsn.value() - 1});
        awaited_.pop_front();
    }
    return durable_;
}

void Shards::receive(cluster::Message message) {
    const auto found = shards_.find(NodeId{message.group.value()});
    if (found == shards_.end() || is_out(found->first) || has_diverged(found->first)) return;
    if (Shard& shard = *found->second; shard.listens_first) {
        shard.is_superseded = std::holds_alternative<cluster::AppendEntries>(message.body);
        if (shard.is_superseded) report_divergence(shard, shard.group.log().last());
        return;
    }
    if (found->second->is_behind() && !admits_while_behind(*found->second, message)) return;
    if (is_backed_up(*found->second, message)) return;
    if (const auto* const install = std::get_if<cluster::InstallSnapshot>(&message.body))
        save_log(*found->second, install->snapshot);
    found->second->group.receive(now_ms(*found->second), std::move(message));
    advance(*found->second);
}

void Shards::on_timer() {
    for (const auto& [id, shard] : shards_) {
        if (is_out(id)) continue;
        if (shard->delivers_from && *shard->delivers_from <= core_.now.monotonic) {
            shard->delivers_from.reset();
            note_lease(*shard);
        }
        if (shard->hands_over_until != Milliseconds{0} &&
            shard->hands_over_until <= core_.now.monotonic) {
            // A single member has no heartbeat that would open the shard again.
            shard->hands_over_until = {};
            if (shard->listens_first && !shard->is_superseded) {
                shard->listens_first = false;
                change_members(*shard);
            }
            advance(*shard);
        }
        if (shard->elects_at && *shard->elects_at <= core_.now.monotonic) {
            shard->elects_at.reset();
            const std::uint64_t deadline = shard->group.deadline_ms();
            if (shard->group.state() != GroupState::leader && deadline > now_ms(*shard))
                shard->ahead_ms += deadline - now_ms(*shard);
        }
        if (next_tick_ms(*shard) > now_ms(*shard)) continue;
        shard->group.tick(now_ms(*shard));
        if (shard->group.state() == GroupState::leader) change_members(*shard);
        advance(*shard);
    }
}

std::optional<Milliseconds> Shards::next_deadline() const {
    std::optional<Milliseconds> out;
    const auto take_in = [&](Milliseconds one) { out = std::min(out.value_or(one), one); };
    for (const auto& [id, shard] : shards_) {
        if (is_out(id)) continue;
        if (shard->elects_at) take_in(*shard->elects_at);
        if (shard->hands_over_until != Milliseconds{0}) take_in(shard->hands_over_until);
        if (shard->delivers_from) take_in(*shard->delivers_from);
        const Milliseconds deadline = monotonic_of(*shard, next_tick_ms(*shard));
        if (deadline != Milliseconds::max()) take_in(deadline);
    }
    return out;
}

void Shards::on_node_gone(NodeId node) {
    for (const auto& [id, shard] : shards_) {
        if (shard->group.leader() != node) continue;
        int rank = 0;
        for (const cluster::Member& member : shard->group.configuration().members()) {
            if (member.id == core_.node.id) break;
            rank += member.id != node;
        }
        shard->elects_at = core_.now.monotonic + rank * kElectionStep;
    }
}

void Shards::advance(Shard& shard) {
    handle_output(shard);
    apply(shard);
    update_role(shard);
    if (shard.leads_term) submit(shard, kPiecesAhead);
    note_lease(shard);
}

void Shards::handle_output(Shard& shard) {
    cluster::GroupOutput out = shard.group.take();
    log_rolled_back(core_.log, shard.id, out);
    for (const NodeId node : out.rolled_back) core_.findings.rolled_back.push_back(node);
    if (out.diverged_at) report_divergence(shard, *out.diverged_at);
    if (!out.record.empty()) {
        core_.commits.add_group(group_of(shard.id), std::move(out.record));
        core_.commits.hurry();
        unstored_.push_back({Lsn{}, &shard, out.ticket});
    }
    // A new member that has a snapshot but not its messages must not report its progress, or it
    // would become a voter. It would learn that only from the log, which it rejects until it has
    // copied the messages. Without its vote, no leader could be elected to copy from.
    const bool is_silent = shard.is_behind() && shard.is_standby(core_.node.id);
    for (cluster::Outgoing& message : out.messages)
        if (!shard.listens_first && (!is_silent || !cluster::tells_what_is_stored(message.bytes)))
            core_.output.group_messages.push_back({message.to, std::move(message.bytes)});
    if (!out.committed.empty()) shard.committed = out.committed.back().index;
    if (shard.measured && shard.measured->first <= shard.committed) {
        shard.commit_time = core_.now.monotonic - shard.measured->second;
        shard.measured.reset();
    }
    note_marks(shard);
}

bool Shards::is_news(NodeId id, ClusterNode from, std::uint64_t mark, std::uint64_t position) {
    const auto found = shards_.find(id);
    if (found == shards_.end() || !found->second->leads_term) return true;
    return found->second->taken.take(from.id, {from.starts, mark}, position);
}

void Shards::apply(Shard& shard) {
    const cluster::LogStore& log = shard.group.log();
    if (shard.is_behind()) return;
    const LogIndex seen_before = shard.seen;
    while (shard.seen < shard.committed) {
        const LogIndex index = next(shard.seen);
        const std::uint64_t pieces = reader_.pieces();
        std::vector<QueueLogEntry> changes;
        if (log.at(index).type == cluster::EntryType::command) {
            const ShardEntry entry(log.at(index).data);
            // A queue that is not known yet would lose its messages here.
            if (entry.index > core_.topology.applied().index) break;
            auto read = reader_.read_all(entry.payload);
            ASSERT(read.has_value());
            changes = std::move(*read);
            // Only this node's own entries are checked, because version 0.4.0 breaks the rule.
            if (shard.leads_term == log.at(index).term) check_entry(shard, changes);
            for (const QueueLogEntry& one : changes) note_committed(one);
        }
        shard.seen = index;
        const bool has_pieces = reader_.pieces() != pieces;
        shard.unwritten.add(
            index, log.at(index).term, std::move(changes), has_pieces, core_.now.monotonic);
    }
    if (shard.seen >= log.last() || shard.seen != seen_before) note_voters(shard);
    schedule_commit(shard);
    limit_memory(shard);
}

void Shards::limit_memory(Shard& shard) {
    CommittedEntries& unwritten = shard.unwritten;
    const std::size_t bytes_max = core_.options.shard_log_bytes_max;
    // Most waiting entries stay, because their messages may be settled soon.
    const std::size_t kept = bytes_max / 4 * 3;
    if (unwritten.bytes() > bytes_max) note_applied(shard, unwritten.write_down_to(kept));
    if (!shard.group.wants_snapshot()) return;
    // Uncommitted entries take room too, so one round may not be enough.
    for (std::size_t left = kept; shard.group.wants_snapshot(); left /= 2) {
        note_applied(shard, unwritten.write_down_to(left));
        // The waiting entries serve lagging members as well as trailing ones do.
        cut_log(shard, std::min(trailing_bytes(), kept - unwritten.bytes()));
        if (unwritten.bytes() == 0) break;
    }
    handle_output(shard);
}

void Shards::note_voters(Shard& shard) {
    if (shard.noted == shard.group.configuration()) return;
    shard.noted = shard.group.configuration();
    std::vector<NodeId> voters;
    for (const cluster::Member& member : shard.group.configuration().members())
        if (member.role == cluster::Role::voter) voters.push_back(member.id);
    core_.topology.note_voters(shard.id, voters);
}

void Shards::hurry_records(NodeId id) {
    if (const auto found = shards_.find(id); found != shards_.end())
        write_all_committed(*found->second);
    core_.commits.request();
}

void Shards::shorten_log(Shard& shard, std::size_t trailing_bytes) {
    write_all_committed(shard);
    cut_log(shard, trailing_bytes);
}

void Shards::note_committed(const QueueLogEntry& change) {
    const auto* const messages = std::get_if<MessagesEntry>(&change);
    Queue* const queue = messages ? core_.topology.find_queue(messages->queue) : nullptr;
    if (!queue) return;
    queue->raft_committed_end = std::max(queue->raft_committed_end, messages->run.end());
    core_.list_to_run(*queue);
}

void Shards::note_applied(Shard& shard, LogIndex index) {
    if (index == LogIndex{}) return;
    shard.applied = index;
    core_.topology.note_shard(shard.id, index.value());
    core_.commits.mark_agreed(shard.id, index.value());
}

bool Shards::is_behind(NodeId id) const {
    const auto found = shards_.find(id);
    return found != shards_.end() && found->second->is_behind();
}

void Shards::on_copied(NodeId id, std::uint64_t index) {
    Shard& shard = *shards_.at(id);
    shard.unwritten.clear();
    shard.seen = LogIndex{index};
    note_applied(shard, LogIndex{index});
    advance(shard);
}

void Shards::update_role(Shard& shard) {
    const bool leads = shard.group.state() == GroupState::leader && !is_out(shard.id);
    const cluster::Term term = shard.group.term();
    if (shard.leads_term && (!leads || *shard.leads_term != term)) lose(shard);
    if (!leads) shard.opening_term.reset();
    if (!leads || shard.leads_term || shard.opening_term == term) return;
    if (shard.awaits_join || shard.listens_first) return;
    if (core_.now.monotonic < shard.hands_over_until || shard.group.can_submit().has_error())
        return;
    // The shard opens only when an entry of this term is committed, and with it all earlier ones.
    // No entry from an earlier leadership of this node may be uncommitted either.
    const LogIndex last = shard.group.commit_index();
    if (shard.group.log().last() != last) return;
    if (shard.group.log().term_of(last) != term || shard.group.wants_barrier()) {
        // A single member would not append such an entry by itself.
        (void)shard.group.submit_barrier(now_ms(shard));
        return handle_output(shard);
    }
    if (shard.seen != last) return;
    write_all_committed(shard);
    shard.opening_term = term;
    core_.commits.request();
    core_.wait({core_.commits.ticket(), {}, Waiter::ShardOpened{shard.id, term}});
}

void Shards::open(NodeId id, cluster::Term term) {
    Shard& shard = *shards_.at(id);
    if (shard.opening_term != term || shard.group.term() != term) return;
    shard.opening_term.reset();
    ASSERT(!shard.leads_term);
    shard.leads_term = term;
    shard.taken = TakenPublishes(shard.marks);
    ++led_count_;
    // There was no earlier leader if the log has only its first configuration and one barrier.
    if (shard.group.log().last() > LogIndex{2} && shard.group.configuration().voters() > 1)
        shard.delivers_from = monotonic_of(shard, shard.group.leads_alone_from_ms());
    listener_.on_shard_gained(id, term);
    note_lease(shard);
}

void Shards::note_lease(const Shard& shard) {
    if (!shard.leads_term) return;
    const bool waits = shard.delivers_from > core_.now.monotonic;
    const Milliseconds until = monotonic_of(shard, waits ? 0 : shard.group.leads_surely_until_ms());
    if (core_.topology.note_surely_served(shard.id, until, core_.now.monotonic))
        listener_.on_lease_regained(shard.id);
}

void Shards::lose(Shard& shard) {
    ASSERT(shard.leads_term && led_count_ > 0);
    shard.leads_term.reset();
    shard.measured.reset();
    shard.unsubmitted = {};
    --led_count_;
    listener_.on_shard_lost(shard.id);
    std::erase_if(awaited_, [&](const Awaited& one) { return one.shard == &shard; });
}

bool Shards::is_out(NodeId id) const { return !core_.topology.shards().at(id).has(core_.node.id); }

bool Shards::may_grow(Shard& shard) {
    const cluster::LogStore& log = shard.group.log();
    if (shard.group.configuration().members().size() > 1 || log.first() > LogIndex{1}) return true;
    shorten_log(shard, 0);
    if (log.first() > LogIndex{1}) return true;
    // A new snapshot needs an entry after the previous one.
    (void)shard.group.submit_barrier(now_ms(shard));
    return false;
}

void Shards::change_members(Shard& shard) {
    if (shard.listens_first) return;
    if (shard.is_behind()) {
        if (core_.now.monotonic >= shard.next_handover) hand_over(shard);
        return;
    }
    const ShardPlace& place = core_.topology.shards().at(shard.id);
    if (place.members.size() == 1 || !may_grow(shard)) return;
    const ShardStep step = step_towards(place, core_.node.id, shard.group, now_ms(shard));
    if (step.hands_over && core_.now.monotonic >= shard.next_handover) hand_over(shard);
    if (std::exchange(shard.left, step.left) == step.left || step.left == NodeId{}) return;
    listener_.on_member_left(shard.id, step.left);
}

void Shards::checkpoint() {
    for (const auto& [id, shard] : shards_) {
        shorten_log(*shard, trailing_bytes());
        shard->group.checkpoint();
        handle_output(*shard);
    }
}

}  // namespace lvt::broker
