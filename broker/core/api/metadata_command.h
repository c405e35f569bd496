// MetadataCommand: every change of topology, users and permissions. Serialised, versioned, applied by Topology::apply
// alone; random names and hashes are put in by whoever proposes it.
//
//   u8 format version, u8 type, then the fields in order: strings with u32 length, bool and number big-endian
#pragma once

#include "broker/core/api/core_options.h"
#include "broker/core/api/feature_level.h"
#include "broker/core/api/shard_place.h"
#include "protocol/amqp/table.h"
#include "protocol/base/byte_reader.h"
#include "protocol/base/result.h"
#include "storage/types.h"

#include <variant>
#include <vector>

namespace lvt::broker {

struct PutVhost {
    Bytes name;
};
/// With everything in it.
struct DeleteVhost {
    Bytes name;
};
struct PutUser {
    Bytes name;
    /// As hash_password makes it.
    Bytes password_hash;
    std::vector<Bytes> tags;
};
struct DeleteUser {
    Bytes name;
};
struct PutPermissions {
    Bytes user;
    Bytes vhost;
    Bytes configure;
    Bytes write;
    Bytes read;
};
struct DeletePermissions {
    Bytes user;
    Bytes vhost;
};
struct PutExchange {
    Bytes vhost;
    Bytes name;
    Bytes type;
    bool durable = false;
    bool auto_delete = false;
    bool internal = false;
    amqp::Table arguments;
};
struct DeleteExchange {
    Bytes vhost;
    Bytes name;
};
struct PutQueue {
    Bytes vhost;
    Bytes name;
    storage::QueueUid uid;
    bool durable = false;
    bool auto_delete = false;
    bool exclusive = false;
    amqp::Table arguments;
    /// The node that has its messages; 0: the broker belongs to no cluster. Since version 2.
    cluster::NodeId home;
    /// An imported definition names no type, so the default applies. This flag is not encoded.
    bool wants_default_type = false;
    /// Since version 3. Without it, x-queue-type "stream" names a classic queue that an earlier
    /// version has made from a stream's definition.
    bool is_stream = false;
};
struct DeleteQueue {
    Bytes vhost;
    Bytes name;
    /// Not another one of that name; 0: any. Since version 2.
    storage::QueueUid uid;
};
struct PutBinding {
    Bytes vhost;
    Bytes source;
    bool to_queue = true;
    Bytes destination;
    Bytes routing_key;
    amqp::Table arguments;
};
struct DeleteBinding {
    Bytes vhost;
    Bytes source;
    bool to_queue = true;
    Bytes destination;
    Bytes routing_key;
    amqp::Table arguments;
};

/// Creates or replaces; see policy.h.
struct PutPolicy {
    Bytes vhost;
    Bytes name;
    /// An operator policy.
    bool of_operator = false;
    Bytes pattern;
    /// all, queues, exchanges, classic_queues, quorum_queues or streams.
    Bytes apply_to;
    std::int32_t priority = 0;
    amqp::Table definition;
    /// The policy is stored in a format below 6, in which a queue skips it unless its type supports
    /// every key. It keeps that meaning until it is set again, so that no upgrade drops messages.
    bool needs_all_keys = false;
};
struct DeletePolicy {
    Bytes vhost;
    Bytes name;
    bool of_operator = false;
};
/// Who has some for an exchange may use only these routing keys there. {username} and {vhost} stand for the names.
struct PutTopicPermissions {
    Bytes user;
    Bytes vhost;
    Bytes exchange;
    Bytes write;
    Bytes read;
};
/// An empty exchange: those for all exchanges.
struct DeleteTopicPermissions {
    Bytes user;
    Bytes vhost;
    Bytes exchange;
};
/// Replaces all limits of a virtual host (max-connections, max-queues) or user (max-connections, max-channels); a negative one is none.
struct PutLimits {
    bool of_user = false;
    Bytes name;
    amqp::Table limits;
};
struct DescribeVhost {
    Bytes name;
    Bytes description;
    std::vector<Bytes> tags;
    /// Empty: classic.
    Bytes default_queue_type;
};

/// Adds a queue in which the messages of an x-delayed-message exchange wait. DeleteExchange deletes
/// it. An exchange has at most one replicated delay queue.
struct PutDelayQueue {
    Bytes vhost;
    Bytes exchange;
    /// It is 0 in a proposal, and every node then assigns the same one.
    storage::QueueUid uid;
    /// The shard that replicates the queue, or 0 if only this node knows it. Since version 2.
    cluster::NodeId home = {};
};

/// What administrators keep at the broker under a name; it means nothing to it but for "cluster_name".
struct PutGlobalParameter {
    Bytes name;
    /// JSON.
    Bytes value;
};
struct DeleteGlobalParameter {
    Bytes name;
};

// What the nodes of a cluster note beside it.

/// The state holds the metadata group's log up to `index`, and of what `origin` proposed since its `starts`th start everything up to `number`.
/// `starts` is 0 where `origin` is a shard: this node's commits hold that log up to `number`.
struct NoteApplied {
    bool is_of_shard() const { return origin.value() != 0 && starts == 0; }

