#include "cluster/node/founding.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace lvt::cluster {
namespace {

/// An unanswered request is repeated after this time.
constexpr std::uint64_t kRepeatMs = 300;
/// A proposer with enough promises waits this long for the others, so that they are founders too.
constexpr std::uint64_t kStragglerMs = 200;
constexpr std::uint64_t kClaimIntervalMs = 1000;

/// Returns whether a node with the terms `own` may vote for a proposal with the terms `asked`.
bool fits(const Terms& asked, const Terms& own) {
    return own.basis != SizeBasis::unknown && asked.size == own.size && asked.votes >= own.votes &&
           (own.basis == SizeBasis::hint || asked.candidates == own.candidates);
}

std::string describe_difference(const Terms& own, const Terms& theirs) {
    if (theirs.basis == SizeBasis::unknown) return "knows no candidates yet";
    if (theirs.size != own.size) return fmt::format("expects {}", theirs.size);
    if (theirs.votes > own.votes) return fmt::format("wants {} votes", theirs.votes);
    return "was listed other candidates";
}

}  // namespace

void Founding::cancel() {
    attempt_.reset();
    chosen_.reset();
    able_since_ms_ = 0;
}

std::vector<const PeerView::Seen*> Founding::blank_nodes() const {
    std::vector<const PeerView::Seen*> out = peers_.answering();
    std::erase_if(out, [](const PeerView::Seen* seen) { return seen->hello.cluster.has_value(); });
    return out;
}

std::vector<NodeId> Founding::agreeable(const Terms& own) const {
    std::vector<NodeId> out = {node_.state.id};
    for (const PeerView::Seen* const seen : blank_nodes())
        if (fits(own, seen->hello.terms)) out.push_back(seen->peer.id);
    std::ranges::sort(out);
    return out;
}

std::string Founding::obstacle(const Terms& own) const {
    if (own.basis == SizeBasis::unknown)
        return peers_.has_list() ? "discovery lists no node yet, and no size is expected"
                                 : "discovery has not answered yet";
    for (const PeerView::Seen* const seen : blank_nodes()) {
        const bool differs =
            seen->hello.terms.basis == SizeBasis::hint && seen->hello.terms.size != own.size;
        if (own.basis == SizeBasis::hint && differs)
            return fmt::format(
                "this node expects {} nodes, {} expects {}",
                own.size,
                seen->peer.name,
                seen->hello.terms.size);
    }
    const std::size_t agreed = agreeable(own).size();
    if (agreed >= own.votes) return {};
    std::string out = fmt::format(
        "{} of {} nodes are here and agree, {} are needed", agreed, own.size, own.votes);
    for (const PeerView::Seen* const seen : blank_nodes()) {
        if (fits(own, seen->hello.terms)) continue;
        out += fmt::format("; {} {}", seen->peer.name, describe_difference(own, seen->hello.terms));
        break;
    }
    return out;
}

void Founding::tick() {
    if (chosen_) return claim();
    if (attempt_) return go_on();
    if (const ClusterMark* const other = awaited()) {
        able_since_ms_ = 0;
        return node_.status(
            LogLevel::warning,
            fmt::format(
                "cluster {0} was founded by {1}, and none of its members answers: this node waits "
                "for one of them, and joins; if they are permanently lost, run 'leveret ctl "
                "forget_cluster {0}'",
                other->cluster,
                other->founders.empty() ? "others"
                                        : fmt::format("{}", fmt::join(other->founders, ", "))));
    }
    const Terms own = peers_.terms();
    if (const std::string reason = obstacle(own); !reason.empty()) {
        able_since_ms_ = 0;
        return node_.status(LogLevel::info, fmt::format("no cluster is founded yet: {}", reason));
    }
    const std::vector<NodeId> voters = agreeable(own);
    if (able_since_ms_ == 0) able_since_ms_ = node_.now_ms;
    std::uint64_t at = able_since_ms_;
    // A node that may still come should be a founder, and not have to join.
    if (voters.size() < own.size) at += node_.options.patience_ms;
    const NodeId first = peers_.seed().value_or(voters.front());
    if (first != node_.state.id)
        at += node_.options.patience_ms + node_.options.attempt_ms +
              node_.options.attempt_ms *
                  static_cast<std::uint64_t>(
                      std::distance(voters.begin(), std::ranges::find(voters, node_.state.id)));
    if (node_.now_ms < std::max(at, not_before_ms_))
        return node_.status(
            LogLevel::info,
            fmt::format(
                "{} of {} nodes are here and agree, enough to found a cluster",
                voters.size(),
                own.size));
    begin_attempt(own);
}

