#include "cluster/node/membership.h"

#include "cluster/node/lineage.h"
#include "protocol/base/assert.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::cluster {
namespace {

/// Of a command that is a member's name and address, and of a snapshot of nothing else.
constexpr std::uint8_t kMembershipVersion = 1;
/// Of a command that is a proposal, and of a snapshot with what they have made.
constexpr std::uint8_t kProposalVersion = 2;
constexpr std::uint64_t kLookIntervalMs = 100;
/// Heartbeats cause most wake-ups of an idle node. Five of these fit into the election timeout.
constexpr unsigned kHeartbeatMs = 90;
/// A command that has not come back is submitted again.
constexpr std::uint64_t kSubmitIntervalMs = 3000;
/// A standby that has not replied to heartbeats for this long counts as down.
constexpr std::uint64_t kStandbySilenceMs = 2000;

RaftGroup::Options group_options(NodeId self, std::uint32_t seed, Term first_term) {
    RaftGroup::Options out;
    out.group = kMetadataGroup;
    out.self = self;
    out.seed = seed;
    out.heartbeat_ms = kHeartbeatMs;
    out.first_term = first_term;
    return out;
}

}  // namespace

Membership::Membership(NodeId self, std::uint32_t seed, LogStore log, Term first_term)
    : group_(group_options(self, seed, first_term), std::move(log)), self_(self) {}

void Membership::start(std::uint64_t now_ms, LogIndex settled) {
    now_ms_ = now_ms;
    LogIndex applied;
    if (const auto snapshot = group_.log().snapshot()) {
        install(*snapshot);
        output_.installed = snapshot;
        applied = snapshot->index;
    }
    group_.start(now_ms, applied);
    group_.settle(settled);
}

void Membership::tick(std::uint64_t now_ms) {
    now_ms_ = now_ms;
    group_.tick(now_ms);
    lead(now_ms);
}

void Membership::receive(std::uint64_t now_ms, Message message) {
    now_ms_ = now_ms;
    if (message.group != kMetadataGroup || message.to != self_ || is_former(message.from)) return;
    heard_ms_[message.from] = now_ms;
    group_.receive(now_ms, std::move(message));
}

void Membership::persisted(std::uint64_t now_ms, std::uint64_t ticket) {
    now_ms_ = now_ms;
    group_.persisted(now_ms, ticket);
}

void Membership::resign(std::uint64_t now_ms, const std::function<bool(NodeId)>& is_there) {
    now_ms_ = now_ms;
    if (leads()) hand_over(now_ms, is_there);
}

std::uint64_t Membership::deadline_ms() const {
    return leads() ? std::min(group_.deadline_ms(), next_look_ms_) : group_.deadline_ms();
}

std::vector<NodeId> Membership::members() const {
    std::vector<NodeId> out;
    for (const Member& one : committed_.members()) out.push_back(one.id);
    std::ranges::sort(out);
    return out;
}

Leases::Log Membership::log_for_leases() const {
    Leases::Log log{
        group_.confirmed_ms(), group_.log().last().value(), group_.commit_index().value(), {}};
    for (const Member& one : configuration().members()) log.members.push_back(one.id);
    return log;
}

void Membership::admit(std::uint64_t now_ms, std::uint64_t link, const Peer& peer) {
    now_ms_ = now_ms;
    if (!leads()) {
        const bool known = leader().value() != 0;
        output_.answers.emplace_back(
            link,
            JoinAnswer{known ? JoinStatus::not_leader : JoinStatus::later, {}, leader(), {}, {}});
        return;
    }
    if (is_former(peer.id)) {
        output_.answers.emplace_back(
            link,
            JoinAnswer{
                JoinStatus::refused,
                {},
                leader(),
                {},
                "it was removed from this cluster, and has to be reset"});
        return;
    }
    note(now_ms, peer);
    asking_[peer.id] = link;
    // The node is a member already if it has missed the first reply.
    answer_joins();
    next_look_ms_ = now_ms;
    lead(now_ms);
}

