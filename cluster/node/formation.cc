#include "cluster/node/formation.h"

#include "cluster/node/lineage.h"
#include "protocol/base/assert.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>

namespace lvt::cluster {
namespace {

/// A blank node asks a member to be let in so often.
constexpr std::uint64_t kJoinIntervalMs = 300;
/// Within this time every member has greeted, and so has reported a successor that it hears.
constexpr std::uint64_t kSuccessorSilentMs = 1500;
/// A process that has ended may still count as heard for some seconds, but not for this long.
constexpr std::uint64_t kSuccessorRunningMs = 15'000;

/// Returns the members of its cluster that the member does not hear.
std::string silent_members(const PeerView::Seen& member) {
    std::string out;
    for (const Peer& one : member.hello.members) {
        if (one.id == member.peer.id || std::ranges::count(member.hello.heard, one.id) > 0)
            continue;
        out += fmt::format("{}{}", out.empty() ? "" : ", ", one.name);
    }
    return out;
}

}  // namespace

Formation::Formation(FormationOptions options, NodeState state, Random& random)
    : node_(std::move(options), std::move(state), random),
      founding_(node_, peers_, [this](const Charter& charter) {
          belong(charter, charter.founders, "founded");
      }) {
    ASSERT(node_.state.id.value() != 0 && node_.options.self.id == node_.state.id);
}

void Formation::start(std::uint64_t now_ms) {
    node_.now_ms = now_ms;
    // This start is counted before anybody hears of it.
    const std::uint64_t ticket = node_.persist();
    if (node_.state.cluster) {
        settled_ticket_ = ticket;
        node_.log(
            LogLevel::info,
            fmt::format(
                "discovery is finished: this node belongs to cluster {} of {} nodes",
                to_text(node_.state.cluster->cluster),
                std::max<std::size_t>(1, node_.state.book.size())));
    }
    listings_.start();
    tick(now_ms);
}

void Formation::tick(std::uint64_t now_ms) {
    node_.now_ms = now_ms;
    if (node_.state.removed) {
        next_tick_ms_ = std::numeric_limits<std::uint64_t>::max();
        return;
    }
    if (!node_.has_address()) {
        listings_.tick(true);
        next_tick_ms_ = listings_.due_ms().value_or(now_ms + node_.options.list_interval_ms);
        return;
    }
    const bool uses_discovery = !node_.options.alone && !join_at_;
    if (uses_discovery) {
        // A member asks once, for whom it may have missed, and when it is alone, for better addresses.
        const bool lonely = !node_.state.cluster || !peers_.has_list() ||
                            (node_.state.book.size() > 1 &&
                             std::ranges::none_of(node_.state.book, [&](const Peer& one) {
                                 return one.id != node_.state.id && peers_.is_fresh(one.id);
                             }));
        listings_.tick(lonely);
    }
    if (now_ms >= next_hello_ms_) say_hello();
    if (!node_.state.cluster) seek_cluster();
    next_tick_ms_ = next_hello_ms_;
    if (uses_discovery)
        next_tick_ms_ = std::min(next_tick_ms_, listings_.due_ms().value_or(next_tick_ms_));
    if (!node_.state.cluster) next_tick_ms_ = std::min(next_tick_ms_, now_ms + 100);
}

void Formation::listed(
    std::uint64_t now_ms, const discovery::PeerList& list, std::optional<ClusterMark> mark) {
    node_.now_ms = now_ms;
    founding_.set_mark(std::move(mark));
    peers_.set_list(list);
    listings_.succeeded();
    next_hello_ms_ = now_ms;
    tick(now_ms);
}

void Formation::set_address(std::string host, std::uint16_t port) {
    ASSERT(!node_.has_address());
    node_.options.self.host = std::move(host);
    node_.options.self.port = port;
}

void Formation::list_failed(std::uint64_t now_ms, const discovery::DiscoveryError& error) {
    node_.now_ms = now_ms;
    listings_.failed(error);
    if (error.failure != discovery::Failure::cancelled) tick(now_ms);
}

void Formation::marked(
    std::uint64_t now_ms, const discovery::DiscoveryResult<ClusterMark>& in_force) {
    node_.now_ms = now_ms;
    founding_.marked(in_force);
    tick(now_ms);
}

template <class Body>
void Formation::on(std::uint64_t link, const Peer& from, const Body& body) {
    founding_.on(link, from, body);
    // A member refuses a proposal, and its greeting tells the proposer of the cluster.
    constexpr bool kIsProposal = std::is_same_v<Body, Prepare> || std::is_same_v<Body, Accept>;
    if (kIsProposal && node_.state.cluster && link != 0) node_.reply(link, hello(true));
}

void Formation::receive(std::uint64_t now_ms, const Place& from, const FormationMessage& message) {
    node_.now_ms = now_ms;
    if (node_.state.removed) return;
    const auto* const greeting = std::get_if<Hello>(&message.body);
    if (greeting && greeting->answer && !from.host.empty())
        peers_.note_answer(from, message.from.id);
    // Itself, at an address that it did not know for its own.
    if (message.from.id == node_.state.id && from.link != 0) {
        if (greeting && !greeting->answer) node_.reply(from.link, hello(true));
        return;
    }
    std::visit([&](const auto& body) { on(from.link, message.from, body); }, message.body);
    tick(now_ms);
}

void Formation::persisted(std::uint64_t now_ms, std::uint64_t ticket) {
    node_.now_ms = now_ms;
    if (settled_ticket_ != 0 && ticket >= settled_ticket_) {
        settled_ticket_ = 0;
        node_.output.settled = true;
        next_hello_ms_ = now_ms;
    }
    if (removed_ticket_ != 0 && ticket >= removed_ticket_) {
        removed_ticket_ = 0;
        node_.output.removed = true;
    }
    for (const FormationContext::Held& one : node_.release(ticket)) {
        if (one.link != 0)
            node_.output.messages.emplace_back(Place{one.link, {}, 0}, one.message);
        else
            receive(now_ms, {}, one.message);
    }
    tick(now_ms);
}

Hello Formation::hello(bool answer) const {
    Hello out;
    out.answer = answer;
    out.terms = peers_.terms();
    // Told once it is durable.
    if (node_.state.cluster && settled_ticket_ == 0) {
        out.cluster = node_.state.cluster;
        out.leader = leader_;
        out.members = node_.state.book;
        out.facts = facts_;
        for (const NodeId id : members_)
            if (id != node_.state.id && peers_.is_heard(id)) out.heard.push_back(id);
    }
    return out;
}

void Formation::say_hello() {
    for (const PeerView::Address& address : peers_.addresses(join_at_))
        node_.send({0, address.host, address.port}, hello(false));
    next_hello_ms_ = node_.now_ms + (node_.state.cluster ? node_.options.member_hello_interval_ms
                                                         : node_.options.hello_interval_ms);
}

void Formation::on(std::uint64_t link, const Peer& from, const Hello& body) {
    const bool ours = node_.state.cluster && body.cluster && *body.cluster == *node_.state.cluster;
    if (ours && former_.contains(from.id)) return answer_remove(link, from.id, fate_of(from.id));
    const bool known = peers_.find(from.id) != nullptr;
    if (!peers_.note_greeting(from, body)) return;
    note_peer(from);
    if (node_.state.cluster && body.cluster) {
        if (body.cluster->cluster == node_.state.cluster->cluster) {
            for (const Peer& one : body.members) note_peer(one);
        } else if (stranger_ != body.cluster->cluster) {
            stranger_ = body.cluster->cluster;
            node_.log(
                LogLevel::error,
                fmt::format(
                    "{} belongs to cluster {} of the same name, this node to {}: they are two, "
                    "and are never merged",
                    from.name,
                    to_text(stranger_),
                    to_text(node_.state.cluster->cluster)));
        }
    }
    if (body.answer) return;
    node_.reply(link, hello(true));
    // A newcomer is asked at once.
    if (!known) next_hello_ms_ = node_.now_ms;
}

/// What a blank node does next.
void Formation::seek_cluster() {
    const PeerView::Seen* member = nullptr;
    // An operator's join_cluster overrides the memory of the old cluster.
    const bool rejoins = node_.options.rejoins != ClusterId{} && !join_at_;
    for (const PeerView::Seen* const seen : peers_.answering()) {
        if (!seen->hello.cluster) continue;
        if (rejoins && seen->hello.cluster->cluster != node_.options.rejoins) continue;
        if (member && member->hello.cluster->cluster != seen->hello.cluster->cluster) {
            node_.status(
                LogLevel::error,
                fmt::format(
                    "two clusters of this name: {} with {}, and {} with {}; this node joins none",
                    to_text(member->hello.cluster->cluster),
                    member->peer.name,
                    to_text(seen->hello.cluster->cluster),
                    seen->peer.name));
            return;
        }
        // A member that knows no leader, as after its log has diverged, cannot help with a join.
        if (!member || (member->hello.leader == NodeId{} && seen->hello.leader != NodeId{}))
            member = seen;
    }
    if (!member && join_at_)
        return node_.status(
            LogLevel::info,
            fmt::format(
                "no member of a cluster answers at {}:{} yet", join_at_->host, join_at_->port));
    if (!member && rejoins)
        return node_.status(
            LogLevel::warning,
            fmt::format(
                "this node has no data, and waits for a member of cluster {}",
                to_text(node_.options.rejoins)));
    if (!member && !peers_.has_list() && !listings_.last_error().empty())
        return node_.status(
            LogLevel::info, fmt::format("no cluster is founded yet: {}", listings_.last_error()));
    if (!member) return founding_.tick();
    founding_.cancel();
    if (member->hello.cluster->has_founder(node_.state.id))
        return belong(*member->hello.cluster, member->hello.members, "founded");
    if (node_.now_ms >= next_join_ms_) ask_to_join(*member);
}

void Formation::ask_to_join(const PeerView::Seen& member) {
    next_join_ms_ = node_.now_ms + kJoinIntervalMs;
    Peer to = member.peer;
    // Now and then another one: what is known of the leader may be old.
    const auto leader = std::ranges::find(member.hello.members, member.hello.leader, &Peer::id);
    const bool led = leader != member.hello.members.end() && leader->id != node_.state.id;
    if (led && node_.random.next() % 4 != 0) to = *leader;
    const std::string absent = leaderless_ ? silent_members(member) : "";
    node_.status(
        LogLevel::info,
        absent.empty()
            ? fmt::format(
                  "cluster {} exists: asking {} to let this node join",
                  to_text(member.hello.cluster->cluster),
                  to.name)
            : fmt::format(
                  "cluster {} exists but has no majority: this node joins when one of {} is back",
                  to_text(member.hello.cluster->cluster),
                  absent));
    // The leader admits only nodes whose greeting it has seen.
    if (!peers_.find(to.id)) node_.send({0, to.host, to.port}, hello(false));
    node_.send({0, to.host, to.port}, Join{member.hello.cluster->cluster});
}

void Formation::on(std::uint64_t link, const Peer& from, const Join& body) {
    if (!node_.state.cluster || settled_ticket_ != 0)
        return node_.reply(link, JoinAnswer{JoinStatus::later, {}, {}, {}, {}});
    if (body.cluster != node_.state.cluster->cluster)
        return node_.reply(
            link, JoinAnswer{JoinStatus::refused, {}, {}, {}, "this is another cluster"});
    note_peer(from);
    node_.output.joins.emplace_back(link, from);
}

void Formation::answer_join(std::uint64_t link, JoinAnswer answer) {
    answer.cluster = node_.state.cluster;
    answer.members = node_.state.book;
    node_.reply(link, std::move(answer));
}

void Formation::on(std::uint64_t /*link*/, const Peer& from, const JoinAnswer& body) {
    if (node_.state.cluster) return;
    if (body.status == JoinStatus::welcome) return belong(*body.cluster, body.members, "joined");
    leaderless_ = body.status == JoinStatus::later && body.leader.value() == 0;
    if (body.status == JoinStatus::refused)
        return node_.status(
            LogLevel::error,
            fmt::format("{} does not let this node join: {}", from.name, body.reason));
    if (body.status != JoinStatus::not_leader) return;
    PeerView::Seen* const seen = peers_.find(from.id);
    if (!seen || seen->hello.leader == body.leader) return;
    seen->hello.leader = body.leader;
    seen->hello.members = body.members;
    next_join_ms_ = node_.now_ms;
}

void Formation::belong(
    const Charter& charter, const std::vector<Peer>& members, std::string_view how) {
    ASSERT(!node_.state.cluster);
    node_.state.cluster = charter;
    join_at_.reset();
    founding_.cancel();
    note_peer(node_.options.self);
    for (const Peer& one : charter.founders) note_peer(one);
    for (const Peer& one : members) note_peer(one);
    settled_ticket_ = node_.persist();
    node_.log(
        LogLevel::info,
        fmt::format(
            "cluster {} is {}, with {} founders",
            to_text(charter.cluster),
            how,
            charter.founders.size()));
}

/// Members only; the newest address counts.
void Formation::note_peer(const Peer& peer) {
    if (former_.contains(peer.id)) return;
    const auto known = std::ranges::find(node_.state.book, peer.id, &Peer::id);
    if (known != node_.state.book.end()) {
        if (peer.starts <= known->starts) return;
        *known = peer;
    } else {
        const bool member =
            node_.state.cluster &&
            (peer.id == node_.state.id || node_.state.cluster->has_founder(peer.id) ||
             std::ranges::find(members_, peer.id) != members_.end());
        if (!member) return;
        node_.state.book.push_back(peer);
    }
    node_.output.book_changed = true;
    node_.persist();
}

void Formation::set_cluster(NodeId leader, std::vector<NodeId> members) {
    leader_ = leader;
    if (members_ == members) return;
    members_ = std::move(members);
    // Who has left is forgotten; who has come was seen.
    if (std::erase_if(node_.state.book, [&](const Peer& one) {
            return one.id != node_.state.id &&
                   std::ranges::find(members_, one.id) == members_.end();
        }) > 0)
        node_.persist();
    for (const auto& [id, seen] : peers_.seen()) note_peer(seen.peer);
    node_.output.book_changed = true;
}

void Formation::join(std::uint64_t now_ms, std::string host, std::uint16_t port) {
    ASSERT(!node_.state.cluster);
    node_.now_ms = now_ms;
    founding_.cancel();
    join_at_ = PeerView::Address{std::move(host), port ? port : node_.options.default_port};
    next_hello_ms_ = now_ms;
}

void Formation::ask_to_remove(const Peer& leader, NodeId node) {
    if (node_.state.cluster && !node_.state.removed)
        node_.send({0, leader.host, leader.port}, Remove{node_.state.cluster->cluster, node});
}

void Formation::answer_remove(std::uint64_t link, NodeId node, RemoveStatus status) {
    node_.reply(link, RemoveAnswer{node_.state.cluster->cluster, node, status});
}

void Formation::on(std::uint64_t link, const Peer& from, const Remove& body) {
    if (!node_.state.cluster || settled_ticket_ != 0 ||
        body.cluster != node_.state.cluster->cluster)
        return;
    node_.output.removals.push_back({link, from.id, body.node});
}

void Formation::on(std::uint64_t /*link*/, const Peer& from, const RemoveAnswer& body) {
    if (!node_.state.cluster || body.cluster != node_.state.cluster->cluster) return;
    if (body.node == node_.state.id && body.status == RemoveStatus::done) {
        node_.log(LogLevel::info, fmt::format("{} says that this node was removed", from.name));
        return leave();
    }
    const bool is_running = body.status == RemoveStatus::running;
    if (body.node == node_.state.id && (is_running || body.status == RemoveStatus::replaced))
        return on_successor(is_running);
    node_.output.remove_answers.push_back(body);
}

RemoveStatus Formation::fate_of(NodeId former) const {
    // A repair adds the new ID before it removes the old one, so only an operator leaves none.
    RemoveStatus fate = RemoveStatus::done;
    for (const NodeId id : members_) {
        if (!is_other_identity(id, former)) continue;
        if (peers_.is_heard(id)) return RemoveStatus::running;
        fate = RemoveStatus::replaced;
    }
    return fate;
}

void Formation::on_successor(bool is_running) {
    const bool is_recent =
        successor_ && node_.now_ms <= successor_->last_ms + node_.options.fresh_ms;
    // One member that hears the successor outweighs those that do not.
    if (is_recent && successor_->is_running && !is_running) return;
    if (!is_recent || successor_->is_running != is_running)
        successor_ = {is_running, node_.now_ms, 0};
    successor_->last_ms = node_.now_ms;
    const std::uint64_t needed_ms = is_running ? kSuccessorRunningMs : kSuccessorSilentMs;
    if (node_.now_ms < successor_->first_ms + needed_ms) return;
    successor_.reset();
    node_.output.replaced = !is_running;
    if (!is_running) return;
    node_.log(LogLevel::error, "this data directory is an old copy of a member that still runs");
    leave();
}

void Formation::leave() {
    if (node_.state.removed) return;
    node_.state.removed = true;
    removed_ticket_ = node_.persist();
}

Bytes Formation::facts_of(NodeId id) const {
    if (id == node_.state.id) return facts_;
    const PeerView::Seen* const seen = peers_.find(id);
    return seen ? seen->hello.facts : Bytes();
}

}  // namespace lvt::cluster