void Founding::begin_attempt(const Terms& terms) {
    attempt_ = Attempt{};
    attempt_->ballot = {highest_round_ + 1, node_.state.id};
    attempt_->terms = terms;
    attempt_->ends_ms = node_.now_ms + node_.options.attempt_ms;
    attempt_->repeat_ms = node_.now_ms + kRepeatMs;
    node_.log(
        LogLevel::info,
        fmt::format(
            "proposing a cluster of {} nodes, {} votes are needed (round {})",
            terms.size,
            terms.votes,
            attempt_->ballot.round));
    // This node promises first, so that nobody hears of a ballot that a restart could use again.
    on(0, node_.options.self, Prepare{attempt_->ballot, terms});
}

void Founding::ask_voters(const FormationContext::Body& body, const std::set<NodeId>& but) {
    for (const PeerView::Seen* const seen : blank_nodes()) {
        if (but.contains(seen->peer.id)) continue;
        node_.send({0, seen->peer.host, seen->peer.port}, body);
    }
}

void Founding::go_on() {
    if (node_.now_ms >= attempt_->ends_ms) return give_up_attempt();
    const bool enough = attempt_->promises.size() >= attempt_->terms.votes;
    if (!attempt_->charter && enough) {
        const std::size_t asked = blank_nodes().size() + 1;
        if (attempt_->promises.size() >= asked ||
            node_.now_ms >= attempt_->promised_ms + kStragglerMs)
            return propose();
    }
    // Nobody is asked before this node's promise is durable.
    if (node_.now_ms < attempt_->repeat_ms || !attempt_->promises.contains(node_.state.id)) return;
    attempt_->repeat_ms = node_.now_ms + kRepeatMs;
    if (attempt_->charter) {
        ask_voters(
            Accept{attempt_->ballot, attempt_->terms, *attempt_->charter}, attempt_->accepted);
        return;
    }
    std::set<NodeId> promised;
    for (const auto& [id, promise] : attempt_->promises) promised.insert(id);
    ask_voters(Prepare{attempt_->ballot, attempt_->terms}, promised);
}

void Founding::give_up_attempt() {
    node_.log(
        LogLevel::info,
        fmt::format(
            "round {} has failed: {} promises, {} votes of {}",
            attempt_->ballot.round,
            attempt_->promises.size(),
            attempt_->accepted.size(),
            attempt_->terms.votes));
    attempt_.reset();
    not_before_ms_ = node_.now_ms + node_.random.next() % node_.options.attempt_ms;
}

/// The newest charter that a voter has accepted may hold already, so it is proposed again. A marked
/// charter comes before it.
void Founding::propose() {
    const Promise* newest = nullptr;
    const auto rank = [this](const Promise& promise) {
        return std::pair(mark_ && mark_->is_of(*promise.charter), promise.accepted);
    };
    for (const auto& [id, promise] : attempt_->promises)
        if (promise.charter && (!newest || rank(promise) > rank(*newest))) newest = &promise;
    if (newest) {
        attempt_->charter = newest->charter;
        node_.log(
            LogLevel::info,
            fmt::format(
                "cluster {} was proposed before: its founding continues",
                to_text(newest->charter->cluster)));
    } else {
        Charter charter;
        do charter.cluster = ClusterId{node_.random.next()};
        while (charter.cluster.value() == 0);
        for (const auto& [id, promise] : attempt_->promises)
            if (const auto founder = peers_.peer(id)) charter.founders.push_back(*founder);
        attempt_->charter = std::move(charter);
    }
    attempt_->repeat_ms = node_.now_ms + kRepeatMs;
    const Accept body{attempt_->ballot, attempt_->terms, *attempt_->charter};
    ask_voters(body, {});
    on(0, node_.options.self, body);
}

bool Founding::refuses(std::uint64_t link, const Ballot& ballot, const Terms& asked) {
    highest_round_ = std::max(highest_round_, ballot.round);
    Refusal refusal{ballot, RefusalReason::older, node_.state.vote.promised, peers_.terms()};
    const Terms& own = refusal.terms;
    if (node_.state.cluster) {
        refusal.reason = RefusalReason::member;
    } else if (own.basis == SizeBasis::unknown) {
        refusal.reason = RefusalReason::unready;
    } else if (asked.size != own.size) {
        refusal.reason = RefusalReason::size;
    } else if (asked.votes < own.votes) {
        refusal.reason = RefusalReason::votes;
    } else if (!fits(asked, own)) {
        refusal.reason = RefusalReason::list;
    } else if (ballot >= node_.state.vote.promised) {
        return false;
    }
    // An attempt that this node refuses itself ends with its timeout.
    if (link != 0) node_.reply(link, refusal);
    return true;
}

void Founding::on(std::uint64_t link, const Peer& from, const Prepare& body) {
    if (refuses(link, body.ballot, body.terms)) return;
    if (link != 0 && node_.state.vote.promised != body.ballot)
        node_.log(
            LogLevel::info,
            fmt::format(
                "{} proposes a cluster of {} nodes (round {}): promised",
                from.name,
                body.terms.size,
                body.ballot.round));
    node_.state.vote.promised = body.ballot;
    node_.state.vote.terms = body.terms;
    node_.hold(link, Promise{body.ballot, node_.state.vote.accepted, node_.state.vote.charter});
    // It is the other proposer's turn.
    if (body.ballot.proposer != node_.state.id)
        not_before_ms_ = node_.now_ms + node_.options.attempt_ms;
}

