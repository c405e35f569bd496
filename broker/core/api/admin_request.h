// What an administrator asks of the core (leveret ctl, later the management API), and what comes of it.
//
// A request is a command of its own kind beside the lanes' ones: Core::administer takes it in a turn, and its answer is part of a
// turn's output: of the same one where nothing has to be written, else of the one in which what it changed is durable.
#pragma once

#include "broker/auth/principal.h"
#include "broker/core/api/metadata_command.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <variant>
#include <vector>

namespace lvt::storage {
struct ColdBatch;
}  // namespace lvt::storage

namespace lvt::broker {

/// Chosen by whoever asks; its answer carries it.
using AdminId = StrongId<struct AdminIdTag, std::uint64_t>;

/// Users, virtual hosts, permissions, policies, limits, and topology as definitions name it: all of it or, where one command is refused,
/// nothing. What is deleted goes with all that hangs on it, connections included. A PutQueue needs no uid.
struct ChangeDefinitions {
    enum class Require : std::uint8_t {
        nothing,   // a put creates or changes; what is deleted may be missing
        absent,    // refused as `exists` where what is put exists
        present,   // refused as not_found where what is put or deleted does not exist
        expected,  // see expecting() in definitions/proposals.h
    };
    std::vector<MetadataCommand> commands;
    Require require = Require::nothing;
    /// Definitions of a file or another broker: looked through as a whole before anything is changed (import_check.h).
    bool is_import = false;
    /// The user whom the events of these changes name. It is not part of a proposal's encoding.
    Bytes user = {};
    /// The configuration names this import, so it may exceed the memory budget of definitions, and
    /// have names of more than 255 bytes.
    bool is_configured = false;
};

/// Drops what is ready; `count` of it. not_found.
struct PurgeQueue {
    Bytes vhost;
    Bytes queue;
};

/// `count`: messages that were ready. not_found, not_empty, in_use; exclusive queues too.
struct RemoveQueue {
    Bytes vhost;
    Bytes queue;
    bool if_empty = false;
    bool if_unused = false;
};

/// These connections end with 320 CONNECTION_FORCED; `count` of them. Those that are not there any more are left out.
struct CloseConnections {
    /// SessionState::number.
    std::vector<std::uint64_t> numbers;
    /// All of them, whatever their numbers.
    bool all = false;
    Bytes reason;
};

/// The firehose of a virtual host; one that does not exist has none. Not kept over a restart.
struct SetTracing {
    Bytes vhost;
    bool on = false;
};

/// Looks at messages that are ready; none is taken out, and none is marked. Answers AdminReply::seen, whose `next` goes on where it ended.
struct PeekMessages {
    Bytes vhost;
    Bytes queue;
    std::uint64_t count = 0;
    /// The first position that is looked at.
    storage::Seq from = 0;
    /// A part of their body, routing key or properties; empty: all match.
    Bytes search;
    /// A stream skips what arrived before this time, in milliseconds since 1970. Its positions are
    /// offsets.
    std::uint64_t from_time_ms = 0;
    /// `queue` names an exchange, whose delayed messages are meant.
    bool of_exchange = false;
};

/// Sends ready messages elsewhere: each is settled when it is on disk there. `count` went, `left` did not, for the reason in `text`.
struct MoveMessages {
    enum class To : std::uint8_t { queue, where_it_died, nowhere };
    Bytes vhost;
    Bytes queue;
    /// These; empty: the first `count`.
    std::vector<storage::Seq> positions;
    std::uint64_t count = ~std::uint64_t{0};
    To to = To::queue;
    /// The name of a queue in the same virtual host.
    Bytes target;
    /// Who must be allowed to write to where they go; nothing: it is the broker's owner.
    std::optional<Principal> principal;
    /// Messages from this position on stay where they are.
    storage::Seq before = ~storage::Seq{0};
    /// `queue` names an exchange, whose delayed messages are meant. They can only be dropped.
    bool of_exchange = false;
};

/// A queue that is paused gives its consumers nothing until it is resumed, also over a restart; basic.get still works.
struct PauseQueue {
    Bytes vhost;
    Bytes queue;
    bool paused = false;
};

/// What has come into the queue since `after`. Only what came while it was asked for is known.
struct TailQueue {
    Bytes vhost;
    Bytes queue;
    storage::Seq after = 0;
};

/// Makes a stream forget the offset that it remembers under a name. not_found.
struct ForgetStreamOffset {
    Bytes vhost;
    Bytes queue;
    Bytes name;
};

/// Another node is to serve the shard's queues. not_found: this one does not serve them, or the other one cannot.
struct HandOverShard {
    cluster::NodeId shard;
    cluster::NodeId to;
};

/// This node's part of the shard's log keeps in memory only what other members may ask for soon. not_found: it keeps none.
struct ShortenShardLog {
    cluster::NodeId shard;
};

/// Settles the queue's stored messages that cannot be read; `count` of them. The outcome is
/// `unavailable` if a table is still damaged (DurableStore::repair).
struct DiscardDamaged {
    storage::QueueUid queue;
};

/// Stores messages of queues whose home was this node's previous identity. `payload` is that of a
/// commit. They are delivered once a PutQueue has made this node the home.
struct RestoreMessages {
    Bytes payload;
};

/// Puts messages that waited in a delay queue of this node's previous identity into its own one.
/// They keep their due time. The outcome is `not_found` if the exchange has been deleted.
struct RestoreDelayed {
    Bytes vhost;
    Bytes exchange;
    std::shared_ptr<const storage::ColdBatch> messages;
};

/// Drops all messages of this node's queues, including delayed and unacknowledged ones. `left`
/// counts the queues that wait for the store, and need the request again.
struct EmptyQueues {};

/// One alternative for each kind of request; CoreState::administer has an overload for each.
using AdminRequest = std::variant<
    ChangeDefinitions, PurgeQueue, RemoveQueue, CloseConnections, SetTracing, PeekMessages,
    MoveMessages, PauseQueue, TailQueue, HandOverShard, DiscardDamaged, RestoreMessages,
    RestoreDelayed, ShortenShardLog, ForgetStreamOffset, EmptyQueues>;

struct MessagePreviews;

enum class AdminOutcome : std::uint8_t {
    done,
    no_such_user,
    no_such_vhost,
    not_found,
    exists,
    invalid,
    in_use,
    not_empty,
    unavailable,  // the cluster has no majority; it may still come about
};

struct AdminReply {
    AdminOutcome outcome = AdminOutcome::done;
    /// What was missing, in the way or wrong; for a human being where `outcome` is invalid, else its name.
    Bytes text;
    /// How many were concerned, where the request is about many (messages purged, connections closed).
    std::uint64_t count = 0;
    /// Of an import, what was left out and why: a line each.
    std::vector<Bytes> passed_over = {};
    /// How many were not, though they were asked for.
    std::uint64_t left = 0;
    /// Of requests that look at messages; else null.
    std::shared_ptr<const MessagePreviews> seen = {};
};

struct AdminAnswer {
    AdminId id;
    AdminReply reply;
};

}  // namespace lvt::broker
