// What the nodes of a cluster tell each other of themselves: JSON, with what is unknown left out.
#pragma once

#include "broker/management/api/api.h"

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace lvt::broker {

/// A commit that a member had made durable, and the start number of the process that said so.
struct StoredCommit {
    std::uint64_t start = 0;
    std::uint64_t lsn = 0;
};

/// What a node tells of itself.
struct ToldFacts : NodeFacts {
    std::string product;
    std::string version;
    std::string leveret_version = {};
    /// Its system clock, in milliseconds since 1970.
    std::uint64_t clock_ms = 0;
    /// The clock that measures TTLs and delays, in the same unit; 0 if it is not known yet.
    std::uint64_t message_clock_ms = 0;
    /// A message may depend on that clock.
    bool message_clock_in_use = true;
    bool disk_stalled = false;
    /// It waits to set its data aside.
    bool is_damaged = false;
    /// The others can do without it, and it sets its data aside unless another member is first.
    bool is_leaving = false;
    /// One of its replicas lacks messages.
    bool is_copying = false;
    /// The highest commit that it knows of each member, itself included, by the member's ID.
    std::map<std::uint64_t, StoredCommit> commits = {};
    /// The shards whose log contradicts its replica, so that it takes no part in them. The ID 0
    /// stands for the definitions.
    std::vector<std::uint64_t> diverged_shards = {};
    /// The damaged members that none of its shards needs.
    std::vector<std::uint64_t> dispensable = {};
    /// Its replicas of these shards vote and have every message, even if it is damaged or copying.
    std::vector<std::uint64_t> complete_shards = {};
};

/// A member of the cluster, as this node knows it.
struct MemberFacts {
    std::string name;
    bool itself = false;
    bool running = false;
    bool voter = false;
    /// What it said last; nothing: it has not yet.
    std::optional<ToldFacts> facts;
};

/// Without this node no majority would be left of those who vote on the cluster's definitions.
[[nodiscard]] bool needs_this_node(const std::vector<MemberFacts>& members);

/// Lists the alarms of the members that run, each with its `node` and its `resource`.
[[nodiscard]] boost::json::array alarm_rows(const std::vector<MemberFacts>& members);

[[nodiscard]] std::string encode_node_facts(const ToldFacts& facts);
/// Nothing where it is no such text. What a node of another version says besides is passed over.
[[nodiscard]] std::optional<ToldFacts> decode_node_facts(std::string_view text);

}  // namespace lvt::broker
