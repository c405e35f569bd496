// ClientRegistry gives each client ID of a virtual host to one holder in the whole cluster. A claim
// evicts the earlier connections of its user. It is admitted when each node in service has answered
// that their commands have ended, or is expelled.
// docs/internals/mqtt.md has the messages between nodes.
#pragma once

#include "broker/mqtt/session/host.h"

#include <functional>
#include <map>
#include <set>
#include <vector>

namespace lvt::broker::mqtt {

/// The messages between the registries of two nodes start with this byte.
inline constexpr std::uint8_t kRegistryService = 2;

/// One thread uses it. A key names the virtual host and the client ID.
class ClientRegistry {
public:
    /// None of these may call the registry.
    struct Hooks {
        /// The notice is `admitted`, `evicted` or `foreign_client_id`.
        std::function<void(const ClientAddress&, Notice)> notify;
        std::function<void(cluster::NodeId, Bytes)> relay;
        /// This gets the outcome of claim_if_free(), perhaps from within that call.
        std::function<void(const Bytes& key, bool is_admitted)> on_own_claim;
    };

    ClientRegistry(cluster::NodeId self, Hooks hooks) : self_(self), hooks_(std::move(hooks)) {}

    /// Sets the other nodes that are in service.
    void set_peers(std::vector<cluster::NodeId> peers);
    /// Every claim must be released. No other node is asked about a generated client ID.
    void claim(const Bytes& key, const ClientAddress& client, const Bytes& user, bool is_generated);
    void release(const Bytes& key, const ClientAddress& client);
    /// Claims the key for the node itself, which evicts nobody. It does nothing if this node has a
    /// claim, and fails if another one has. release_own() must follow each outcome.
    void claim_if_free(const Bytes& key);
    bool is_claimed(const Bytes& key) const { return entries_.contains(key); }
    void release_own(const Bytes& key) { release(key, kOwnAddress); }

    void on_relayed(const Relayed& relayed);
    /// Sends the claims again that may have been lost with a stream.
    void repeat_claims();
    /// Returns the nodes that owe an answer.
    std::vector<cluster::NodeId> awaited_peers() const;

    /// Calls visit(key, client) for each claim of a connection.
    template <class Visit>
    void for_each(const Visit& visit) const {
        for (const auto& [key, entry] : entries_) {
            for (const Claim& claim : entry.claims)
                if (!claim.is_own()) visit(key, claim.client);
        }
    }

private:
    static constexpr ClientAddress kOwnAddress{UINT16_MAX, {}};

    struct Claim {
        bool is_own() const { return client == kOwnAddress; }

        ClientAddress client;
        std::uint64_t number = 0;
        /// These nodes have not answered yet.
        std::vector<cluster::NodeId> awaited;
        Bytes user;
        bool is_admitted = false;
        /// It has been evicted or refused, and only waits for its release.
        bool has_lost = false;
    };
    /// A peer's claim, which is answered when the local claims up to `after` are released.
    struct Debt {
        cluster::NodeId peer;
        std::uint64_t number = 0;
        std::uint64_t after = 0;
    };
    struct Entry {
        /// The oldest comes first, and all but the last have lost.
        std::vector<Claim> claims;
        std::vector<Debt> debts;
    };

    void add(const Bytes& key, Claim claim);
    void send(const Bytes& key, const Claim& claim, cluster::NodeId peer);
    Claim& asking_claim(std::uint64_t number);
    bool is_held_by_other_user(const Bytes& key, ByteView user) const;
    void on_peer_claim(const Bytes& key, Debt debt, bool is_later);
    void on_answer(std::uint64_t number, cluster::NodeId peer);
    void on_stream_ended(cluster::NodeId peer);
    void defeat(const Bytes& key, Claim& claim, Notice notice) const;
    /// Admits and answers what has become possible, and erases an empty entry.
    void advance(const Bytes& key);

    const cluster::NodeId self_;
    Hooks hooks_;
    std::vector<cluster::NodeId> peers_;
    /// These peers get their claims only from repeat_claims(), so that none arrives twice.
    std::set<cluster::NodeId> interrupted_;
    std::map<Bytes, Entry> entries_;
    /// This has the key of each claim that waits for a peer.
    std::map<std::uint64_t, Bytes> asking_;
    std::uint64_t last_number_ = 0;
};

}  // namespace lvt::broker::mqtt
