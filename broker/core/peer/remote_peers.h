// What the core knows of the other nodes of its cluster, and of what it has asked of them: see Peers and RemoteQueues.
#pragma once

#include "broker/core/api/core_options.h"
#include "broker/core/commit/waiter.h"
#include "broker/core/peer/limit_counts.h"
#include "broker/core/peer/peer_item.h"
#include "broker/core/peer/pending_acks.h"
#include "broker/core/peer/remote_unacked.h"
#include "broker/core/queue/pending_dead_letters.h"

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <unordered_map>
#include <utility>
#include <vector>

namespace lvt::broker {

/// Octets of publishes on their way to one node above which publishers are held back.
inline constexpr std::uint64_t kPeerUnansweredBytesMax = 16 * 1024 * 1024;
/// Octets of messages that wait for a node that is away, to be moved there; what is more is given up.
inline constexpr std::uint64_t kPeerMovesBytesMax = 64 * 1024 * 1024;

/// Something that several nodes are to answer before it happens.
struct RemoteWait {
    /// Answers that have not come.
    std::size_t awaited = 0;
    /// Of a publish: a queue refused it, or its node is gone.
    bool refused = false;
    /// So many parts have not passed the message over. It is 0 unless the publish needs a queue.
    std::size_t takers = 0;
    /// A part whose transient queues have died with their node counts as passed over.
    bool needs_live_queue = false;
    /// If this waits for one publish of a transaction, its outcome is one of these answers.
    std::shared_ptr<RemoteWait> transaction;
    /// If all parts pass this message over, its channel gets it back, and the publish succeeds.
    MessagePtr returnable;
    ChannelKey channel;
    /// What happens then, when its ticket is durable too. Nothing where nobody cares any more.
    std::optional<Waiter> then;
};
using RemoteWaitPtr = std::shared_ptr<RemoteWait>;

/// Tells an operator's move what has become of the messages that it has sent to other nodes or logs.
struct MoveProgress {
    /// These are the number and the memory of the messages that have no answer yet.
    std::uint64_t in_transit = 0;
    std::uint64_t bytes_in_transit = 0;
    /// This is the monotonic time of the latest send or answer.
    Milliseconds changed_at{0};
    bool has_replicated_target = false;
    /// It has the targets that have rejected messages, which are back in their source.
    std::set<storage::QueueUid> rejecting;
    std::uint64_t returned = 0;
};
using MovesInTransit = std::set<std::shared_ptr<const MoveProgress>>;

/// A message that this node gives to queues of another one, and settles when they have it: a dead letter, a delayed message.
struct RemoteMove {
    struct Original {
        storage::QueueUid queue;
        storage::Seq seq = 0;
        MessagePtr message;
        /// Nodes that are to have a copy.
        std::size_t awaited = 0;
        /// Not null: it is kept until all have one.
        std::unique_ptr<PendingDeadLetter> death = {};
        /// Not null: it goes back to its place where there is no room for it.
        std::unique_ptr<QueuedMessage> sent = {};
        /// Somebody who was to have one has none.
        bool misses = false;
        Ticket began = {};
        /// It is null unless an operator moves the message.
        std::shared_ptr<MoveProgress> progress = {};
    };
    /// Null: there is nothing to settle.
    std::shared_ptr<Original> original;
    MessagePtr copy;
    std::vector<storage::QueueUid> queues;
    /// Those whose server has changed since the node was told.
    std::vector<storage::QueueUid> unserved = {};
    /// The node did not serve one of them, or had no room there.
    bool refused = false;
};

/// By the nodes that serve their queues, or by the shard where none does.
using RemoteMoves = std::map<cluster::NodeId, RemoteMove>;

/// Publishes to a node that have no answer, in the order of their numbers.
struct AwaitedPublish {
    /// Of the last one.
    std::uint64_t number = 0;
    /// Of one channel: `run.last` is that of the last number, those before it are consecutive.
    struct Run {
        ChannelKey channel;
        Waiter::ConfirmRun seqnos;
        /// These publishes fail if their queues pass them over.
        bool needs_queue = false;
    };
    std::variant<Run, RemoteWaitPtr, RemoteMove> what;
    /// The publishes go only to exclusive or non-durable queues, which end with the node.
    bool is_transient = false;
    /// The queues have passed the message over (see resent_publishes.h). A retry resets this.
    bool is_passed_over = false;
};

/// A publish to a shard that has no answer: another node may come to serve it.
struct KeptPublish {
    std::uint64_t number = 0;
    ShardPublish publish;
    /// Set if a nack cannot report a loss: the channel imports, or has neither confirms nor transactions.
    std::optional<ChannelKey> unconfirmed;
};

/// A channel of a shadow at another node.
struct ShadowChannel {
    /// The client's.
    ChannelKey key;
    /// It was told to close. The answer may be awaited.
    bool closing = false;
    RemoteWaitPtr wait;
    /// The round of RemoteNode::acks that covers its last acknowledgement; 0 if it has sent none.
    std::uint64_t ack_round = 0;
};

/// A session at another node that stands for one of a client here.
struct Shadow {
    SessionId id;
    /// The client's.
    LaneIndex lane = 0;
    SessionId client;
    /// Octets of deliveries that came and that the client's connection has not taken.
    std::uint64_t outstanding = 0;
    std::uint16_t last_channel = 0;
    std::map<ChannelId, ShadowChannel> channels;
    /// Of the queues that it has used: shards, or its node.
    std::set<cluster::NodeId> homes;
    bool closing = false;
    RemoteWaitPtr wait;
};

/// Another node of the cluster. Never destroyed while the core lives.
struct RemoteNode {
    cluster::NodeId id;
    /// "rabbit@h"
    Bytes name;
    /// There is a stream to it.
    bool up = false;
    bool greeted = false;
    /// Which of its processes it is.
    std::uint64_t starts = 0;
    /// Counts the streams, so that what belongs to an old one is known.
    std::uint64_t stream = 0;
    /// The batch of this turn; empty: nothing to say.
    Bytes out;
    /// `out` has publishes of an unfinished transaction, and is not sent before the rest of them.
    bool out_has_transaction = false;
    /// The size of the last batch. The next may be like it, and reserving that avoids copies.
    std::size_t last_batch_bytes = 0;
    std::uint64_t batches_sent = 0;
    std::uint64_t batches_received = 0;
    /// Of the metadata group's log, as it was last told.
    std::uint64_t sent_needed_index = 0;
    /// Batches that wait for this node to have all up to `needed_index`; the first is the rest of one that has begun.
    std::deque<Bytes> held;
    /// The size of these, without the first.
    std::uint64_t held_bytes = 0;
    std::uint64_t needed_index = 0;
    /// What is wrong with one of them: the next one ends the stream.
    std::optional<Error> fault;
    AlarmState alarm;
    /// What its clients have, and what it was last told of this node's, encoded.
    LimitCounts limit_counts;
    LimitCounts limit_counts_sent;

