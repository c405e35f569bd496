#include "broker/core/replication/shard_leadership.h"

#include "broker/core/replication/shard_members.h"

#include <algorithm>
#include <limits>

namespace lvt::broker {

using cluster::LogIndex;
using cluster::NodeId;

namespace {

/// The entries of a large message are built only while the log has fewer uncommitted entries than
/// this. Building them all at once could take as long as the followers' election timeout.
constexpr std::size_t kPiecesAhead = 8;
/// Other voters elect a leader within this time, and it sends a heartbeat.
constexpr Milliseconds kListenTime{5000};
/// A Raft group abandons a handover after an election timeout.
constexpr Milliseconds kHandoverTime{600};
constexpr Milliseconds kHandoverInterval{2000};
/// If a queue has more runs of delivered messages than this, all its messages count as delivered.
constexpr std::size_t kDeliveredRunsMax = 50'000;
/// The approximate size of one entry with such runs.
constexpr std::size_t kDeliveredEntryBytes = std::size_t{1024} * 1024;

}  // namespace

Milliseconds ShardLeadership::next_deadline() const {
    const Milliseconds delivers = delivers_from_.value_or(Milliseconds::max());
    return hands_over_until_ == Milliseconds{0} ? delivers : std::min(delivers, hands_over_until_);
}

void ShardLeadership::check_invariants() const {
    if (!leads_term_) return;
    // A node runs the queues only while it is the Raft leader, and has all their messages.
    ASSERT(replica_.is_leader() && group_.term() == *leads_term_);
    ASSERT(!opening_term_ && !replica_.is_behind());
}

void ShardLeadership::on_timer() {
    if (delivers_from_ && *delivers_from_ <= core_.now.monotonic) {
        delivers_from_.reset();
        note_lease();
    }
    if (hands_over_until_ != Milliseconds{0} && hands_over_until_ <= core_.now.monotonic) {
        // A single member has no heartbeat that would open the shard again.
        hands_over_until_ = {};
        if (replica_.end_listening()) change_members();
        advance();
    }
    if (!replica_.tick()) return;
    if (replica_.is_leader()) change_members();
    advance();
}

void ShardLeadership::on_joined() {
    if (!replica_.awaits_join()) return;
    replica_.end_hold();
    if (replica_.listens_first()) hands_over_until_ = core_.now.monotonic + kListenTime;
    advance();
}

void ShardLeadership::end_commit() {
    if (!unsubmitted_.end_commit(taken_.marks(), core_.topology.applied().index)) return;
    commits_.await(replica_.id());
    submit(kPiecesAhead);
}

void ShardLeadership::advance() {
    replica_.handle_output();
    replica_.apply(leads_term_);
    update_role();
    if (leads_term_) submit(kPiecesAhead);
    note_lease();
}

void ShardLeadership::update_role() {
    const bool leads = replica_.is_leader() && !replica_.is_out();
    const cluster::Term term = group_.term();
    if (leads_term_ && (!leads || *leads_term_ != term)) lose();
    if (!leads) opening_term_.reset();
    if (!leads || leads_term_ || opening_term_ == term) return;
    if (replica_.awaits_join() || replica_.listens_first()) return;
    if (core_.now.monotonic < hands_over_until_ || group_.can_submit().has_error()) return;
    // The shard opens only when an entry of this term is committed, and with it all earlier ones.
    // No entry from an earlier leadership of this node may be uncommitted either.
    const LogIndex last = group_.commit_index();
    if (group_.log().last() != last) return;
    if (group_.log().term_of(last) != term || group_.wants_barrier()) {
        // A single member would not append such an entry by itself.
        (void)group_.submit_barrier(replica_.now_ms());
        return replica_.handle_output();
    }
    if (replica_.seen() != last) return;
    replica_.write_all_committed();
    opening_term_ = term;
    core_.commits.request();
    core_.wait({core_.commits.ticket(), {}, Waiter::ShardOpened{replica_.id(), term}});
}

bool ShardLeadership::has_predecessor() const {
    // The log of the first leader has only its first configuration and one barrier.
    return group_.log().last() > LogIndex{2} && group_.configuration().voters() > 1;
}

void ShardLeadership::open(cluster::Term term) {
    if (opening_term_ != term || group_.term() != term) return;
    opening_term_.reset();
    ASSERT(!leads_term_);
    leads_term_ = term;
    taken_ = TakenPublishes(replica_.marks());
    if (has_predecessor()) delivers_from_ = replica_.monotonic_of(group_.leads_alone_from_ms());
    listener_.on_shard_gained(replica_.id(), term);
    note_lease();
}

void ShardLeadership::note_lease() {
    if (!leads_term_) return;
    const bool waits = delivers_from_ > core_.now.monotonic;
    const Milliseconds until = replica_.monotonic_of(waits ? 0 : group_.leads_surely_until_ms());
    if (core_.topology.note_surely_served(replica_.id(), until, core_.now.monotonic))
        listener_.on_lease_regained(replica_.id());
}

void ShardLeadership::lose() {
    ASSERT(leads_term_);
    leads_term_.reset();
    replica_.stop_measuring();
    unsubmitted_ = {};
    listener_.on_shard_lost(replica_.id());
    commits_.forget(replica_.id());
}

storage::RecordWriter& ShardLeadership::writer() {
    return unsubmitted_.writer(core_.topology.applied().index);
}

void ShardLeadership::add_pieces(UnsubmittedEntries::Write write) {
    unsubmitted_.add_pieces(std::move(write), core_.topology.applied().index);
}

void ShardLeadership::submit(std::size_t pieces_ahead) {
    const std::uint64_t before = group_.log().last().value();
    const std::size_t ahead = before - std::min(before, replica_.committed().value());
    auto taken = unsubmitted_.take(pieces_ahead - std::min(pieces_ahead, ahead));
    if (taken.entries.empty()) return;
    const auto submitted = group_.submit(replica_.now_ms(), std::move(taken.entries));
    ASSERT(submitted.has_value());
    for (const std::size_t count : taken.commit_ends)
        commits_.note_submitted(replica_.id(), LogIndex{before + count});
    replica_.measure();
    replica_.handle_output();
}

bool ShardLeadership::may_grow() {
    const cluster::LogStore& log = group_.log();
    if (group_.configuration().members().size() > 1 || log.first() > LogIndex{1}) return true;
    replica_.shorten_log(false);
    if (log.first() > LogIndex{1}) return true;
    // A new snapshot needs an entry after the previous one.
    (void)group_.submit_barrier(replica_.now_ms());
    return false;
}

void ShardLeadership::change_members() {
    if (replica_.listens_first()) return;
    if (replica_.is_behind()) {
        if (core_.now.monotonic >= next_handover_) hand_over();
        return;
    }
    const ShardPlace& place = replica_.place();
    if (place.members.size() == 1 || !may_grow()) return;
    const ShardStep step = step_towards(place, core_.node.id, group_, replica_.now_ms());
    if (step.hands_over && core_.now.monotonic >= next_handover_) hand_over();
    if (std::exchange(left_, step.left) == step.left || step.left == NodeId{}) return;
    listener_.on_member_left(replica_.id(), step.left);
}

void ShardLeadership::log_delivered() {
    std::vector<Bytes> entries;
    storage::RecordWriter changes;
    const auto end_one = [&] {
        if (!changes.empty())
            entries.push_back(make_shard_entry(changes.take(), {}, core_.topology.applied().index));
    };
    for (const storage::DeliveredAtStopEntry& one : listener_.unacknowledged(replica_.id())) {
        if (one.runs.size() > kDeliveredRunsMax) continue;
        changes.delivered_at_stop(one.queue, one.runs);
        if (changes.size() >= kDeliveredEntryBytes) end_one();
    }
    end_one();
    if (entries.empty()) return;
    (void)group_.submit(replica_.now_ms(), std::move(entries));
    replica_.handle_output();
}

void ShardLeadership::begin_handover() {
    opening_term_.reset();
    if (leads_term_) {
        listener_.on_handover();
        // The pending changes go into the log, so that the next leader has what local clients have
        // published without confirms.
        submit_all_();
        submit(std::numeric_limits<std::size_t>::max());
        log_delivered();
        lose();
    }
    // Nothing can be added to the log during the handover.
    hands_over_until_ = core_.now.monotonic + kHandoverTime;
    next_handover_ = core_.now.monotonic + kHandoverInterval;
}

void ShardLeadership::hand_over() {
    begin_handover();
    const auto& members = replica_.place().members;
    for (std::size_t tries = 0; tries < members.size(); ++tries) {
        const ShardPlace::Member& next = members[successor_++ % members.size()];
        if (next.id == core_.node.id || next.part != ShardPart::keeps || !next.online) continue;
        if (group_.transfer(replica_.now_ms(), next.id).has_value()) break;
    }
    replica_.handle_output();
}

bool ShardLeadership::hand_over(NodeId to) {
    if (to == core_.node.id) return false;
    // A leader whose disk hangs may never open the shard, so only its Raft state counts here.
    if (!replica_.is_leader() || replica_.listens_first()) return false;
    const ShardPlace::Member* const successor = replica_.place().find(to);
    if (!successor || successor->part != ShardPart::keeps) return false;
    // A node that has not joined has no streams, which would tell it who is online.
    if (!successor->online && !replica_.awaits_join()) return false;
    if (group_.configuration().role_of(to) != cluster::Role::voter) return false;
    begin_handover();
    const bool begun = group_.transfer(replica_.now_ms(), to).has_value();
    replica_.handle_output();
    return begun;
}

}  // namespace lvt::broker
