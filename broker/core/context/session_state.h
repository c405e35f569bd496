// SessionState and ChannelState: what the core knows of a connection and of its channels.
#pragma once

#include "broker/core/api/direct_login.h"
#include "broker/core/api/message_stats.h"
#include "broker/core/api/turn.h"
#include "broker/core/commit/commit_builder.h"
#include "broker/core/context/command_order.h"
#include "broker/core/context/freed_ids.h"
#include "broker/core/peer/remote_peers.h"
#include "broker/core/queue/consumer.h"
#include "broker/core/topology/route_cache.h"
#include "broker/core/topology/virtual_host.h"

#include <algorithm>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

namespace lvt::broker {

/// A publish that waits for tx.commit, and the queues that its exchange named when it came. The default exchange names whatever
/// there is at the commit.
struct TransactedPublish {
    Publish publish;
    std::vector<Bytes> queues;
    /// Of x-delayed-message exchanges: no client knows these by a name.
    std::vector<storage::QueueUid> delay_queues;
    /// With Compatibility::pins_transaction_routes, these replace `queues`.
    std::vector<storage::QueueUid> pinned;
    /// See Route.
    bool has_alternate = false;
    /// This was Topology::epoch() at the publish.
    std::uint64_t epoch = 0;
};

/// The IDs of a channel's unacknowledged messages. See delivery/successors.h.
using HeldIds = std::map<std::pair<ConsumerSlot, DeliveryIndex>, HeldId>;

/// What a channel does at tx.commit, each kind in the order in which it came.
struct Transaction {
    MemoryShare memory;
    std::vector<TransactedPublish> publishes;
    std::vector<Settle> settles;
    /// These IDs end with the settles, and no publish of the transaction has taken them over yet.
    std::set<HeldId> ending_ids;
    /// Replicated queues that it publishes to: its commit waits until they are served.
    std::set<storage::QueueUid> replicated;
    /// Its commit takes several turns, and so many of its publishes are done.
    bool under_way = false;
    std::size_t published = 0;
    /// A full queue has rejected one of them.
    bool refused = false;
    /// The answers of shards and other nodes that tx.commit-ok waits for; null outside a cluster.
    RemoteWaitPtr answers;
    /// The connection's earlier publishes to other logs are stored.
    bool is_in_order = false;
    /// With ProtocolTraits::commits_wholly, a publish fails only its commit. That is rolled back and
    /// answered with a channel.close that carries the error, but the channel stays open.
    std::unique_ptr<amqp::AmqpError> error;
};

/// What a parked command waits for.
enum class ParkReason : std::uint8_t {
    none,
    turn,         // The current turn has no time left.
    alarm,        // A resource alarm blocks the publish.
    queue,        // The queue cannot deliver yet, or its messages are being read from the store.
    leader,       // The shard has no reachable leader.
    definitions,  // The cluster is changing a queue or an exchange that the command names.
    access,       // A login backend has not decided on a permission yet.
    order,        // An ack waits for an earlier publish of another channel.
    acks,         // The channel's earlier acks wait for publishes to be stored.
};

/// A connection's last persistent publish to one log.
struct LoggedPublish {
    /// This is a shard, or a node for the journal of its unreplicated queues.
    cluster::NodeId log;
    /// It is the publish's mark in a shard, its number in the stream to another node, or the ticket
    /// of this node's commit.
    std::uint64_t number = 0;
};

/// An ack that waits until other logs have stored the publishes before it.
struct HeldAck {
    /// It is empty for the acks of a tx.commit.
    std::optional<Settle> command;
    std::vector<LoggedPublish> awaited;
    /// One of those publishes has failed.
    bool is_void = false;
};

/// Why a connection is not read. Each reason is one bit of SessionState::throttle_reasons.
enum class ThrottleReason : std::uint8_t {
    alarm = 1,    // The connection has published during a resource alarm.
    backlog = 2,  // The disk, another node or a queue is behind.
    turn = 4,     // Commands of the connection wait for a later turn.
    pacing = 8,   // The connection publishes faster than fast consumers acknowledge.
    access = 16,  // Many commands of the connection wait for a login backend.
    lease = 32,   // The node has no lease.
};

/// Says who has ended a channel or a connection, which decides whether a delivery has failed.
enum class EndedBy : std::uint8_t {
    client,     // The client has closed it, has made an error, or is lost.
    broker,     // The broker or an operator has closed it.
    node_loss,  // The node of a forwarded session is lost.
};

enum class ChannelMode : std::uint8_t { plain, confirm, transaction };

struct ChannelState {
    /// `turnover`: see Counted. `got_bytes` counts what all channels hold by basic.get; it must outlive this.
    ChannelState(Turnover& turnover, std::uint64_t& got_bytes)
        : gets(&got_bytes), counted(turnover) {}

