// One message between two nodes of a group, as a value and as octets (docs/internals/node-protocol.md draws them).
#pragma once

#include "cluster/raft/log_record.h"

#include <span>
#include <variant>

namespace lvt::cluster {

/// What every message of the engine carries and must arrive as it was sent.
struct EngineWords {
    std::uint8_t version = 0;
    std::uint16_t features = 0;
    std::uint16_t capacity = 0;

    bool operator==(const EngineWords&) const = default;
};

struct AppendEntries {
    LogIndex previous;
    Term previous_term;
    /// Check sum of the sender's log up to `previous`.
    std::uint32_t chain = 0;
    LogIndex commit;
    std::vector<Entry> entries;
    bool operator==(const AppendEntries&) const = default;
};
struct AppendEntriesResult {
    /// 0: accepted.
    LogIndex rejected;
    LogIndex last;
    bool operator==(const AppendEntriesResult&) const = default;
};
struct RequestVote {
    NodeId candidate;
    LogIndex last;
    Term last_term;
    bool disrupt_leader = false;
    bool pre_vote = false;
    bool operator==(const RequestVote&) const = default;
};
struct RequestVoteResult {
    bool granted = false;
    bool pre_vote = false;
    bool operator==(const RequestVoteResult&) const = default;
};
struct InstallSnapshot {
    Snapshot snapshot;
    bool operator==(const InstallSnapshot&) const = default;
};
struct TimeoutNow {
    LogIndex last;
    Term last_term;
    bool operator==(const TimeoutNow&) const = default;
};

struct Message {
    GroupId group;
    NodeId from;
    NodeId to;
    Term term;
    EngineWords words;
    std::variant<
        AppendEntries, AppendEntriesResult, RequestVote, RequestVoteResult, InstallSnapshot,
        TimeoutNow>
        body;

    bool operator==(const Message&) const = default;
};

Bytes encode_message(const Message& message);
/// An AppendEntries with the entries of `more` behind its own. Large entries are not copied.
storage::Spread encode_message(const Message& message, std::span<const Entry* const> more);
/// By its first octets alone: it is for another group than the metadata's.
bool is_of_shard(ByteView encoded);
/// It is an AppendEntriesResult.
bool tells_what_is_stored(const storage::Spread& encoded);
/// `corrupt` where the octets are not a message that a sound node could have sent (terms that fall, ids of 0, a damaged
/// configuration, anything left over), `unsupported` where the version is unknown. Entries may share the octets.
Result<Message> decode_message(const SharedBytes& bytes);

}  // namespace lvt::cluster
