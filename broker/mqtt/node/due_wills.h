// DueWills runs at the leader of a session table. It publishes the stored wills whose connections
// cannot do so: those that wait for their delay, and those of a node that has left service.
// It holds the claim of the client ID meanwhile, so a will precedes the client's next connection.
#pragma once

#include "broker/mqtt/node/client_registry.h"
#include "broker/mqtt/node/own_wills.h"
#include "broker/mqtt/node/will_rights.h"

namespace lvt::broker::mqtt {

/// WillSuccessors recognises a client that is back under another ID before its old will is
/// published. That will would replace the client's new status for good.
/// It reads each session table at most once, so it must not outlast a turn of the core.
class WillSuccessors {
public:
    explicit WillSuccessors(const OwnWills& own) : own_(own) {}

    /// Returns true if a client has connected with the same retained will since the end of this
    /// will's connection, and is still there. `due_ms` is a time of the message clock.
    bool has_successor(
        const Queue& table, const StoredWill& will, std::uint64_t stamp, std::uint64_t due_ms);

private:
    /// This has the stamp of the newest connection for each digest of a topic and a payload.
    using Stamps = std::map<Bytes, std::uint64_t>;

    const Stamps& stamps_of(const Queue& table);

    const OwnWills& own_;
    std::map<const Queue*, Stamps> tables_;
};

class DueWills {
public:
    DueWills(ServiceParts& parts, OwnWills& own, WillRights& rights, ClientRegistry& registry)
        : parts_(parts), own_(own), rights_(rights), registry_(registry) {}

    void on_tick();
    /// Returns a monotonic time, or nothing if only a new record can cause work.
    std::optional<Milliseconds> next_deadline() const;
    /// Keeps the outcome of a claim for the next tick.
    void on_claim(const Bytes& key, bool is_admitted) { claims_.emplace_back(key, is_admitted); }
    bool has_claims() const { return !claims_.empty(); }

private:
    struct Table {
        storage::QueueUid uid;
        std::uint64_t served_since = 0;
        /// All entries up to this one have been looked at.
        storage::Seq seen = 0;
    };
    struct Waiting {
        std::uint64_t stamp = 0;
        /// This is a time of the message clock.
        std::uint64_t due_ms = 0;
        /// This is a monotonic time.
        Milliseconds not_before{0};
        bool is_published = false;
    };

    void look_at(const Bytes& vhost, const Queue& queue);
    /// Returns nothing unless this node leads the table, and that has the record.
    std::optional<StoredWill> find_will(const Bytes& key, std::uint64_t stamp) const;
    /// Returns false if the record is gone, or has nothing more to wait for.
    bool claim_if_due(const Bytes& key, const Waiting& waiting);
    // These require the claim of the key, and release it.
    void judge(const Bytes& key, WillSuccessors& successors);
    void publish(const Bytes& key, std::uint64_t stamp);
    void erase(const Bytes& key, std::uint64_t stamp);
    void give_back(const Bytes& key);

    ServiceParts& parts_;
    OwnWills& own_;
    WillRights& rights_;
    ClientRegistry& registry_;
    std::map<Bytes, Table> tables_;
    /// The key is that of a ClientName.
    std::map<Bytes, Waiting> waiting_;
    std::vector<std::pair<Bytes, bool>> claims_;
    ServiceList in_service_;
    /// A table of this node was not ready in the last tick.
    bool is_behind_ = false;
};

}  // namespace lvt::broker::mqtt