void Membership::note(std::uint64_t, const Peer& peer) {
    const auto known = addresses_.find(peer.id);
    if (known != addresses_.end() && known->second.starts >= peer.starts) return;
    Peer& news = news_[peer.id];
    if (news.starts < peer.starts) news = peer;
}

void Membership::lead(std::uint64_t now_ms) {
    if (!leads()) {
        asking_.clear();
        submitted_ms_.clear();
        return;
    }
    if (now_ms < next_look_ms_) return;
    next_look_ms_ = now_ms + kLookIntervalMs;
    for (const auto& [id, peer] : news_) {
        if (!group_.configuration().role_of(id)) continue;
        std::uint64_t& submitted = submitted_ms_[id];
        if (submitted != 0 && now_ms < submitted + kSubmitIntervalMs) continue;
        Bytes command;
        ByteWriter out(command);
        out.u8(kMembershipVersion);
        write_peer(out, peer);
        if (group_.submit(now_ms, {std::move(command)}).has_value()) submitted = now_ms;
    }
    // One change at a time: what is refused now is tried again at the next look.
    if (group_.configuration() != committed_) return;
    for (const auto& [id, link] : asking_)
        if (!committed_.role_of(id) && group_.add(now_ms, id).has_value()) return;
    if (committed_.voters() < kVotersMax) advance_standbys(now_ms);
}

void Membership::advance_standbys(std::uint64_t now_ms) {
    std::vector<NodeId> lagging;
    for (const Member& one : committed_.members()) {
        if (one.role != Role::standby || !may_become_voter(one.id, now_ms)) continue;
        if (group_.catch_up_of(one.id) != CatchUp::finished)
            lagging.push_back(one.id);
        else if (group_.promote(now_ms, one.id).has_value())
            return;
    }
    if (lagging.empty() || now_ms < removal_waits_until_ms_) return;
    if (group_.catch_up(now_ms, lagging[catch_ups_ % lagging.size()]).has_error()) return;
    ++catch_ups_;
    // The standby reports progress only in reply to entries, and it may have all of them already.
    (void)group_.submit_barrier(now_ms);
}

bool Membership::may_become_voter(NodeId id, std::uint64_t now_ms) const {
    const auto heard = heard_ms_.find(id);
    if (heard == heard_ms_.end() || heard->second + kStandbySilenceMs < now_ms) return false;
    // With two votes, one more failure of a repaired node would count twice.
    return std::ranges::none_of(committed_.members(), [id](const Member& other) {
        return is_other_identity(other.id, id);
    });
}

void Membership::answer_joins() {
    std::erase_if(asking_, [&](const auto& one) {
        if (!committed_.role_of(one.first)) return false;
        output_.answers.emplace_back(
            one.second, JoinAnswer{JoinStatus::welcome, {}, leader(), {}, {}});
        return true;
    });
}

void Membership::apply(const Committed& entry) {
    applied_ = entry.index;
    if (entry.type == EntryType::change) {
        const Result<Configuration> found = Configuration::decode(entry.data);
        ASSERT(found.has_value());
        return apply_change(*found);
    }
    if (entry.type != EntryType::command) return;
    ByteReader in(entry.data);
    const std::uint8_t version = in.u8();
    if (auto proposal = proposal_of(entry.data)) {
        output_.commands.emplace_back(entry.index, std::move(*proposal));
        return;
    }
    // A command of a later version changes nothing that this one knows.
    if (version != kMembershipVersion) return;
    const Peer peer = read_peer(in);
    if (!in.ok()) return;
    Peer& known = addresses_[peer.id];
    if (peer.starts >= known.starts) known = peer;
    const auto news = news_.find(peer.id);
    if (news != news_.end() && news->second.starts <= peer.starts) news_.erase(news);
    submitted_ms_.erase(peer.id);
    output_.changed = true;
}