    // What is asked of it.
    /// By slot; null where free.
    std::vector<std::unique_ptr<Shadow>> shadows;
    std::vector<std::uint32_t> free_shadows;
    std::uint32_t last_shadow_epoch = 0;
    std::uint64_t published = 0;
    std::uint64_t answered = 0;
    std::deque<AwaitedPublish> awaited;
    std::deque<KeptPublish> kept;
    /// Publishes that have no answer: up to which number, in which batch, how many octets.
    struct Unanswered {
        std::uint64_t number = 0;
        std::uint64_t batch = 0;
        std::uint64_t bytes = 0;
    };
    std::deque<Unanswered> unanswered;
    std::uint64_t unanswered_bytes = 0;
    /// Acknowledgements to its durable queues that are not replicated. AckBarriers asks in
    /// numbered rounds whether they are on its disk.
    struct AckRounds {
        std::uint64_t asked = 0;
        std::uint64_t receipted = 0;
        /// The monotonic time of the next round, if there are new acknowledgements.
        std::optional<Milliseconds> next;
    } acks;
    /// Kept while it is away.
    std::deque<RemoteMove> moves;
    std::uint64_t moves_bytes = 0;
    /// The next publish to the node. It is reused to keep the memory of its list of queues.
    PeerPublish outgoing;

