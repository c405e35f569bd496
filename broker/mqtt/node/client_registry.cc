#include "broker/mqtt/node/client_registry.h"

#include "protocol/base/byte_reader.h"
#include "protocol/base/byte_writer.h"

#include <algorithm>
#include <ranges>

namespace lvt::broker::mqtt {
namespace {

enum class RegistryMessage : std::uint8_t {
    claim = 1,
    /// The sender has seen the receiver's claim of this key, so its own is the later one.
    later_claim = 2,
    own_claim = 3,
    answer = 4,
    refusal = 5,
};

Bytes registry_message(
    RegistryMessage kind, std::uint64_t number, ByteView key = {}, ByteView user = {}) {
    Bytes out{static_cast<char>(kRegistryService), static_cast<char>(kind)};
    ByteWriter(out).u64(number);
    ByteWriter(out).long_string(user);
    return out.append(key);
}

}  // namespace

void ClientRegistry::set_peers(std::vector<cluster::NodeId> peers) {
    for (const cluster::NodeId peer : std::exchange(peers_, std::move(peers))) {
        if (std::ranges::contains(peers_, peer)) continue;
        for (const auto& [number, key] : std::map(asking_)) on_answer(number, peer);
    }
}

void ClientRegistry::claim(
    const Bytes& key, const ClientAddress& client, const Bytes& user, bool is_generated) {
    if (is_held_by_other_user(key, user)) return hooks_.notify(client, Notice::foreign_client_id);
    add(key,
        {client, ++last_number_, is_generated ? std::vector<cluster::NodeId>() : peers_, user});
}

void ClientRegistry::claim_if_free(const Bytes& key) {
    if (!is_claimed(key)) add(key, {kOwnAddress, ++last_number_, peers_, {}});
}

void ClientRegistry::add(const Bytes& key, Claim claim) {
    std::vector<Claim>& claims = entries_[key].claims;
    if (!claims.empty()) defeat(key, claims.back(), Notice::evicted);
    const Claim& added = claims.emplace_back(std::move(claim));
    if (!added.awaited.empty()) asking_[added.number] = key;
    for (const cluster::NodeId peer : added.awaited)
        if (!interrupted_.contains(peer)) send(key, added, peer);
    advance(key);
}

void ClientRegistry::send(const Bytes& key, const Claim& claim, cluster::NodeId peer) {
    const bool is_later = std::ranges::contains(entries_.at(key).debts, peer, &Debt::peer);
    const auto of_client = is_later ? RegistryMessage::later_claim : RegistryMessage::claim;
    const RegistryMessage kind = claim.is_own() ? RegistryMessage::own_claim : of_client;
    hooks_.relay(peer, registry_message(kind, claim.number, key, claim.user));
}

ClientRegistry::Claim& ClientRegistry::asking_claim(std::uint64_t number) {
    return *std::ranges::find(entries_.at(asking_.at(number)).claims, number, &Claim::number);
}

void ClientRegistry::repeat_claims() {
    for (const cluster::NodeId peer : std::exchange(interrupted_, {})) {
        for (const auto& [number, key] : asking_) {
            const Claim& claim = asking_claim(number);
            if (!claim.has_lost && std::ranges::contains(claim.awaited, peer))
                send(key, claim, peer);
        }
    }
}

std::vector<cluster::NodeId> ClientRegistry::awaited_peers() const {
    std::set<cluster::NodeId> peers;
    for (const Bytes& key : asking_ | std::views::values)
        peers.insert_range(entries_.at(key).claims.back().awaited);
    return peers | std::ranges::to<std::vector>();
}

bool ClientRegistry::is_held_by_other_user(const Bytes& key, ByteView user) const {
    const auto entry = entries_.find(key);
    return entry != entries_.end() &&
           std::ranges::any_of(entry->second.claims, [user](const Claim& one) {
               return one.is_admitted && !one.is_own() && one.user != user;
           });
}

void ClientRegistry::release(const Bytes& key, const ClientAddress& client) {
    std::vector<Claim>& claims = entries_[key].claims;
    if (const auto found = std::ranges::find(claims, client, &Claim::client);
        found != claims.end()) {
        asking_.erase(found->number);
        claims.erase(found);
    }
    advance(key);
}

void ClientRegistry::on_relayed(const Relayed& relayed) {
    if (relayed.kind != Relayed::Kind::message) return on_stream_ended(relayed.peer);
    ByteReader in(relayed.bytes);
    in.u8();
    const auto kind = static_cast<RegistryMessage>(in.u8());
    const std::uint64_t number = in.u64();
    const ByteView user = in.view(in.u32());
    if (!in.ok()) return;
    const Bytes key(in.rest());
    const auto reply = [&](RegistryMessage with) {
        hooks_.relay(relayed.peer, registry_message(with, number));
    };
    switch (kind) {
        case RegistryMessage::claim:
        case RegistryMessage::later_claim:
            if (is_held_by_other_user(key, user)) return reply(RegistryMessage::refusal);
            return on_peer_claim(
                key, {relayed.peer, number, last_number_}, kind == RegistryMessage::later_claim);
        case RegistryMessage::own_claim:
            return reply(
                entries_.contains(key) ? RegistryMessage::refusal : RegistryMessage::answer);
        case RegistryMessage::answer:
            return on_answer(number, relayed.peer);
        case RegistryMessage::refusal:
            if (asking_.contains(number))
                defeat(asking_.at(number), asking_claim(number), Notice::foreign_client_id);
            return;
    }
}

void ClientRegistry::on_stream_ended(cluster::NodeId peer) {
    if (!interrupted_.insert(peer).second) return;
    // The peer's next process would take an answer for one to its own claim with that number.
    for (auto& [key, entry] : entries_)
        std::erase_if(entry.debts, [peer](const Debt& debt) { return debt.peer == peer; });
}

void ClientRegistry::on_peer_claim(const Bytes& key, Debt debt, bool is_later) {
    Entry& entry = entries_[key];
    if (!entry.claims.empty()) {
        Claim& last = entry.claims.back();
        // Two claims have crossed if the peer made its own before it saw this node's. The node with
        // the higher ID wins, and the other one evicts its client.
        const bool have_crossed = !is_later && !last.is_own() && !last.has_lost &&
                                  std::ranges::contains(last.awaited, debt.peer);
        if (have_crossed && debt.peer < self_)
            debt.after = last.number - 1;
        else
            defeat(key, last, Notice::evicted);
    }
    entry.debts.push_back(debt);
    advance(key);
}

void ClientRegistry::on_answer(std::uint64_t number, cluster::NodeId peer) {
    if (!asking_.contains(number)) return;
    Claim& claim = asking_claim(number);
    std::erase(claim.awaited, peer);
    if (claim.awaited.empty()) advance(asking_.extract(number).mapped());
}

void ClientRegistry::defeat(const Bytes& key, Claim& claim, Notice notice) const {
    if (std::exchange(claim.has_lost, true)) return;
    if (!claim.is_own())
        hooks_.notify(claim.client, notice);
    else if (!claim.is_admitted)
        hooks_.on_own_claim(key, false);
}

void ClientRegistry::advance(const Bytes& key) {
    Entry& entry = entries_[key];
    std::erase_if(entry.debts, [&](const Debt& debt) {
        if (!entry.claims.empty() && entry.claims.front().number <= debt.after) return false;
        hooks_.relay(debt.peer, registry_message(RegistryMessage::answer, debt.number));
        return true;
    });
    if (entry.claims.empty()) {
        entries_.erase(key);
        return;
    }
    Claim& first = entry.claims.front();
    if (first.has_lost || !first.awaited.empty() || std::exchange(first.is_admitted, true)) return;
    first.is_own() ? hooks_.on_own_claim(key, true) : hooks_.notify(first.client, Notice::admitted);
}

}  // namespace lvt::broker::mqtt
