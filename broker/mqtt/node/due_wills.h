// DueWills runs at the leader of a session table. It publishes the stored wills whose connections
// cannot do so: those that wait for their delay, and those of a process that has ended.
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
        const Queue& table, const StoredWill& will, std::uint64_t epoch, std::uint64_t due_ms);

private:
    /// This has the epoch of the newest connection for each digest of a topic and a payload.
    using Epochs = std::map<Bytes, std::uint64_t>;

    const Epochs& epochs_of(const Queue& table);

    const OwnWills& own_;
    std::map<const Queue*, Epochs> tables_;
};

class DueWills {
public:
    /// While a will is published, the registry has a claim with this lane, so that a new connection
    /// of the client comes after it.
    static constexpr LaneIndex kLane = UINT16_MAX;

    using Peers = std::function<std::vector<cluster::NodeId>()>;

    DueWills(
        ServiceParts& parts, OwnWills& own, WillRights& rights, ClientRegistry& registry,
        Peers peers)
        : parts_(parts),
          own_(own),
          rights_(rights),
          registry_(registry),
          peers_(std::move(peers)) {}

    void on_tick();
    /// Returns a monotonic time, or nothing if only a new record can cause work.
    std::optional<Milliseconds> next_deadline() const;
    /// Holds the will back for a while, because its client is connecting at that node.
    void hold(const Bytes& key, cluster::NodeId peer);
    /// The attempt to connect at that node has failed.
    void end_hold(const Bytes& key, cluster::NodeId peer);

private:
    struct Table {
        storage::QueueUid uid;
        std::uint64_t served_since = 0;
        /// All entries up to this one have been looked at.
        storage::Seq seen = 0;
        /// The writes that have waited for this leader have arrived by this monotonic time.
        Milliseconds settled_at{0};
    };
    struct Waiting {
        std::uint64_t epoch = 0;
        /// This is a time of the message clock.
        std::uint64_t due_ms = 0;
        /// This is a monotonic time.
        Milliseconds not_before{0};
        /// The latest claim of a peer holds the will back until this monotonic time.
        Milliseconds held_until{0};
        cluster::NodeId holder = {};
        bool has_asked_peers = false;
        /// The client is connected at another node, whose write to the table has failed.
        bool has_moved = false;
        bool is_published = false;
    };

    void look_at(const Bytes& vhost, const Queue& queue);
    /// Returns false if the record is gone, or has nothing more to wait for.
    bool publish_if_due(const Bytes& key, Waiting& waiting, WillSuccessors& successors);
    void ask_peers(const Bytes& key, const StoredWill& will, Waiting& waiting);
    void publish_if_permitted(const Bytes& key, const StoredWill& will, std::uint64_t epoch);
    /// Requires the claim of the key, and releases it.
    void publish(const Bytes& key, const StoredWill& will, std::uint64_t epoch);

    ServiceParts& parts_;
    OwnWills& own_;
    WillRights& rights_;
    ClientRegistry& registry_;
    const Peers peers_;
    std::map<Bytes, Table> tables_;
    /// The key is that of a ClientName.
    std::map<Bytes, Waiting> waiting_;
    std::map<cluster::NodeId, Bytes> tokens_;
    /// A table of this node was not ready in the last tick.
    bool is_behind_ = false;
};

}  // namespace lvt::broker::mqtt