    // What it asks of this node.
    /// Its sessions' shadows here, by its slots.
    std::unordered_map<std::uint32_t, SessionId> guests;
    /// Shards that this node serves, and of which it has said PeerFollows.
    std::set<cluster::NodeId> follows;
    /// This PeerImport applies to its next publish.
    std::optional<PeerImport> import;
    /// A full queue has rejected an import of each of these channels.
    std::set<std::uint64_t> refused_imports;
    std::uint64_t received = 0;
    /// ... and answered, or soon to be.
    std::uint64_t settled = 0;
    /// These of its publishes wait for a commit of a shard. They are in the order of their numbers.
    struct Uncommitted {
        cluster::NodeId shard;
        std::uint64_t first = 0;
        std::uint64_t last = 0;
    };
    std::deque<Uncommitted> uncommitted;
    Ticket ticket;
};

/// Puts it into the batch of this turn. Nothing where there is no stream to the peer.
template <class Item>
void tell(RemoteNode& peer, const Item& item) {
    if (!peer.up) return;
    if (peer.out.empty()) {
        peer.out.reserve(peer.last_batch_bytes);
        begin_peer_batch(peer.out, ++peer.batches_sent);
    }
    append_peer_item(peer.out, item);
}

/// Whose shadow a session of the peers' lane is, by its slot.
struct Guest {
    /// Null: free, or its node has gone.
    RemoteNode* peer = nullptr;
    SessionId theirs;
    std::uint32_t epoch = 0;
    /// Its close is under way.
    bool ended = false;
};

/// A client's session: where it has shadows.
struct RemoteSession {
    std::vector<std::pair<RemoteNode*, Shadow*>> shadows;
};

/// A consumer of a client here.
struct RemoteConsumer {
    /// Where it consumes; null: here, or nowhere.
    RemoteNode* peer = nullptr;
    /// Of a replicated queue: how it goes on where another node comes to serve that. Null: it does not.
    std::unique_ptr<amqp::BasicConsume> again;
    storage::QueueUid queue;
    /// It is the consumer's queue, also if that is not durable and `queue` is empty.
    storage::QueueUid source;
    /// The client's index of its next numbered delivery.
    DeliveryIndex next = 0;
    /// Null: nothing is known of it.
    std::unique_ptr<RemoteUnacked> hand;
    /// It is empty unless the queue is a stream.
    std::optional<StreamPlace> stream;
    /// Its lane may have given the slot to another consumer, and must not hear of this one again.
    bool cancelled = false;
    /// The cancel takes back the deliveries that are on their way, so the client never sees them.
    bool drops_deliveries = false;
    bool no_ack = false;

    /// False where it was cancelled before.
    bool cancel() {
        again.reset();
        return !std::exchange(cancelled, true);
    }
};

/// A client's channel: what of it is elsewhere.
struct RemoteChannel {
    struct Place {
        RemoteNode* peer = nullptr;
        Shadow* shadow = nullptr;
        ChannelId channel;
        /// The node has been told to stop the channel's consumers.
        bool is_stopped = false;
    };
    std::vector<Place> places;
    /// By slot.
    std::vector<RemoteConsumer> consumers;
    /// What basic.get brought from elsewhere, by its index here.
    struct Got {
        /// Null once the stream to the node has ended.
        RemoteNode* peer = nullptr;
        DeliveryIndex index = 0;
        storage::QueueUid queue;
    };
    std::map<DeliveryIndex, Got> gets;
    /// The last publish to each node.
    struct Published {
        RemoteNode* peer = nullptr;
        std::uint64_t number = 0;
        /// The number of the last one that only close-ok reports as stored; 0 if there is none.
        std::uint64_t unconfirmed = 0;
    };
    std::vector<Published> published;
    PendingAcks pending_acks;

    /// Whose answer it waits for; null: nobody's.
    RemoteNode* asked = nullptr;
    /// The queue that it is about, and the method.
    storage::QueueUid asked_queue;
    std::uint16_t asked_class = 0;
    std::uint16_t asked_method = 0;
    /// Of a basic.consume; else 0.
    ConsumerSlot asked_slot = 0;
    /// The client does not want to know.
    bool silent = false;
    /// The answer where the node goes down instead; null: the channel fails.
    std::unique_ptr<amqp::Method> if_lost;
    /// Where another node comes to serve the queue instead: what that one is asked. Nothing: it cannot be.
    std::optional<LaneCommand> again;

    /// What its end waits for; null: nothing yet.
    RemoteWaitPtr end;

    Place* place(const RemoteNode* peer) {
        for (Place& one : places) {
            if (one.peer == peer) return &one;
        }
        return nullptr;
    }
    RemoteConsumer* consumer(ConsumerSlot slot) {
        return slot < consumers.size() ? &consumers[slot] : nullptr;
    }
    /// That node has not answered yet whether the client may consume there.
    bool asks_to_consume(const RemoteNode* peer, ConsumerSlot slot) const {
        return asked == peer && asked_slot == slot;
    }
    RemoteNode* consumes_at(ConsumerSlot slot) const {
        return slot < consumers.size() ? consumers[slot].peer : nullptr;
    }
};

}  // namespace lvt::broker
