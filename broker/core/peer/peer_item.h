// What two nodes tell each other of queues: a node forwards what its clients want of a queue to the queue's home, where a shadow of the
// client's session does it, and gets the effects back. Everything of one turn of a core is one batch:
//
//   u8 version (1) | u64 number, from 1 without gaps | items: u8 type, fields            big-endian; see PeerItem for the types
//
// Texts and tables have a u32 length before them, lists a u32 count; a message is u32 size, then as it stands in the store
// (message_codec.h).
#pragma once

#include "broker/core/api/effect.h"
#include "broker/core/peer/limit_counts.h"
#include "cluster/raft/types.h"
#include "protocol/base/result.h"
#include "storage/types.h"

#include <optional>
#include <variant>
#include <vector>

namespace lvt::broker {

/// The first item of a stream: who speaks, and in which of its lives.
struct PeerHello {
    cluster::NodeId node;
    std::uint64_t starts = 0;
};

/// A session that stands for one of a client at the other node, who has proved everything there.
struct OpenShadow {
    SessionId session;
    Bytes user;
    Bytes peer;
    Bytes local;
    Bytes vhost;
    /// Listings show this name of the client's connection, unless it is empty.
    Bytes connection_name = {};
    /// See ProtocolTraits.
    bool has_no_consumer_timeout = false;
};

/// A message for queues of the other node. They are numbered from 1 in each stream, in the order in which they come.
struct PeerPublish {
    std::vector<storage::QueueUid> queues;
    MessagePtr message;
    /// Somebody waits for it: it is written at once.
    bool awaited = false;
};

/// As PeerPublish, and numbered with these. `mark` counts what the node has published to the shard since its start: what the shard's nodes have
/// already is not put into the queues again.
struct ShardPublish {
    cluster::NodeId shard;
    std::uint64_t mark = 0;
    std::vector<storage::QueueUid> queues;
    MessagePtr message;
    bool awaited = false;
    /// A PeerImport applies to the publish. This field is not encoded.
    bool is_checked_import = false;
    /// A retry may overtake an ack that has freed the message's ID. This field is not encoded.
    bool may_be_successor = false;
};

/// All publishes up to this number have what they were promised.
struct PeerPublished {
    std::uint64_t up_to = 0;
};

/// A queue had no room for this publish, or was not there. Comes before the PeerPublished that covers it.
struct PeerRefused {
    std::uint64_t number = 0;
};

/// See DiskCredit.
struct DiskReport {
    std::uint64_t unreserved_bytes = UINT64_MAX;
    /// The sender has had other nodes store this much since its start.
    std::uint64_t delivered_bytes = 0;
    /// The sender has measured its figure after the receiver had reported these `delivered_bytes`.
    std::uint64_t covered_bytes = 0;
};

/// Resource alarms of the node, when they change and at the beginning.
struct PeerAlarm {
    bool memory = false;
    bool disk = false;
    DiskReport space = {};
    /// See AlarmState.
    bool spares_workers = false;
};

/// A direct reply for a client of the other node.
struct PeerDirectReply {
    Bytes vhost;
    Bytes name;
    MessagePtr message;
};

/// The node serves the queues of this shard from here on, as the leader of its group in that term; or does no more.
struct PeerLeads {
    cluster::NodeId shard;
    std::uint64_t term = 0;
    bool serves = false;
};

/// What follows needs the metadata group's log up to there: it may be about queues that the other node does not know yet.
struct PeerNeeds {
    std::uint64_t index = 0;
};

// A member of a shard that is too far behind for its log asks the one that serves it (ShardCatchUp).

/// What do the records of its queues say? They must have all of the log up to `index`.
struct PeerAsksShard {
    cluster::NodeId shard;
    std::uint64_t index = 0;
};
struct PeerShardState {
    struct End {
        storage::QueueUid queue;
        /// Of its next message.
        storage::Seq next = 0;
    };
    cluster::NodeId shard;
    /// All of the log up to here.
    std::uint64_t index = 0;
    std::vector<End> ends;
    /// The payload of a commit: what of all that is settled, and how often the rest was handed out.
    Bytes said;
};
/// Which messages live in [from, to)?
struct PeerAsksMessages {
    storage::QueueUid queue;
    storage::Seq from = 0;
    storage::Seq to = 0;
};
struct PeerMessages {
    storage::QueueUid queue;
    /// There are no others below.
    storage::Seq covered = 0;
    /// The payload of a commit.
    Bytes messages;
};

/// A delivery from a replicated queue, with the message's place there: the client's node tells the next one that serves the queue what the client
/// has in hand (Attach).
struct ShardDeliver {
    storage::Seq seq = 0;
    Deliver deliver;
};
/// All consumers of the node's clients that were at another node are attached here, which has led the shard since that term.
struct PeerAttached {
    cluster::NodeId shard;
    std::uint64_t term = 0;
};

/// As ShardDeliver, for basic.get.
struct ShardGot {
    storage::Seq seq = 0;
    GotMessage got;
};
/// The node has heard that the other one serves the shard, and tells it from here on all that has no answer. What it has sent before may have gaps.
struct PeerFollows {
    cluster::NodeId shard;
};
/// The answer to a method about a replicated queue that another node serves by now, or none does.
struct NotLeader {
    SessionId session;
    ChannelId channel;
};

/// Asks the leader to settle these messages of replicated queues. It replies with
/// PeerAckBarrierDone when the shard has committed that and the node's earlier publishes.
/// If `shard` is the receiver's own node id, the receipt says that all earlier acknowledgements to
/// its queues are on its disk.
struct PeerAckBarrier {
    cluster::NodeId shard;
    std::uint64_t number = 0;
    std::vector<storage::TargetRun> acked;
};
struct PeerAckBarrierDone {
    std::uint64_t number = 0;
    /// Some of the messages stay in their queue.
    bool refused = false;
};

/// The values are frozen.
enum class DetachedAction : std::uint8_t {
    hold,     // A client has the messages, so the leader must not deliver them.
    requeue,  // The client has nacked them with requeue.
    release,  // The client has returned them all, or its channel has ended.
    discard,  // The client has rejected them without requeue. A PeerAckBarrier follows.
    reject,   // The client has rejected them with requeue.
};
/// Names deliveries of replicated queues by queue and seq. See DetachedDeliveries.
struct PeerDetached {
    cluster::NodeId shard;
    DetachedAction action = DetachedAction::hold;
    std::vector<storage::TargetRun> messages;
};

/// Bytes between the SQS endpoints of two nodes. See Core::relay().
struct PeerRelay {
    Bytes bytes;
};

/// Precedes the consume-ok of a stream's consumer, and says where that starts.
struct StreamStart {
    SessionId session;
    ChannelId channel;
    ConsumerSlot slot = 0;
    StreamPlace place;
};

/// Is the Attach of a stream's consumer, and also encodes ClaimList::stream.
struct StreamAttach {
    Attach attach;
};

/// The next publish is imported into a queue with a length limit. See Moves::import_message.
struct PeerImport {
    /// The incarnation of the importing channel.
    std::uint64_t channel = 0;
};

/// Takes the place of PeerRefused for a publish that has met Acceptance::passed_over.
/// The publish still succeeds if a queue elsewhere takes it (see resent_publishes.h).
struct PeerPassedOver {
    std::uint64_t number = 0;
};

/// Asks for a PeerMarker behind all that the node has sent to a closed queue. See QueueClosing.
struct PeerAsksMarker {
    storage::QueueUid queue;
    std::uint64_t token = 0;
};

/// What a node knows of a queue's delayed SQS messages. The highest value of all nodes counts.
enum class KnownDelays : std::uint8_t { unknown, none, some };

struct PeerMarker {
    storage::QueueUid queue;
    std::uint64_t token = 0;
    KnownDelays delayed = KnownDelays::unknown;
};

/// Type on the wire = index + 1. Sessions are those of the node that has the client. Shadows hear
/// of the effects named here only.
using PeerItem = std::variant<
    PeerHello, OpenShadow, OpenChannel, CloseChannel, CloseSession, Perform, Consume, Cancel,
    Recover, Settle, DeliveriesTaken, PeerPublish, PeerPublished, PeerRefused, Deliver, GotMessage,
    Reply, ChannelFailed, SessionFailed, ChannelClosed, SessionClosed, ConsumerCancelled, PeerAlarm,
    PeerDirectReply, PeerLeads, PeerAsksShard, PeerShardState, PeerAsksMessages, PeerMessages,
    ShardPublish, PeerNeeds, ShardDeliver, Attach, PeerAttached, ShardGot, PeerFollows, NotLeader,
    PeerAckBarrier, PeerAckBarrierDone, PeerDetached, PeerRelay, StreamStart, StreamAttach,
    PeerImport, LimitCounts, PeerPassedOver, PeerAsksMarker, PeerMarker, JoinGroup, LeaveGroup,
    StopDeliveries>;

/// The place of `Item` in PeerItem.
template <class Item, std::size_t index = 0>
constexpr std::size_t index_of_item() {
    if constexpr (std::is_same_v<Item, std::variant_alternative_t<index, PeerItem>>)
        return index;
    else
        return index_of_item<Item, index + 1>();
}

/// Begins a batch in `out`, which is empty.
void begin_peer_batch(Bytes& out, std::uint64_t number);

/// Item is one of PeerItem.
template <class Item>
void append_peer_item(Bytes& out, const Item& item);

/// Reads one batch, item by item. The bytes must outlive it.
class PeerBatchReader {
public:
    /// `pool` is where messages are made.
    PeerBatchReader(ByteView bytes, MessagePool& pool) : rest_(bytes), pool_(pool) {}

    /// First of all. corrupt or unsupported where it makes no sense.
    Result<std::uint64_t> number();
    /// Into `item`, whose memory is used again. False at the end; corrupt where it makes no sense: the rest is lost.
    Result<bool> next(PeerItem& item);
    /// What next() has not read.
    ByteView rest() const { return rest_; }

private:
    ByteView rest_;
    MessagePool& pool_;
};

}  // namespace lvt::broker