std::optional<ProposedCommand> Membership::proposal_of(ByteView command) {
    ByteReader in(command);
    if (in.u8() != kProposalVersion) return std::nullopt;
    Result<ProposedCommand> proposal = decode_proposal(in.rest());
    return proposal.has_value() ? std::optional(std::move(*proposal)) : std::nullopt;
}

void Membership::submit(std::uint64_t now_ms, std::vector<Bytes> proposals) {
    now_ms_ = now_ms;
    for (Bytes& one : proposals) {
        one.insert(one.begin(), static_cast<char>(kProposalVersion));
        if (one.size() > kEntryBytesMax || decode_proposal(ByteView(one).substr(1)).has_error())
            return;
    }
    if (!proposals.empty() && leads()) (void)group_.submit(now_ms, std::move(proposals));
}

void Membership::provide_state(std::uint64_t now_ms, LogIndex index, ByteView state) {
    now_ms_ = now_ms;
    state_wanted_ = false;
    if (index > group_.log().snapshot_index()) group_.take_snapshot(now_ms, index, encode(state));
}

Result<ByteView> Membership::state_of(const Snapshot& snapshot) {
    ByteReader in(snapshot.state);
    const std::uint8_t version = in.u8();
    (void)read_peers(in);
    if (!in.ok() || (version != kMembershipVersion && version != kProposalVersion))
        return Error{ErrorKind::corrupt, "the cluster's snapshot is malformed"};
    return in.rest();
}

void Membership::note_progress() {
    if (caught_up_ || leader().value() == 0) return;
    const LogIndex commit = group_.commit_index();
    // Older ones may be all that an old leader told of.
    caught_up_ = applied_ >= commit && group_.log().term_of(commit) == group_.term();
}

Bytes Membership::encode(ByteView state) const {
    Bytes bytes;
    ByteWriter out(bytes);
    out.u8(kProposalVersion);
    std::vector<Peer> peers;
    for (const auto& [id, peer] : addresses_) peers.push_back(peer);
    write_peers(out, peers);
    bytes += state;
    return bytes;
}

void Membership::install(const Snapshot& snapshot) {
    committed_ = snapshot.configuration;
    applied_ = snapshot.index;
    addresses_.clear();
    ByteReader in(snapshot.state);
    const std::uint8_t version = in.u8();
    if (version == kMembershipVersion || version == kProposalVersion)
        for (const Peer& one : read_peers(in)) addresses_[one.id] = one;
    output_.changed = true;
}

MembershipOutput Membership::take() {
    lead(now_ms_);
    GroupOutput out = group_.take();
    output_.record = std::move(out.record).join();
    output_.ticket = out.ticket;
    output_.messages = std::move(out.messages);
    if (out.installed) {
        install(*out.installed);
        output_.commands.clear();
        output_.installed = std::move(out.installed);
    }
    for (const Committed& entry : out.committed) apply(entry);
    for (const NodeId id : out.rolled_back)
        output_.log.emplace_back(
            LogLevel::warning,
            fmt::format(
                "node {} has lost definitions that it had stored, as after a restore from a "
                "snapshot; it receives them again",
                to_text(id)));
    if (out.diverged_at) {
        // No entry is applied any more, but the node has to know whom it can copy from.
        committed_ = group_.log().configuration_at(group_.settled()).second;
        output_.changed = true;
        output_.log.emplace_back(
            LogLevel::error,
            fmt::format(
                "the leader's log of definitions contradicts this node's at entry {}",
                out.diverged_at->value()));
    }
    note_progress();
    if (group_.wants_snapshot() && applied_ > group_.log().snapshot_index() &&
        !std::exchange(state_wanted_, true))
        output_.wants_state = applied_;
    if (leader() != last_leader_) {
        last_leader_ = leader();
        output_.changed = true;
        output_.log.emplace_back(
            LogLevel::info,
            leads() ? "this node leads the cluster"
            : last_leader_.value() == 0
                ? "the cluster has no leader now"
                : fmt::format("node {} leads the cluster", to_text(last_leader_)));
    }
    return std::exchange(output_, {});
}

