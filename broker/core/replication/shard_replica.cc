#include "broker/core/replication/shard_replica.h"

#include "broker/core/replication/shard_members.h"
#include "cluster/node/start_number.h"

#include <algorithm>
#include <limits>

namespace lvt::broker {

using cluster::LogIndex;
using cluster::NodeId;

namespace {

/// Members that saw the leader end stand for election at this interval, to avoid a split vote.
constexpr Milliseconds kElectionStep{40};
/// Heartbeats cause most wake-ups of an idle node. Three of these fit into the leader's lease.
constexpr unsigned kShardHeartbeatMs = 80;
/// While the member copies the queues, its log grows up to this many times its usual size. That
/// size follows the memory and the volume, so that the log leaves room for the copy.
constexpr std::size_t kLogsWhileBehind = 4;
/// The member stands for election this much later than members that could run the queues at once.
constexpr std::uint64_t kCandidacyDelayMs = 1500;
/// The same holds for a node that has not joined, which can take a few seconds.
constexpr std::uint64_t kUnjoinedDelayMs = 5000;

/// Returns how much a shortened log keeps for members that lag slightly.
std::size_t trailing_bytes_of(const CoreContext& core) {
    return core.options.shard_log_bytes_max / 4;
}

cluster::RaftGroup::Options group_options(NodeId id, CoreContext& core) {
    cluster::RaftGroup::Options options;
    options.group = cluster::GroupId{id.value()};
    options.self = core.node.id;
    options.log_bytes_max = core.options.shard_log_bytes_max;
    options.trailing_bytes = trailing_bytes_of(core);
    options.heartbeat_ms = kShardHeartbeatMs;
    options.lease = true;
    options.tells_commit = false;
    options.first_term = cluster::first_term_of(core.node.starts);
    options.read_term_bounds = read_term_bounds;
    options.seed = static_cast<std::uint32_t>(core.random.next());
    return options;
}

}  // namespace

ShardReplica::ShardReplica(
    NodeId id, cluster::LogStore log, CoreContext& core, QueueLogReader& reader,
    ShardCommits& commits)
    : id_(id),
      core_(core),
      reader_(reader),
      commits_(commits),
      group_(group_options(id, core), std::move(log)),
      unwritten_(
          [this](LogIndex at) { return ShardEntry(group_.log().at(at).data).payload; },
          core.commits, core.options.state_interval) {
    const auto mark = core_.topology.applied().marks.find(id);
    if (mark != core_.topology.applied().marks.end()) applied_ = LogIndex{mark->second.number};
    committed_ = seen_ = applied_;
    core_.commits.set_recorded(id, applied_.value());
    const cluster::LogStore& kept = group_.log();
    const bool is_new = kept.last() == LogIndex{1};
    group_.start(now_ms(), std::clamp(applied_, kept.snapshot_index(), kept.last()));
    group_.settle(applied_);
    if (is_new && place().members.front().id == core_.node.id) elects_at_ = core_.now.monotonic;
    note_voters();
}

std::uint64_t ShardReplica::now_ms() const {
    return static_cast<std::uint64_t>(core_.now.monotonic.count()) + ahead_ms_;
}

Milliseconds ShardReplica::monotonic_of(std::uint64_t group_ms) const {
    if (group_ms == std::numeric_limits<std::uint64_t>::max()) return Milliseconds::max();
    return Milliseconds(static_cast<std::int64_t>(group_ms - std::min(group_ms, ahead_ms_)));
}

std::uint64_t ShardReplica::missing_definitions() const {
    if (seen_ >= committed_) return 0;
    const cluster::Entry& entry = group_.log().at(next(seen_));
    if (entry.type != cluster::EntryType::command) return 0;
    const std::uint64_t index = ShardEntry(entry.data).index;
    return index > core_.topology.applied().index ? index : 0;
}

std::uint64_t ShardReplica::needed_definitions() const {
    return awaits_join_ || is_behind() || !is_leader() || is_out() ? 0 : missing_definitions();
}

void ShardReplica::on_copied(LogIndex index) {
    if (copies_in_silence()) ++copies_as_standby_;
    unwritten_.clear();
    seen_ = index;
    note_applied(index);
}

std::uint64_t ShardReplica::disk_bytes() const {
    // A member that lags by more than the leader's log copies the queues, and asks for that space.
    std::uint64_t bytes = core_.options.shard_log_bytes_max;
    const cluster::LogStore& log = group_.log();
    for (LogIndex at = std::max(next(applied_), log.first()); at <= log.last(); at = next(at))
        bytes += log.at(at).data.size();
    // An entry goes to the queues, and before that to the journal, or again to a checkpoint.
    return 2 * bytes;
}

ShardStatus ShardReplica::status() const {
    return {
        id_,
        group_.state(),
        is_behind(),
        group_.term(),
        group_.log().last(),
        group_.stored(),
        group_.commit_index(),
        applied_,
        group_.log().snapshot_index(),
        commit_time_,
        group_.log().bytes(),
        LogIndex{core_.commits.recorded(id_)},
        has_diverged()};
}

void ShardReplica::check_invariants() const {
    // An entry is seen, then put into a commit, and then recorded on disk.
    ASSERT(core_.commits.recorded(id_) <= applied_.value());
    ASSERT(applied_ <= seen_);
}

void ShardReplica::hold() {
    awaits_join_ = true;
    listens_first_ = group_.configuration().voters() == 1 && !is_standby();
}

void ShardReplica::end_hold() {
    awaits_join_ = false;
    if (place().members.size() == 1) listens_first_ = false;
}

bool ShardReplica::receive(cluster::Message message) {
    if (is_out() || has_diverged()) return false;
    if (listens_first_) {
        is_superseded_ = std::holds_alternative<cluster::AppendEntries>(message.body);
        if (is_superseded_) report_divergence(group_.log().last());
        return false;
    }
    if ((is_behind() && !admits_while_behind(message)) || is_backed_up(message)) return false;
    if (const auto* const install = std::get_if<cluster::InstallSnapshot>(&message.body))
        save_log(install->snapshot);
    group_.receive(now_ms(), std::move(message));
    return true;
}

bool ShardReplica::tick() {
    if (elects_at_ && *elects_at_ <= core_.now.monotonic) {
        elects_at_.reset();
        const std::uint64_t deadline = group_.deadline_ms();
        if (!is_leader() && deadline > now_ms()) ahead_ms_ += deadline - now_ms();
    }
    if (next_tick_ms() > now_ms()) return false;
    group_.tick(now_ms());
    return true;
}

Milliseconds ShardReplica::next_deadline() const {
    return std::min(elects_at_.value_or(Milliseconds::max()), monotonic_of(next_tick_ms()));
}

void ShardReplica::on_node_gone(NodeId node) {
    if (group_.leader() != node) return;
    int rank = 0;
    for (const cluster::Member& member : group_.configuration().members()) {
        if (member.id == core_.node.id) break;
        rank += member.id != node;
    }
    elects_at_ = core_.now.monotonic + rank * kElectionStep;
}

void ShardReplica::measure() {
    if (!measured_) measured_.emplace(group_.log().last(), core_.now.monotonic);
}

void ShardReplica::shorten_log(bool keeps_tail) {
    write_all_committed();
    cut_log(keeps_tail ? trailing_bytes_of(core_) : 0);
}

bool ShardReplica::admits_while_behind(const cluster::Message& message) {
    if (std::holds_alternative<cluster::TimeoutNow>(message.body)) return false;
    // A newcomer may have become a voter without knowing it.
    if (std::holds_alternative<cluster::RequestVote>(message.body)) {
        group_.forget_silent_leader(now_ms());
        return true;
    }
    if (copies_in_silence()) return false;
    const bool grows_log = std::holds_alternative<cluster::AppendEntries>(message.body) ||
                           std::holds_alternative<cluster::InstallSnapshot>(message.body);
    // The leader sends dropped entries again. A leader that does not run the queues yet adds no
    // messages, and may need this member to commit its first entry.
    const bool has_leader = place().server != cluster::NodeId{};
    return !grows_log || !has_leader ||
           group_.log().bytes() <= kLogsWhileBehind * core_.options.shard_log_bytes_max;
}

bool ShardReplica::is_backed_up(const cluster::Message& message) const {
    // A copying member has a limit of its own, and any other one stops only for metadata.
    if (is_behind() || missing_definitions() == 0) return false;
    if (group_.log().bytes() <= 2 * core_.options.shard_log_bytes_max) return false;
    // A new leader may need this member to commit its first entry.
    if (place().server == cluster::NodeId{}) return false;
    const auto* const append = std::get_if<cluster::AppendEntries>(&message.body);
    return append ? !append->entries.empty()
                  : std::holds_alternative<cluster::InstallSnapshot>(message.body);
}

void ShardReplica::save_log(const cluster::Snapshot& snapshot) {
    // The leader may have been the only other member with the end of this log. One leader wrote
    // all entries of a term in order, so those before a snapshot of that term are committed.
    const cluster::LogStore& log = group_.log();
    if (!is_behind() && log.last() < snapshot.index && log.term_of(log.last()) == snapshot.term) {
        committed_ = std::max(committed_, log.last());
        apply(std::nullopt);
    }
    write_all_committed();
}

std::uint64_t ShardReplica::next_tick_ms() const {
    const std::uint64_t deadline = group_.deadline_ms();
    if (group_.state() != cluster::GroupState::follower || group_.has_diverged()) return deadline;
    if (!is_behind()) return deadline + (awaits_join_ ? kUnjoinedDelayMs : 0);
    if (is_standby()) return std::numeric_limits<std::uint64_t>::max();
    return deadline + kCandidacyDelayMs;
}

void ShardReplica::handle_output() {
    cluster::GroupOutput out = group_.take();
    log_rolled_back(core_.log, id_, out);
    for (const NodeId node : out.rolled_back) core_.findings.rolled_back.push_back(node);
    if (out.diverged_at) report_divergence(*out.diverged_at);
    if (!out.record.empty()) {
        core_.commits.add_group(cluster::GroupId{id_.value()}, std::move(out.record));
        core_.commits.hurry();
        commits_.add_record(id_, out.ticket);
    }
    // A new member that has a snapshot but not its messages must not report its progress, or it
    // would become a voter. It would learn that only from the log, which it rejects until it has
    // copied the messages. Without its vote, no leader could be elected to copy from.
    const bool is_silent = is_behind() && copies_in_silence();
    if (copies_as_standby_ > 0 && !is_standby()) copies_as_standby_ = 0;
    for (cluster::Outgoing& message : out.messages)
        if (!listens_first_ && (!is_silent || !cluster::tells_what_is_stored(message.bytes)))
            core_.output.group_messages.push_back({message.to, std::move(message.bytes)});
    if (!out.committed.empty()) committed_ = out.committed.back().index;
    if (measured_ && measured_->first <= committed_) {
        commit_time_ = core_.now.monotonic - measured_->second;
        measured_.reset();
    }
    note_marks();
}

void ShardReplica::note_marks() {
    const cluster::LogStore& log = group_.log();
    if (marked_ < log.snapshot_index()) {
        marked_ = log.snapshot_index();
        read_marks(log.snapshot()->state, marks_);
    }
    while (marked_ < std::min(committed_, log.last())) {
        marked_ = next(marked_);
        const cluster::Entry& entry = log.at(marked_);
        if (entry.type == cluster::EntryType::command)
            read_marks(ShardEntry(entry.data).marks, marks_);
    }
}

void ShardReplica::report_divergence(LogIndex index) {
    elects_at_.reset();
    const std::string reason = fmt::format(
        "the leader's log of shard {:016x} contradicts this node's at entry {}, as after a restore "
        "of the other members from older snapshots",
        id_.value(),
        index.value());
    core_.log.log(LogLevel::error, "cluster: {}", reason);
    if (core_.findings.damaged_replica.empty()) core_.findings.damaged_replica = reason;
}

void ShardReplica::apply(std::optional<cluster::Term> own_term) {
    const cluster::LogStore& log = group_.log();
    if (is_behind()) return;
    const LogIndex seen_before = seen_;
    const auto entry_at = [&log](LogIndex at) -> const cluster::Entry& { return log.at(at); };
    while (seen_ < committed_) {
        const LogIndex index = next(seen_);
        const std::uint64_t pieces = reader_.pieces();
        // A queue that is not known yet would lose its messages here.
        if (missing_definitions() > 0) break;
        const bool is_command = log.at(index).type == cluster::EntryType::command;
        const CommitFate fate =
            is_command ? fate_of_commit(index, committed_, entry_at) : CommitFate::abandoned;
        if (fate == CommitFate::undecided) break;
        std::vector<QueueLogEntry> changes;
        bool is_continued = false;
        if (fate == CommitFate::whole) {
            const ShardEntry entry(log.at(index).data);
            is_continued = entry.is_continued;
            auto read = reader_.read_all(entry.payload);
            ASSERT(read.has_value());
            changes = std::move(*read);
            // Only this node's own entries are checked, because version 0.4.0 breaks the rule.
            if (own_term == log.at(index).term) check_entry(changes);
            for (const QueueLogEntry& one : changes) note_committed(one);
        }
        seen_ = index;
        const bool has_pieces = reader_.pieces() != pieces;
        unwritten_.add(
            index,
            log.at(index).term,
            std::move(changes),
            has_pieces,
            core_.now.monotonic,
            is_continued);
    }
    if (seen_ >= log.last() || seen_ != seen_before) note_voters();
    schedule_commit();
    limit_memory();
}

void ShardReplica::check_entry(const std::vector<QueueLogEntry>& changes) const {
    for (const QueueLogEntry& change : changes) {
        const QueueEntry* const queue = core_.topology.find_entry(queue_of(change));
        ASSERT(!queue || queue->home == id_);
    }
}

void ShardReplica::note_committed(const QueueLogEntry& change) {
    const auto* const messages = std::get_if<MessagesEntry>(&change);
    Queue* const queue = messages ? core_.topology.find_queue(messages->queue) : nullptr;
    if (!queue) return;
    queue->raft_committed_end = std::max(queue->raft_committed_end, messages->run.end());
    core_.list_to_run(*queue);
}

void ShardReplica::note_voters() {
    if (noted_ == group_.configuration()) return;
    noted_ = group_.configuration();
    std::vector<NodeId> voters;
    for (const cluster::Member& member : group_.configuration().members())
        if (member.role == cluster::Role::voter) voters.push_back(member.id);
    core_.topology.note_voters(id_, voters);
}

void ShardReplica::schedule_commit() const {
    if (const auto deadline = unwritten_.deadline()) core_.commits.make_at(*deadline);
}

void ShardReplica::limit_memory() {
    CommittedEntries& unwritten = unwritten_;
    const std::size_t bytes_max = core_.options.shard_log_bytes_max;
    // Most waiting entries stay, because their messages may be settled soon.
    const std::size_t kept = bytes_max / 4 * 3;
    if (unwritten.bytes() > bytes_max) note_applied(unwritten.write_down_to(kept));
    if (!group_.wants_snapshot()) return;
    // Uncommitted entries take room too, so one round may not be enough.
    for (std::size_t left = kept; group_.wants_snapshot(); left /= 2) {
        note_applied(unwritten.write_down_to(left));
        // The waiting entries serve lagging members as well as trailing ones do.
        cut_log(std::min(trailing_bytes_of(core_), kept - unwritten.bytes()));
        if (unwritten.bytes() == 0) break;
    }
    handle_output();
}

void ShardReplica::cut_log(std::size_t trailing_bytes) {
    // After a copy this node may have more than its log.
    const LogIndex index = std::min(applied_, group_.applied());
    if (index <= group_.log().snapshot_index()) return;
    Bytes marks;
    append_marks(marks, marks_);
    append_term_bounds(marks, group_.term_bounds(index));
    group_.take_snapshot(now_ms(), index, std::move(marks), trailing_bytes);
}

void ShardReplica::note_applied(LogIndex index) {
    if (index == LogIndex{}) return;
    applied_ = index;
    core_.topology.note_shard(id_, index.value());
    core_.commits.mark_agreed(id_, index.value());
}

}  // namespace lvt::broker