    SessionState* session = nullptr;
    ChannelId id;
    std::uint64_t incarnation = 0;
    ChannelMode mode = ChannelMode::plain;

    /// basic.qos without global: for consumers to come.
    std::uint64_t prefetch = 0;
    /// basic.qos with global.
    Credit credit;
    /// That limit is the configured one, and not the client's.
    bool has_default_limit = false;
    /// By slot; null where none is.
    std::vector<std::unique_ptr<Consumer>> consumers;
    /// Slot 0.
    UnackedList gets;
    /// It is null until the channel has received a message whose ID ends with it.
    std::unique_ptr<HeldIds> held_ids;

    // Evidence that a returned message was in the client's hands, and counts as failed.
    std::uint64_t next_ordinal = 0;
    std::optional<std::uint64_t> last_acked_ordinal;

    /// What makes all that it did durable.
    Ticket last_ticket;
    /// This ticket covers the channel's last store_attempt().
    Ticket attempt_ticket;
    EndedBy ended_by = EndedBy::client;
    /// The empty queue name stands for it.
    Bytes last_queue;
    /// See JoinGroup.
    Bytes joined_group;
    /// See Moves::import_message.
    bool refuses_moves = false;
    /// See WriteTable::depends_on.
    std::uint64_t last_nacked = 0;
    RouteCache route_cache;

    /// Its consumer of amq.rabbitmq.reply-to, 0 = none, and the name that leads to it.
    ConsumerSlot reply_slot = 0;
    Bytes reply_name;

    Transaction transaction;
    MemoryShare memory;
    /// These count the channel's consumers by slot, also those of queues on other nodes.
    std::vector<MemoryShare> consumer_memory;
    /// This has Consume::subscription by slot. It ends with the last slot that has had one.
    std::vector<std::shared_ptr<const amqp::QueueBind>> subscriptions;

    /// Of a cluster: what of it is at other nodes; null: nothing so far.
    std::unique_ptr<RemoteChannel> remote;

    /// An answer is held back (a commit, a read): what comes after it waits, in order.
    bool waiting = false;
    /// The channel waits for a change of definitions. Only its result ends that wait.
    bool awaits_proposal = false;
    /// What the command at the front of `deferred` waits for (see Sessions::park).
    ParkReason parked = ParkReason::none;
    /// See OpenChannel for these two.
    bool is_exempt = false;
    bool renews_queue = false;
    std::list<DeferredCommand> deferred;
    /// Publishes pass these acks, and all other commands wait for them. See Acks.
    std::list<HeldAck> held_acks;
    /// Nobody serves a queue that the command at the front of what is deferred is about. It is given up then.
    std::optional<Milliseconds> server_awaited_until;
    /// ... or it is already, with all that waited behind it.
    bool server_given_up = false;

    /// The event channel.closed has been logged. A channel can be torn down more than once.
    bool close_logged = false;

    ChannelStats stats;
    Sampled sampled;
    Counted counted;
    /// Since its first publish.
    std::optional<Counted> counted_as_publisher;

    Consumer* consumer(ConsumerSlot slot) const {
        return slot < consumers.size() ? consumers[slot].get() : nullptr;
    }
};

struct AccessWaits;

struct SessionState : Principal {
    LaneIndex lane = 0;
    SessionId id;
    /// Never reused while the process lives, also not by a channel.
    std::uint64_t number = 0;
    /// See LoginRequest.
    ByteView protocol;
    ProtocolTraits traits;
    std::optional<Bytes> origin_node;
    Bytes mechanism;
    /// "127.0.0.1:53211" and "127.0.0.1:5672".
    Bytes peer;
    Bytes local;
    /// Null where nothing is encrypted.
    std::shared_ptr<const TlsPeer> tls;
    /// Wall time.
    Milliseconds connected_at{0};
    /// See Sessions::join.
    VirtualHost* vhost = nullptr;
    std::optional<Counted> counted;
    /// Never null; its lane counts in it.
    std::shared_ptr<const ConnectionStats> stats;
    Sampled sampled;
    /// Only listings and events show these.
    amqp::Table client_properties;
    /// See VhostRequest.
    Bytes client_id;
    MemoryShare memory;
    std::uint16_t channel_max = 0;
    std::uint32_t frame_max = 0;
    std::uint16_t heartbeat_s = 0;