void Founding::on(std::uint64_t /*link*/, const Peer& from, const Promise& body) {
    if (!attempt_ || body.ballot != attempt_->ballot || attempt_->charter) return;
    attempt_->promises.insert_or_assign(from.id, body);
    if (from.id == node_.state.id) ask_voters(Prepare{attempt_->ballot, attempt_->terms}, {});
    if (attempt_->promises.size() >= attempt_->terms.votes && attempt_->promised_ms == 0)
        attempt_->promised_ms = node_.now_ms;
}

void Founding::on(std::uint64_t link, const Peer& from, const Accept& body) {
    if (refuses(link, body.ballot, body.terms)) return;
    if (is_void(body.charter)) {
        // The charter that this node has accepted may be the valid one, so it is kept.
        if (link != 0)
            node_.reply(
                link,
                Refusal{
                    body.ballot, RefusalReason::older, node_.state.vote.promised, peers_.terms()});
        return;
    }
    if (link != 0 && node_.state.vote.accepted != body.ballot)
        node_.log(
            LogLevel::info,
            fmt::format(
                "agreed to cluster {} of {} (round {})",
                to_text(body.charter.cluster),
                from.name,
                body.ballot.round));
    node_.state.vote.promised = body.ballot;
    node_.state.vote.accepted = body.ballot;
    node_.state.vote.terms = body.terms;
    node_.state.vote.charter = body.charter;
    node_.hold(link, Accepted{body.ballot});
    if (body.ballot.proposer != node_.state.id)
        not_before_ms_ = node_.now_ms + node_.options.attempt_ms;
}

void Founding::on(std::uint64_t /*link*/, const Peer& from, const Accepted& body) {
    if (!attempt_ || body.ballot != attempt_->ballot || !attempt_->charter || node_.state.cluster)
        return;
    attempt_->accepted.insert(from.id);
    if (attempt_->accepted.size() < attempt_->terms.votes) return;
    // The node that marks a cluster must have it on disk, to continue the founding after a crash.
    if (node_.options.marks && !attempt_->accepted.contains(node_.state.id)) return;
    found(Charter(*attempt_->charter));
}

void Founding::on(std::uint64_t /*link*/, const Peer& from, const Refusal& body) {
    highest_round_ = std::max(highest_round_, body.promised.round);
    if (PeerView::Seen* const seen = peers_.find(from.id)) seen->hello.terms = body.terms;
    if (!attempt_ || body.ballot != attempt_->ballot) return;
    // A later proposer takes over. The greetings show the other reasons.
    if (body.reason == RefusalReason::older) give_up_attempt();
}

void Founding::found(const Charter& charter) {
    if (!node_.options.marks) return on_founded_(charter);
    chosen_ = charter;
    attempt_.reset();
    next_claim_ms_ = node_.now_ms;
    claim();
}

void Founding::claim() {
    if (claiming_ || node_.now_ms < next_claim_ms_) return;
    claiming_ = true;
    node_.output.mark = ClusterMark::of(*chosen_);
}

void Founding::marked(const discovery::DiscoveryResult<ClusterMark>& in_force) {
    claiming_ = false;
    next_claim_ms_ = node_.now_ms + kClaimIntervalMs;
    // This node has met a member of a cluster meanwhile.
    if (!chosen_ || node_.state.cluster) return;
    const Charter charter = *chosen_;
    if (in_force.has_value()) {
        if (in_force->is_of(charter)) return on_founded_(charter);
        node_.log(
            LogLevel::warning,
            fmt::format(
                "cluster {} is not founded: the discovery service has the mark of cluster {}",
                to_text(charter.cluster),
                in_force->cluster));
        chosen_.reset();
        mark_ = *in_force;
    } else if (in_force.error().is_denied()) {
        // Without permission to write the mark, the cluster is founded as if the service kept none.
        node_.log(
            LogLevel::warning,
            fmt::format(
                "the cluster's mark cannot be written, so nothing but its size keeps a second one "
                "from being founded while registrations are missing: {}",
                in_force.error().message));
        return on_founded_(charter);
    } else if (in_force.error().failure != discovery::Failure::cancelled) {
        node_.status(
            LogLevel::warning,
            fmt::format("the cluster's mark is not written yet: {}", in_force.error().message));
    }
}

const ClusterMark* Founding::awaited() const {
    if (!mark_) return nullptr;
    // This node was founding the marked cluster when its previous process ended.
    if (node_.state.vote.charter && mark_->is_of(*node_.state.vote.charter)) return nullptr;
    return &*mark_;
}

bool Founding::is_void(const Charter& charter) const {
    if (chosen_) return chosen_->cluster != charter.cluster;
    return mark_ && !mark_->is_of(charter);
}

}  // namespace lvt::cluster
