#include "cluster/raft/raft_group.h"

#include "cluster/raft/engine.h"
#include "protocol/base/assert.h"

#include <algorithm>
#include <limits>

namespace lvt::cluster {
namespace {

/// Messages that wait for a vote to be durable; more are dropped, as the network might.
constexpr std::size_t kHeldMax = 4096;
constexpr std::size_t kInflightEntriesMax = 10'000;

std::vector<lvt_server> servers_of(const Configuration& configuration) {
    std::vector<lvt_server> servers;
    servers.reserve(configuration.members().size());
    for (const Member& member : configuration.members())
        servers.push_back({member.id.value(), static_cast<int>(member.role)});
    return servers;
}

/// Points into `servers`.
lvt_snapshot metadata_of(const Snapshot& snapshot, const std::vector<lvt_server>& servers) {
    return {
        snapshot.index.value(),
        snapshot.term.value(),
        snapshot.configuration_index.value(),
        servers.data(),
        servers.size()};
}

std::size_t largest(const std::vector<Entry>& entries) {
    std::size_t bytes = 0;
    for (const Entry& entry : entries) bytes = std::max(bytes, entry.data.size());
    return bytes;
}

/// The engine limits what is on its way by the number of entries, and puts them all into one message. What is committed is short, since it is
/// cut. The rest may be a very large command in many entries, behind thousands of small ones: there the largest counts.
std::size_t usual_entry_bytes(const LogStore& log, LogIndex commit) {
    std::size_t bytes = log.bytes() / std::max<std::size_t>(log.size(), 1) + 1;
    for (LogIndex i = std::max(next(commit), log.first()); i <= log.last(); i = next(i))
        bytes = std::max(bytes, log.at(i).data.size());
    return bytes;
}

Error refused(const char* why) { return Error{ErrorKind::invalid, why}; }

}  // namespace

RaftGroup::RaftGroup(Options options, LogStore log)
    : options_(std::move(options)),
      log_(std::move(log)),
      engine_(lvt_engine_new(options_.self.value(), options_.seed), lvt_engine_delete),
      lease_(options_.election_timeout_ms) {
    ASSERT(engine_ != nullptr && options_.self != NodeId{});
    lvt_engine_configure(
        engine_.get(),
        options_.election_timeout_ms,
        options_.heartbeat_ms,
        options_.install_snapshot_timeout_ms);
    lvt_engine_set_term_min(engine_.get(), options_.first_term.value());
}

RaftGroup::~RaftGroup() = default;

void RaftGroup::at(std::uint64_t now_ms) {
    ASSERT(now_ms >= now_ms_);
    now_ms_ = now_ms;
}

void RaftGroup::start(std::uint64_t now_ms, LogIndex applied) {
    ASSERT(!started_ && applied >= log_.snapshot_index() && applied <= log_.last());
    started_ = true;
    at(now_ms);
    if (options_.lease && log_.last() > LogIndex{1}) votes_from_ms_ = now_ms + lease_.length_ms();
    std::vector<lvt_entry> entries;
    entries.reserve(log_.size());
    for (LogIndex i = log_.first(); i <= log_.last(); i = next(i)) {
        const Entry& entry = log_.at(i);
        const bool change = entry.type == EntryType::change;
        entries.push_back(
            {entry.term.value(),
             static_cast<int>(entry.type),
             change ? entry.data.data() : nullptr,
             change ? entry.data.size() : 0});
    }
    std::vector<lvt_server> servers;
    lvt_snapshot metadata{};
    if (log_.snapshot()) {
        servers = servers_of(log_.snapshot()->configuration);
        metadata = metadata_of(*log_.snapshot(), servers);
    }
    applied_ = log_.snapshot_index();
    known_ = applied;
    commit_ = applied_;
    configuration_ = log_.configuration_at(log_.last()).second;
    if (configuration_.voters() == 1 && configuration_.role_of(options_.self) == Role::voter) {
        // The engine lets a lone voter lead in the term it had: what it had sent to a standby and lost in a crash would come
        // again with other words at the same place, in the same term.
        log_.set_vote(std::max(Term{log_.term().value() + 1}, options_.first_term), options_.self);
        vote_ticket_ = next_ticket_;
    }
    lvt_update update;
    lvt_engine_start(
        engine_.get(),
        now_ms_,
        log_.term().value(),
        log_.vote().value(),
        log_.snapshot() ? &metadata : nullptr,
        log_.first().value(),
        entries.data(),
        entries.size(),
        &update);
    absorb(update, {}, nullptr);
    advance();
}

void RaftGroup::tick(std::uint64_t now_ms) {
    at(now_ms);
    if (now_ms < deadline_ms()) return;
    if (now_ms >= votes_from_ms_) {
        for (auto& [candidate, message] : std::exchange(early_votes_, {}))
            receive(now_ms, std::move(message));
    }
    const std::uint64_t due_ms = lvt_engine_deadline(engine_.get());
    if (now_ms < due_ms) return;
    // A leader that is late itself has not read its followers' replies yet.
    if (state() == GroupState::leader && !links_.empty())
        timeout_.note_delay(now_ms - due_ms, now_ms);
    adjust_timeout();
    lvt_update update;
    lvt_engine_timeout(engine_.get(), now_ms_, &update);
    absorb(update, {}, nullptr);
    advance();
}

void RaftGroup::forget_silent_leader(std::uint64_t now_ms) {
    at(now_ms);
    lvt_engine_forget_leader(engine_.get(), now_ms_);
}

void RaftGroup::persisted(std::uint64_t now_ms, std::uint64_t ticket) {
    at(now_ms);
    ASSERT(ticket > persisted_ticket_ && ticket < next_ticket_);
    persisted_ticket_ = ticket;
    LogIndex stored;
    while (!writes_.empty() && writes_.front().ticket <= ticket) {
        stored = writes_.front().last;
        writes_.pop_front();
    }
    // What a later write replaces is not stored, whatever the disk holds.
    for (const Write& write : writes_) stored = std::min(stored, LogIndex{write.first.value() - 1});
    if (install_ticket_ != 0) {
        if (install_ticket_ <= ticket) finish_install();
    } else if (stored.value() > lvt_engine_last_stored(engine_.get())) {
        lvt_update update;
        lvt_engine_persisted_entries(engine_.get(), now_ms_, stored.value(), &update);
        absorb(update, {}, nullptr);
    }
    advance();
}

void RaftGroup::finish_install() {
    install_ticket_ = 0;
    const std::shared_ptr<const Snapshot>& snapshot = log_.snapshot();
    ASSERT(snapshot->index > applied_);
    // What was committed before is in it.
    committed_.clear();
    applied_ = snapshot->index;
    known_ = applied_;
    installed_ = snapshot;
    const std::vector<lvt_server> servers = servers_of(snapshot->configuration);
    const lvt_snapshot metadata = metadata_of(*snapshot, servers);
    lvt_update update;
    lvt_engine_persisted_snapshot(engine_.get(), now_ms_, &metadata, &update);
    absorb(update, {}, nullptr);
}

void RaftGroup::take_snapshot(
    std::uint64_t now_ms, LogIndex index, Bytes state, std::size_t trailing_bytes) {
    at(now_ms);
    ASSERT(index <= applied_ && index > log_.snapshot_index() && install_ticket_ == 0);
    const std::size_t trailing = log_.take_snapshot(index, std::move(state), trailing_bytes);
    const std::vector<lvt_server> servers = servers_of(log_.snapshot()->configuration);
    const lvt_snapshot metadata = metadata_of(*log_.snapshot(), servers);
    lvt_update update;
    lvt_engine_snapshot_taken(
        engine_.get(), now_ms_, &metadata, static_cast<unsigned>(trailing), &update);
    absorb(update, {}, nullptr);
}

void RaftGroup::absorb(
    const lvt_update& update, std::vector<Entry> given, const Snapshot* snapshot) {
    ASSERT(update.status == 0);
    const Term term{lvt_engine_term(engine_.get())};
    const NodeId vote{lvt_engine_vote(engine_.get())};
    if (term != log_.term() || vote != log_.vote()) {
        ASSERT(update.vote_changed);
        log_.set_vote(term, vote);
        vote_ticket_ = next_ticket_;
        state_changed_ = true;
        if (vote == options_.self) timeout_.note_candidacy(now_ms_);
    }
    if (update.entries_index != 0) absorb_entries(update, std::move(given));
    if (update.snapshot) {
        ASSERT(snapshot != nullptr && snapshot->index > applied_);
        log_.install(*snapshot);
        configuration_ = snapshot->configuration;
        writes_.clear();
        install_ticket_ = next_ticket_;
    }
    if (update.state_changed) state_changed_ = true;
    if (state() == GroupState::leader) {
        note_leader(term, options_.self);
        if (update.state_changed) {
            lease_.begin(now_ms_);
            surely_from_ = {};
            rejects_since_ms_.clear();
            links_.clear();
            timeout_.on_leader_message(term, now_ms_);
        }
    }
    absorb_messages(update);
    commit_ = std::max(commit_, commit_index());
    check();
    if (update.state_changed && state() == GroupState::leader && update.entries_index == 0 &&
        configuration_.voters() > 1) {
        // The engine speaks only where something is uncommitted. But a change of membership is safe only behind an entry of
        // the leader's own term, and only that tells which entries are committed.
        ++guarded_.barriers;
        (void)append(EntryType::barrier, {Bytes(8, '\0')});
    }
}

void RaftGroup::absorb_entries(const lvt_update& update, std::vector<Entry> given) {
    const LogIndex first{update.entries_index};
    ASSERT(first > commit_ && install_ticket_ == 0);
    std::vector<Entry> entries;
    if (update.barrier) {
        entries.push_back({log_.term(), EntryType::barrier, Bytes(8, '\0')});
    } else {
        ASSERT(update.entries_offset + update.entries_count == given.size());
        given.erase(
            given.begin(), given.begin() + static_cast<std::ptrdiff_t>(update.entries_offset));
        entries = std::move(given);
    }
    bool changes = first <= log_.last();
    for (const Entry& entry : entries) changes |= entry.type == EntryType::change;
    log_.write(first, std::move(entries));
    if (changes) configuration_ = log_.configuration_at(log_.last()).second;
    writes_.push_back({next_ticket_, first, log_.last()});
}

void RaftGroup::absorb_messages(const lvt_update& update) {
    for (std::size_t i = 0; i < update.messages_count; ++i) {
        const lvt_message from = lvt_engine_message(engine_.get(), i);
        Message message{options_.group, options_.self, NodeId{from.peer}, Term{from.term}, {}, {}};
        message.words = {from.version, from.features, from.capacity};
        switch (from.type) {
            case LVT_APPEND_ENTRIES:
                ASSERT(log_.term_of(LogIndex{from.index}) == Term{from.index_term});
                send_entries(
                    std::move(message),
                    LogIndex{from.index},
                    LogIndex{from.index + from.count},
                    LogIndex{from.commit});
                continue;
            case LVT_APPEND_ENTRIES_RESULT:
                message.body = AppendEntriesResult{LogIndex{from.commit}, LogIndex{from.index}};
                // The engine leaves the index to chance here. Who leads in this term by now would take it for what is stored.
                if (leader_is_stale_) {
                    ++guarded_.stale_leaders;
                    message.body = AppendEntriesResult{};
                }
                lease_.repeat(message.words, leader_is_stale_);
                break;
            case LVT_REQUEST_VOTE:
                message.body = RequestVote{
                    NodeId{from.candidate},
                    LogIndex{from.index},
                    Term{from.index_term},
                    from.flag,
                    from.pre_vote};
                break;
            case LVT_REQUEST_VOTE_RESULT:
                message.body = RequestVoteResult{from.flag, from.pre_vote};
                // The engine echoes the term that was asked for. Who has the longest log and an earlier term would never be elected, nor
                // let another one be.
                if (from.pre_vote && !from.flag && message.term < log_.term()) {
                    ++guarded_.terms_told;
                    message.term = log_.term();
                }
                break;
            case LVT_INSTALL_SNAPSHOT:
                ASSERT(log_.snapshot_index().value() == from.index);
                message.body = InstallSnapshot{*log_.snapshot()};
                break;
            default:
                message.body = TimeoutNow{LogIndex{from.index}, Term{from.index_term}};
                LeaderLease::stamp(message.words, now_ms_);
                break;
        }
        hold({message.to, encode_message(message, {})});
    }
}

void RaftGroup::hold(Outgoing message) {
    if (held_.size() < kHeldMax) held_.push_back({vote_ticket_, std::move(message)});
}

void RaftGroup::note_leader(Term term, NodeId leader) {
    // Two leaders in one term: the engine would take one for the other and write into foreign memory.
    ASSERT(leader_term_ != term || leader_ == leader);
    leader_term_ = term;
    leader_ = leader;
    lvt_engine_set_term_min(engine_.get(), 0);
}

void RaftGroup::check() const {
    const lvt_engine* engine = engine_.get();
    ASSERT(lvt_engine_commit_index(engine) >= commit_.value() || install_ticket_ != 0);
    ASSERT(lvt_engine_last_index(engine) == log_.last().value());
    ASSERT(commit_ <= log_.last());
    ASSERT(lvt_engine_last_stored(engine) <= log_.last().value());
    ASSERT(applied_ <= commit_);
}

void RaftGroup::advance() {
    while (install_ticket_ == 0 && !has_diverged_) {
        const LogIndex stored{lvt_engine_last_stored(engine_.get())};
        if (applied_ >= std::min(commit_index(), stored)) break;
        applied_ = next(applied_);
        const Entry& entry = log_.at(applied_);
        if (applied_ > known_) committed_.push_back({applied_, entry.term, entry.type, entry.data});
        if (entry.type == EntryType::change)
            commit_change(applied_, *Configuration::decode(entry.data));
    }
    if (options_.tells_commit) tell_commit();
}

void RaftGroup::tell_commit() {
    const LogIndex commit = commit_index();
    if (state() != GroupState::leader || install_ticket_ != 0 || commit != log_.last()) return;
    if (told_term_ != log_.term()) told_.clear();
    told_term_ = log_.term();
    for (const Member& member : configuration_.members()) {
        const auto told = told_.find(member.id);
        // Who has not been sent any is still being asked what it has.
        if (told == told_.end() || told->second >= commit || held_.size() == kHeldMax) continue;
        if (lvt_engine_match_index(engine_.get(), member.id.value()) < commit.value()) continue;
        const auto chain = log_.chain_of(commit);
        if (!chain) return;
        told->second = commit;
        Message message{options_.group, options_.self, member.id, log_.term(), append_words_, {}};
        LeaderLease::stamp(message.words, now_ms_);
        message.body = AppendEntries{commit, *log_.term_of(commit), *chain, commit, {}};
        held_.push_back({vote_ticket_, {member.id, encode_message(message, {})}});
    }
}

void RaftGroup::commit_change(LogIndex index, const Configuration& configuration) {
    const std::vector<lvt_server> servers = servers_of(configuration);
    const lvt_snapshot metadata{index.value(), 0, 0, servers.data(), servers.size()};
    lvt_update update;
    lvt_engine_configuration(engine_.get(), now_ms_, &metadata, &update);
    absorb(update, {}, nullptr);
}

GroupOutput RaftGroup::take() {
    GroupOutput out;
    if (log_.dirty()) {
        out.record = log_.take_record();
        out.ticket = next_ticket_++;
    }
    while (!held_.empty() && held_.front().after <= persisted_ticket_) {
        out.messages.push_back(std::move(held_.front().message));
        held_.pop_front();
    }
    out.installed = std::exchange(installed_, nullptr);
    out.committed = std::exchange(committed_, {});
    out.state_changed = std::exchange(state_changed_, false);
    out.rolled_back = std::exchange(rolled_back_, {});
    out.diverged_at = std::exchange(diverged_at_, std::nullopt);
    return out;
}

Result<void> RaftGroup::can_submit() const {
    if (state() != GroupState::leader) return refused("this node does not lead the group");
    if (lvt_engine_transferee(engine_.get()) != 0)
        return refused("leadership of the group is being transferred");
    return {};
}

Result<LogIndex> RaftGroup::append(EntryType type, std::vector<Bytes> data) {
    LVT_TRY(can_submit());
    std::vector<Entry> entries;
    std::vector<lvt_entry> given;
    entries.reserve(data.size());
    for (Bytes& octets : data) {
        ASSERT(octets.size() <= kEntryBytesMax);
        const Entry& entry = entries.emplace_back(Entry{log_.term(), type, std::move(octets)});
        given.push_back(
            {entry.term.value(), static_cast<int>(type), entry.data.data(), entry.data.size()});
    }
    const std::size_t size = std::max(largest(entries), usual_entry_bytes(log_, commit_));
    lvt_engine_set_inflight_max(
        engine_.get(),
        static_cast<unsigned>(
            std::clamp<std::size_t>(options_.inflight_bytes_max / size, 1, kInflightEntriesMax)));
    const LogIndex first = next(log_.last());
    lvt_update update;
    lvt_engine_submit(engine_.get(), now_ms_, given.data(), given.size(), &update);
    absorb(update, std::move(entries), nullptr);
    return first;
}

Result<LogIndex> RaftGroup::submit(std::uint64_t now_ms, std::vector<Bytes> commands) {
    at(now_ms);
    ASSERT(!commands.empty());
    Result<LogIndex> first = append(EntryType::command, std::move(commands));
    advance();
    return first;
}

Result<LogIndex> RaftGroup::submit_barrier(std::uint64_t now_ms) {
    at(now_ms);
    Result<LogIndex> index = append(EntryType::barrier, {Bytes(8, '\0')});
    advance();
    return index;
}

std::uint64_t RaftGroup::deadline_ms() const {
    // Alone, a leader has nobody to remind of itself, and nobody to lose.
    const bool alone = state() == GroupState::leader && configuration_.members().size() == 1;
    if (alone || has_diverged_) return std::numeric_limits<std::uint64_t>::max();
    const std::uint64_t deadline = lvt_engine_deadline(engine_.get());
    return early_votes_.empty() ? deadline : std::min(deadline, votes_from_ms_);
}

GroupState RaftGroup::state() const {
    if (has_diverged_) return GroupState::follower;
    switch (lvt_engine_state(engine_.get())) {
        case LVT_ENGINE_LEADER:
            return GroupState::leader;
        case LVT_ENGINE_CANDIDATE:
            return GroupState::candidate;
        default:
            return GroupState::follower;
    }
}

NodeId RaftGroup::leader() const {
    // The engine still names the leader of an earlier term.
    const bool known = leader_term_ == log_.term() && lvt_engine_leader(engine_.get()) != 0;
    return known && !has_diverged_ ? leader_ : NodeId{};
}

std::uint64_t RaftGroup::leads_surely_until_ms() const {
    const bool hands_over = can_submit().has_error();
    if (hands_over || commit_ < surely_from_) return 0;
    return lease_.end_ms(configuration_, options_.self);
}

std::uint64_t RaftGroup::confirmed_ms() const {
    if (state() != GroupState::leader) return 0;
    const std::uint64_t end_ms = lease_.end_ms(configuration_, options_.self);
    return end_ms == 0 ? 0 : end_ms - lease_.length_ms();
}

LogIndex RaftGroup::commit_index() const {
    return LogIndex{lvt_engine_commit_index(engine_.get())};
}

LogIndex RaftGroup::stored() const { return LogIndex{lvt_engine_last_stored(engine_.get())}; }

bool RaftGroup::wants_snapshot() const {
    return log_.bytes() > options_.log_bytes_max && applied_ > log_.snapshot_index() &&
           install_ticket_ == 0;
}

// ---- Changes of membership, one at a time

namespace {

Error change_refused(const char* why) { return Error{ErrorKind::invalid, why}; }

}  // namespace

Result<void> RaftGroup::can_change() const {
    LVT_TRY(can_submit());
    if (lvt_engine_uncommitted_change(engine_.get()) != 0 || lvt_engine_catching_up(engine_.get()))
        return change_refused("another change of the group's members is under way");
    // Without a committed entry of its own term a leader might not know of a change that a predecessor began elsewhere.
    const std::optional<Term> committed = log_.term_of(commit_index());
    if (configuration_.voters() > 1 && committed != log_.term())
        return change_refused("this node has only just become the leader");
    return {};
}

Result<LogIndex> RaftGroup::change(const Configuration& configuration) {
    Result<LogIndex> index = append(EntryType::change, {configuration.encode()});
    advance();
    return index;
}

Result<LogIndex> RaftGroup::add(std::uint64_t now_ms, NodeId id) {
    at(now_ms);
    LVT_TRY(can_change());
    if (configuration_.role_of(id))
        return change_refused("the node is a member of the group already");
    if (configuration_.members().size() == kMembersMax) return change_refused("the group is full");
    return change(configuration_.with(id));
}

Result<void> RaftGroup::catch_up(std::uint64_t now_ms, NodeId id) {
    at(now_ms);
    LVT_TRY(can_change());
    // The engine takes any id, and any state, and would write into foreign memory.
    if (configuration_.role_of(id) != Role::standby)
        return change_refused("the node is no standby of the group");
    lvt_update update;
    lvt_engine_catch_up(engine_.get(), now_ms_, id.value(), &update);
    absorb(update, {}, nullptr);
    advance();
    return {};
}

Result<LogIndex> RaftGroup::promote(std::uint64_t now_ms, NodeId id) {
    at(now_ms);
    LVT_TRY(can_change());
    if (configuration_.role_of(id) != Role::standby)
        return change_refused("the node is no standby of the group");
    if (catch_up_of(id) != CatchUp::finished)
        return change_refused("the standby has not caught up");
    return change(configuration_.with_role(id, Role::voter));
}

Result<LogIndex> RaftGroup::remove(std::uint64_t now_ms, NodeId id) {
    at(now_ms);
    LVT_TRY(can_change());
    if (!configuration_.role_of(id)) return change_refused("the node is no member of the group");
    // Alone with a change that removes it, a leader that restarts could neither lead nor let anybody else.
    if (id == options_.self)
        return change_refused("a leader cannot remove itself: it has to transfer leadership first");
    return change(configuration_.without(id));
}

Result<void> RaftGroup::transfer(std::uint64_t now_ms, NodeId to) {
    at(now_ms);
    LVT_TRY(can_submit());
    if (configuration_.role_of(to) != Role::voter || to == options_.self)
        return change_refused("leadership can be transferred only to another voter");
    surely_from_ = next(log_.last());
    lvt_update update;
    lvt_engine_transfer(engine_.get(), now_ms_, to.value(), &update);
    absorb(update, {}, nullptr);
    advance();
    return {};
}

CatchUp RaftGroup::catch_up_of(NodeId id) const {
    switch (lvt_engine_catch_up_status(engine_.get(), id.value())) {
        case LVT_CATCH_UP_RUNNING:
            return CatchUp::running;
        case LVT_CATCH_UP_ABORTED:
            return CatchUp::aborted;
        case LVT_CATCH_UP_FINISHED:
            return CatchUp::finished;
        default:
            return CatchUp::none;
    }
}

}  // namespace lvt::cluster
