// Leases: a node serves clients only under a lease from the leader of the metadata group. The
// leader therefore knows when a change of the definitions is settled, which means that every node
// has applied it or serves no client. The classes do no I/O and have no clock.
//
// A node asks for a lease several times per second. The reply names the end of the leader's log.
// Once the node has applied that much, its lease counts from its question, so no delay prolongs it.
// Of two nodes that do not reach each other, only one gets a lease.
#pragma once

#include "cluster/raft/types.h"
#include "protocol/base/bytes.h"
#include "protocol/base/result.h"

#include <cstdint>
#include <deque>
#include <limits>
#include <map>
#include <optional>
#include <variant>
#include <vector>

namespace lvt::cluster {

inline constexpr std::uint64_t kLeaseMs = 3000;
inline constexpr std::uint64_t kRenewalMs = 250;
/// A node leaves service, and is expelled, this long after its last renewal.
inline constexpr std::uint64_t kServiceMs = 10'000;
/// A node reports a peer as unreached after this time.
inline constexpr std::uint64_t kUnreachedMs = 2000;
/// A node's clients wait this long for an unreached peer before the node asks for its expulsion.
inline constexpr std::uint64_t kAwaitedMs = 5500;
/// The only member of a cluster gets this lease, because no other node can change anything.
inline constexpr std::uint64_t kEndlessLease = std::numeric_limits<std::uint64_t>::max();

/// A reading of a leader's clock. A proposal echoes the one of its node's lease.
struct LeaderTime {
    Term term;
    std::uint64_t ms = 0;

    bool operator==(const LeaderTime&) const = default;
};

struct LeaseRequest {
    NodeId node;
    std::uint64_t starts = 0;
    /// This is the monotonic time of the asking node.
    std::uint64_t asked_ms = 0;
    /// The node's clients see the definitions up to this index.
    std::uint64_t applied = 0;
    /// The node has a lease, so it is not merely asking while it falls behind.
    bool renews = false;
    /// See kUnreachedMs and kAwaitedMs.
    std::vector<NodeId> unreached = {};
    std::vector<NodeId> awaited = {};

    bool operator==(const LeaseRequest&) const = default;
};

struct LeaseGrant {
    /// Only the process with this start number may use the grant.
    std::uint64_t starts = 0;
    /// This is in the time of LeaseRequest::asked_ms.
    std::uint64_t until_ms = 0;
    /// The lease begins when the node has applied the log up to this index.
    std::uint64_t index = 0;
    LeaderTime granted;

    bool operator==(const LeaseGrant&) const = default;
};

/// All changes up to this index are settled.
struct Settled {
    std::uint64_t index = 0;

    bool operator==(const Settled&) const = default;
};

/// The proposal is refused if `echo` is older than a lease.
struct LeasedProposal {
    LeaderTime echo;
    Bytes proposal;

    bool operator==(const LeasedProposal&) const = default;
};

/// docs/internals/node-protocol.md has the format.
using LeaseMessage = std::variant<LeaseRequest, LeaseGrant, Settled, LeasedProposal>;
[[nodiscard]] Bytes encode_lease_message(const LeaseMessage& message);
[[nodiscard]] Result<LeaseMessage> decode_lease_message(ByteView bytes);

/// The leases that one leader has granted in one term. Times are monotonic milliseconds.
class Leases {
public:
    /// What the leader knows of its group.
    struct Log {
        /// A majority has answered a message that the leader sent at this time. It is 0 if there is
        /// none.
        std::uint64_t confirmed_ms = 0;
        std::uint64_t last = 0;
        std::uint64_t committed = 0;
        std::vector<NodeId> members;
    };

    /// Any member may have got a lease from an earlier leader just before `now_ms`.
    Leases(Term term, std::uint64_t now_ms, const std::vector<NodeId>& members);

    Term term() const { return term_; }
    /// Returns nothing if the leader cannot vouch for its log, if the node is no member, or if it
    /// must give way to a node that it does not reach.
    std::optional<LeaseGrant> grant(
        std::uint64_t now_ms, const LeaseRequest& request, const Log& log);
    /// The process has announced that it has stopped, so its leases end.
    void release(NodeId node);
    /// Returns the index up to which the log is settled, if that has risen since the last call.
    std::optional<Settled> take_settled(std::uint64_t now_ms, std::uint64_t committed);
    Settled settled() const { return settled_; }
    /// Returns false if the proposal's node may have reported it as failed by the time it applies.
    bool admits(std::uint64_t now_ms, LeaderTime echo) const;
    /// Returns true if the member must be expelled. `is_refusing` says that its address refuses
    /// connections. That ends no lease, because a firewall can cause it.
    bool is_lost(std::uint64_t now_ms, NodeId member, bool is_refusing) const;

private:
    struct Lease {
        std::uint64_t index = 0;
        std::uint64_t ends_ms = 0;
    };
    struct Holder {
        std::uint64_t starts = 0;
        std::uint64_t applied = 0;
        std::uint64_t renewed_ms = 0;
        bool has_stopped = false;
        /// Their indexes ascend.
        std::deque<Lease> leases;
        /// The latest request counts until the leader's clock reaches `request_ends_ms`.
        LeaseRequest request = {};
        std::uint64_t request_ends_ms = 0;
    };

    /// The process may have a lease from an earlier leader.
    Holder new_holder(std::uint64_t starts, std::uint64_t now_ms) const;
    /// Returns the requests of the asking nodes that this one does not reach, or that do not reach it.
    std::vector<const LeaseRequest*> rivals_of(
        std::uint64_t now_ms, const LeaseRequest& request) const;
    bool gives_way(std::uint64_t now_ms, const LeaseRequest& request) const;

    Term term_;
    std::uint64_t elected_ms_ = 0;
    std::map<NodeId, Holder> holders_;
    Settled settled_;
};

/// The grants that a node has received, until it has applied the log that they require.
class PendingGrants {
public:
    void add(const LeaseGrant& grant);
    /// Returns the latest grant that needs no more than `applied`.
    std::optional<LeaseGrant> take(std::uint64_t applied);

private:
    std::deque<LeaseGrant> grants_;
};

}  // namespace lvt::cluster