// ---- Members that leave

namespace {

/// Former members that are remembered, so that who comes back late is told.
constexpr std::size_t kFormerMax = 4096;
/// A removal that had to wait is requested again within this time.
constexpr std::uint64_t kRemovalRetryMs = 1000;

}  // namespace

bool Membership::is_former(NodeId id) const {
    const auto known = addresses_.find(id);
    return known != addresses_.end() && known->second.starts == kGone;
}

std::set<NodeId> Membership::former() const {
    std::set<NodeId> out;
    for (const auto& [id, peer] : addresses_)
        if (peer.starts == kGone) out.insert(id);
    return out;
}

/// Which is committed: the same at the same place on every node.
void Membership::apply_change(const Configuration& next) {
    const Configuration before = std::exchange(committed_, next);
    for (const Member& one : next.members())
        if (before.role_of(one.id) != one.role)
            output_.log.emplace_back(
                LogLevel::info,
                fmt::format(
                    "node {} is {} of the cluster",
                    to_text(one.id),
                    one.role == Role::voter ? "a voter" : "a standby"));
    for (const Member& one : before.members()) {
        if (next.role_of(one.id)) continue;
        // In the place of its address, so that it is in every snapshot, and no older address comes back.
        Peer& gone = addresses_[one.id];
        output_.log.emplace_back(
            LogLevel::info,
            fmt::format("node {} ({}) has left the cluster", to_text(one.id), gone.name));
        gone = Peer{one.id, {}, {}, 0, kGone};
        news_.erase(one.id);
        heard_ms_.erase(one.id);
        if (one.id == self_) output_.removed = true;
    }
    const std::set<NodeId> gone = former();
    if (gone.size() > kFormerMax) addresses_.erase(*gone.begin());
    output_.changed = true;
    answer_joins();
}

RemoveStatus Membership::remove(
    std::uint64_t now_ms, NodeId id, bool by_itself, const std::function<bool(NodeId)>& is_there) {
    now_ms_ = now_ms;
    if (is_former(id)) return RemoveStatus::done;
    if (!committed_.role_of(id))
        return group_.configuration().role_of(id) ? RemoveStatus::later : RemoveStatus::unknown;
    if (!leads()) return leader().value() != 0 ? RemoveStatus::not_leader : RemoveStatus::later;
    if (!by_itself && (id == self_ || is_there(id))) return RemoveStatus::running;
    std::size_t voters = 0;
    std::size_t there = 0;
    for (const Member& one : committed_.members()) {
        if (one.id == id || one.role != Role::voter) continue;
        ++voters;
        if (one.id == self_ || is_there(one.id)) ++there;
    }
    if (there < voters / 2 + 1) return RemoveStatus::minority;
    // A removal that is rejected because another change is under way is requested again.
    if (id == self_)
        hand_over(now_ms, is_there);
    else if (group_.remove(now_ms, id).has_error())
        removal_waits_until_ms_ = now_ms + kRemovalRetryMs;
    return RemoveStatus::later;
}

/// To each voter that answers in turn: one that does not take it is given up by the group after an election timeout.
void Membership::hand_over(std::uint64_t now_ms, const std::function<bool(NodeId)>& is_there) {
    const std::vector<Member>& all = committed_.members();
    for (std::size_t i = 0; i < all.size(); ++i) {
        const Member& heir = all[(heir_ + i) % all.size()];
        if (heir.role != Role::voter || heir.id == self_ || !is_there(heir.id)) continue;
        if (group_.transfer(now_ms, heir.id).has_value()) heir_ += i + 1;
        return;
    }
}

}  // namespace lvt::cluster