    std::uint64_t index = 0;
    cluster::NodeId origin;
    std::uint64_t starts = 0;
    std::uint64_t number = 0;
    /// No queue with a higher one was ever made; 0: nothing is said of it.
    storage::QueueUid uid_max;
};
/// Begins what a new cluster starts with. Only the first one counts.
struct BeginSeed {};
/// It will not come back: what lived there alone goes.
struct ForgetNode {
    cluster::NodeId node;
};
/// Only logs below feature level 0.6 have this command. It deletes the exchanges that are not
/// durable, unless one of the `alive` processes has served clients.
struct BeginRun {
    std::vector<ClusterNode> alive;
};

/// Shards that durable queues are spread over, and which nodes keep each.
struct FoundShards {
    struct Shard {
        cluster::NodeId id;
        /// The first one is to lead it at the beginning. It founds no second one, unless that is_further_shard().
        std::vector<cluster::NodeId> members;
    };
    std::vector<Shard> shards;
};
struct ChangeShard {
    cluster::NodeId shard;
    cluster::NodeId node;
    ShardPart part = ShardPart::keeps;
};

/// Every member understands `level`. The command stays in each node's data, where a version that
/// does not know the level cannot decode it and therefore refuses to start.
struct RaiseFeatureLevel {
    FeatureLevel level = kFeatureLevel;
};

/// The order of the alternatives is frozen on disk: type = index + 1.
using MetadataVariant = std::variant<
    PutVhost, DeleteVhost, PutUser, DeleteUser, PutPermissions, DeletePermissions, PutExchange,
    DeleteExchange, PutQueue, DeleteQueue, PutBinding, DeleteBinding, PutPolicy, DeletePolicy,
    PutTopicPermissions, DeleteTopicPermissions, PutLimits, DescribeVhost, PutDelayQueue,
    PutGlobalParameter, DeleteGlobalParameter, NoteApplied, BeginSeed, ForgetNode, BeginRun,
    FoundShards, ChangeShard, RaiseFeatureLevel>;

/// What copies, moves and destroys it is compiled once, not in each file that does so.
class MetadataCommand : public MetadataVariant {
public:
    using MetadataVariant::MetadataVariant;
    MetadataCommand() noexcept;
    MetadataCommand(const MetadataCommand& other);
    MetadataCommand(MetadataCommand&& other) noexcept;
    MetadataCommand& operator=(const MetadataCommand& other);
    MetadataCommand& operator=(MetadataCommand&& other) noexcept;
    ~MetadataCommand();
};

Bytes encode_metadata(const MetadataCommand& command);
/// corrupt or unsupported where the bytes make no sense.
Result<MetadataCommand> decode_metadata(ByteView bytes);
/// All that is left in `in`, each with a u32 size before it. As decode_metadata(); "`what` cut off" where the last one is not whole.
Result<std::vector<MetadataCommand>> read_commands(ByteReader& in, std::string_view what);

}  // namespace lvt::broker
