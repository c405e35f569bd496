#include "cluster/node/peer_view.h"

#include "cluster/node/lineage.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <set>

namespace lvt::cluster {
namespace {

/// A member that has missed this many greetings is absent.
constexpr std::uint64_t kFreshGreetings = 5;
/// No cluster has more nodes. Beyond this number, the silent ones are forgotten.
constexpr std::size_t kSeenMax = 1000;

/// FNV-1a gives the same result on every node.
std::uint64_t hash_of(const std::set<std::string>& texts) {
    std::uint64_t hash = 0xcbf29ce484222325;
    constexpr std::uint64_t kPrime = 0x100000001b3;
    for (const std::string& text : texts) {
        for (const char octet : text) hash = (hash ^ static_cast<unsigned char>(octet)) * kPrime;
        hash = (hash ^ 0xff) * kPrime;
    }
    return hash;
}

}  // namespace

void PeerView::set_list(const discovery::PeerList& list) {
    if (!list_ || list_->candidates != list.candidates ||
        list_->expected_size != list.expected_size) {
        std::string names;
        for (const discovery::Candidate& one : list.candidates) {
            const Address address = dialled_at(one);
            names += fmt::format("{}{}:{}", names.empty() ? "" : ", ", address.host, address.port);
        }
        node_.log(
            LogLevel::info,
            fmt::format(
                "discovery names {}{}",
                names.empty() ? "nobody" : names,
                list.expected_size ? fmt::format(", {} nodes in all", *list.expected_size) : ""));
    }
    list_ = list;
}

void PeerView::note_answer(const Place& at, NodeId id) {
    answered_at_[{at.host, at.port}] = {id, node_.now_ms};
    if (answered_at_.size() > kSeenMax)
        std::erase_if(answered_at_, [&](const auto& one) {
            return one.second.second + member_window_ms() < node_.now_ms;
        });
}

bool PeerView::note_greeting(const Peer& from, const Hello& hello) {
    Seen& seen = seen_[from.id];
    const bool is_same_process = from.starts == seen.peer.starts;
    if (from.starts < seen.peer.starts || (seen.gone && is_same_process)) return false;
    seen.gone = false;
    if (is_same_process && seen.hello.cluster && !hello.cluster) return false;
    seen.peer = from;
    seen.hello = hello;
    seen.heard_ms = node_.now_ms;
    if (hello.answer && seen.answered_ms == 0)
        node_.log(
            LogLevel::info,
            fmt::format(
                "{} at {}:{} answers: {}",
                from.name,
                from.host,
                from.port,
                hello.cluster ? fmt::format("of cluster {}", to_text(hello.cluster->cluster))
                              : "blank"));
    (hello.answer ? seen.answered_ms : seen.greeted_ms) = node_.now_ms;
    if (seen_.size() > kSeenMax)
        std::erase_if(seen_, [&](const auto& one) {
            return !is_within(one.second.answered_ms, node_.options.fresh_ms);
        });
    return true;
}

void PeerView::on_farewell(NodeId id) {
    Seen* const seen = find(id);
    if (!seen) return;
    seen->gone = true;
    seen->answered_ms = seen->heard_ms = 0;
}

PeerView::Seen* PeerView::find(NodeId id) {
    const auto found = seen_.find(id);
    return found == seen_.end() ? nullptr : &found->second;
}

const PeerView::Seen* PeerView::find(NodeId id) const {
    const auto found = seen_.find(id);
    return found == seen_.end() ? nullptr : &found->second;
}

std::optional<Peer> PeerView::peer(NodeId id) const {
    if (id == node_.state.id) return node_.options.self;
    std::optional<Peer> out;
    if (const Seen* const seen = find(id)) out = seen->peer;
    const auto known = std::ranges::find(node_.state.book, id, &Peer::id);
    if (known != node_.state.book.end() && (!out || known->starts > out->starts)) out = *known;
    return out;
}

bool PeerView::is_fresh(NodeId id) const {
    const Seen* const seen = find(id);
    return id == node_.state.id || (seen && is_within(seen->answered_ms, member_window_ms()));
}

bool PeerView::is_heard(NodeId id) const {
    const Seen* const seen = find(id);
    return id == node_.state.id || (seen && is_within(seen->heard_ms, member_window_ms()));
}

bool PeerView::is_linked(NodeId id) const {
    if (id == node_.state.id) return true;
    const Seen* const seen = find(id);
    return seen && is_within(std::min(seen->answered_ms, seen->greeted_ms), node_.options.fresh_ms);
}

bool PeerView::has_ended(NodeId id) const {
    const Seen* const seen = find(id);
    return seen && seen->heard_ms == 0;
}

bool PeerView::is_replaced(NodeId id) const {
    const std::optional<Peer> old = peer(id);
    if (!old || id == node_.state.id) return false;
    const Seen* const seen = find(id);
    const std::uint64_t heard_ms = seen ? seen->heard_ms : 0;
    return std::ranges::any_of(seen_, [&](const auto& entry) {
        const Seen& other = entry.second;
        return is_other_identity(entry.first, id) && other.heard_ms > heard_ms &&
               other.peer.host == old->host && other.peer.port == old->port;
    });
}

std::optional<std::vector<NodeId>> PeerView::heard_by(NodeId id) const {
    const Seen* const seen = find(id);
    const bool ours = seen && seen->hello.cluster && node_.state.cluster &&
                      seen->hello.cluster->cluster == node_.state.cluster->cluster;
    if (!ours || !is_heard(id)) return std::nullopt;
    return seen->hello.heard;
}

std::vector<const PeerView::Seen*> PeerView::answering() const {
    std::vector<const Seen*> out;
    for (const auto& [id, seen] : seen_)
        if (is_within(seen.answered_ms, node_.options.fresh_ms)) out.push_back(&seen);
    return out;
}

bool PeerView::on_refused(const std::string& host, std::uint16_t port) {
    bool found = false;
    for (auto& [id, seen] : seen_) {
        if (seen.peer.host != host || seen.peer.port != port || seen.heard_ms == 0) continue;
        seen.answered_ms = seen.heard_ms = 0;
        found = true;
    }
    return found;
}

std::uint64_t PeerView::member_window_ms() const {
    // Members greet seldom.
    return std::max(
        node_.options.fresh_ms, kFreshGreetings * node_.options.member_hello_interval_ms);
}

PeerView::Address PeerView::dialled_at(const discovery::Candidate& candidate) const {
    return {candidate.host, candidate.port ? candidate.port : node_.options.default_port};
}

std::optional<NodeId> PeerView::who_answers(const Address& address, std::uint64_t window_ms) const {
    const auto answered = answered_at_.find(address);
    if (answered == answered_at_.end() || answered->second.second + window_ms < node_.now_ms)
        return std::nullopt;
    return answered->second.first;
}

bool PeerView::names_self(const discovery::Candidate& candidate) const {
    if (!candidate.id.empty()) return candidate.id == to_text(node_.state.id);
    const Peer& self = node_.options.self;
    if (dialled_at(candidate) == Address{self.host, self.port}) return true;
    return !candidate.name.empty() && candidate.name == self.name &&
           (candidate.port == 0 || candidate.port == self.port);
}

bool PeerView::is_self(const discovery::Candidate& candidate) const {
    return names_self(candidate) ||
           who_answers(dialled_at(candidate), member_window_ms()) == node_.state.id;
}

std::optional<NodeId> PeerView::member_at(const discovery::Candidate& candidate) const {
    if (is_self(candidate)) return node_.state.id;
    if (!candidate.id.empty()) {
        std::uint64_t id = 0;
        const char* const end = candidate.id.data() + candidate.id.size();
        const auto parsed = std::from_chars(candidate.id.data(), end, id, 16);
        if (parsed.ec != std::errc() || parsed.ptr != end) return std::nullopt;
        return NodeId{id};
    }
    // Names and addresses pass from one node to another, so only a recent answer identifies one.
    return who_answers(dialled_at(candidate), member_window_ms());
}

std::string PeerView::member_of(std::string_view cluster) const {
    const auto is_of = [&](const std::optional<Charter>& charter) {
        return charter && to_text(charter->cluster) == cluster;
    };
    if (is_of(node_.state.cluster) && !node_.state.removed) return node_.options.self.name;
    for (const auto& [id, seen] : seen_)
        if (is_of(seen.hello.cluster) && is_heard(id)) return seen.peer.name;
    return {};
}

std::size_t PeerView::candidates() const {
    std::set<NodeId> known = {node_.state.id};
    std::size_t count = 1;
    for (const discovery::Candidate& one : list_->candidates) {
        if (names_self(one)) continue;
        const auto answered = who_answers(dialled_at(one), node_.options.fresh_ms);
        if (!answered || known.insert(*answered).second) ++count;
    }
    return count;
}

Terms PeerView::terms() const {
    Terms out;
    if (node_.options.rejoins != ClusterId{}) return out;
    if (node_.options.alone) return {SizeBasis::list, 1, 1, 0};
    const bool hinted = node_.options.size_hint > 1;
    if (!list_ || (list_->candidates.empty() && !hinted)) return out;
    std::set<std::string> texts;
    for (const discovery::Candidate& one : list_->candidates) {
        const Address address = dialled_at(one);
        texts.insert(fmt::format("{} {}", address.host, address.port));
    }
    out.candidates = hash_of(texts);
    const auto listed = static_cast<std::uint32_t>(candidates());
    if (hinted) {
        out.basis = SizeBasis::hint;
        out.size = node_.options.size_hint;
        out.votes = std::max(node_.options.size_hint, listed) / 2 + 1;
    } else {
        out.basis = SizeBasis::list;
        out.size = std::max(list_->expected_size.value_or(0), listed);
        out.votes = out.size;
    }
    return out;
}

std::vector<PeerView::Address> PeerView::addresses(const std::optional<Address>& extra) const {
    std::set<Address> out;
    if (extra) out.insert(*extra);
    if (!node_.state.cluster)
        for (const Peer& peer : node_.options.rejoin_members) out.insert({peer.host, peer.port});
    if (list_)
        for (const discovery::Candidate& one : list_->candidates)
            if (!names_self(one)) out.insert(dialled_at(one));
    for (const Peer& peer : node_.state.book)
        if (peer.id != node_.state.id) out.insert({peer.host, peer.port});
    // A node that has greeted is greeted too, although discovery may not list it.
    for (const auto& [id, seen] : seen_) out.insert({seen.peer.host, seen.peer.port});
    out.erase({node_.options.self.host, node_.options.self.port});
    return {out.begin(), out.end()};
}

std::optional<NodeId> PeerView::seed() const {
    if (!list_ || !list_->seed || *list_->seed >= list_->candidates.size()) return std::nullopt;
    const discovery::Candidate& seed = list_->candidates[*list_->seed];
    if (names_self(seed)) return node_.state.id;
    return who_answers(dialled_at(seed), node_.options.fresh_ms);
}

}  // namespace lvt::cluster