    std::map<ChannelId, std::unique_ptr<ChannelState>> channels;
    /// Incarnations of channels whose close was answered before the disk had all of them.
    std::set<std::uint64_t> answered_closes;
    /// The channel of the last command.
    ChannelState* last_channel = nullptr;
    /// It exists if the principal has a decider.
    std::shared_ptr<AccessWaits> access;
    /// kDeliveryWindowBytes.
    Credit delivery_credit{kDeliveryWindowBytes, 0, {}};
    std::vector<storage::QueueUid> exclusive_queues;
    /// In a cluster: the number of the last change that it has asked for.
    std::uint64_t last_proposal = 0;
    /// In a cluster, this has the logs that may still have to store a publish of the connection.
    std::vector<LoggedPublish> unstored;

    /// Where it has shadows; null: nowhere so far.
    std::unique_ptr<RemoteSession> remote;

    /// The connection.close of the client, or of the core, is under way.
    bool closing = false;
    EndedBy ended_by = EndedBy::client;
    /// A session with a will has got SessionFailed, and may still publish its will.
    bool is_dismissed = false;
    /// The lane lets the client publish with the user_id of another user.
    bool is_impersonator = false;
    /// If set, a command was dropped or is in doubt. The next close of a channel or of the
    /// connection is answered with 320 and this string literal.
    const char* close_denial = nullptr;
    /// It has published while an alarm was on, and was told.
    bool blocked = false;
    /// The publish at which the connection was blocked has this size.
    std::uint64_t blocked_bytes = 0;
    Milliseconds blocked_since{0};
    /// Only FlowControl::set changes these bits.
    std::uint8_t throttle_reasons = 0;
    /// The queue that is behind, if one causes ThrottleReason::backlog.
    storage::QueueUid throttled_for;
    /// This is the work_bytes() of the largest delivery so far.
    std::uint64_t job_bytes = 0;
    /// The connection may publish so much more during the current alarm. See FlowControl.
    std::uint64_t result_bytes = 0;
    /// The connection's close has had to wait since this monotonic time, so its client takes no
    /// more deliveries.
    std::optional<Milliseconds> leaving_since;
    /// Commands or the close of the connection are parked for a later turn.
    bool waits_for_turn = false;
    /// See Login.
    bool internal = false;
    bool owner = false;
    bool renounces_monitoring = false;
    /// It has opened a channel with OpenChannel::is_exempt.
    bool has_exempt_channels = false;

    bool is_throttled(ThrottleReason reason) const {
        return (throttle_reasons & static_cast<std::uint8_t>(reason)) != 0;
    }
    ChannelState* channel(ChannelId id) {
        if (last_channel && last_channel->id == id) return last_channel;
        const auto found = channels.find(id);
        if (found == channels.end()) return nullptr;
        return last_channel = found->second.get();
    }
};

inline ChannelKey key_of(const ChannelState& channel) {
    return {channel.session->lane, channel.session->id, channel.id, channel.incarnation};
}

inline CommandOrder::Sender sender_of(const SessionState& session, ChannelId channel) {
    // An internal session serves many independent clients, or one whose own node keeps its order.
    return {session.number, channel, !session.internal && !session.traits.orders_own_acks};
}

inline CommandOrder::Sender sender_of(const ChannelState& channel) {
    return sender_of(*channel.session, channel.id);
}

/// Makes the connection's later acks wait until the log has stored this publish.
inline void note_unstored(ChannelState& channel, LoggedPublish publish) {
    if (!sender_of(channel).is_ordered) return;
    std::vector<LoggedPublish>& all = channel.session->unstored;
    const auto known = std::ranges::find(all, publish.log, &LoggedPublish::log);
    if (known == all.end())
        all.push_back(publish);
    else
        *known = publish;
}

inline EndedBy who_ended(const ChannelState& channel) {
    return channel.ended_by != EndedBy::client ? channel.ended_by : channel.session->ended_by;
}

inline RemoteChannel& remote_of(ChannelState& channel) {
    if (!channel.remote) channel.remote = std::make_unique<RemoteChannel>();
    return *channel.remote;
}

/// Returns the command that runs `method` on the channel.
inline Perform perform_again(const ChannelState& channel, amqp::Method method) {
    return {channel.session->id, channel.id, std::make_unique<amqp::Method>(std::move(method))};
}

/// The publish of this number is not taken.
inline Confirm nack(ChannelState& channel, std::uint64_t seqno) {
    channel.last_nacked = seqno;
    return {channel.session->id, channel.id, true, seqno, seqno};
}

}  // namespace lvt::broker
