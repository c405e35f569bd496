// What a lane tells the core. One socket read makes one batch of these; a lane's batches are applied in order, all in one FIFO. A batch is
// mostly publishes: what is rare and large is boxed, so that they lie close together.
#pragma once

#include "broker/auth/principal.h"
#include "broker/core/api/message_stats.h"
#include "broker/core/api/protocol_traits.h"
#include "broker/core/api/stream_place.h"
#include "broker/core/message/deduplication_id.h"
#include "broker/core/message/message.h"
#include "broker/core/message/message_lease.h"
#include "protocol/amqp/amqp_error.h"
#include "protocol/amqp/method.h"
#include "protocol/amqp/table.h"
#include "protocol/base/boxed.h"
#include "protocol/base/strong_id.h"
#include "storage/types.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

namespace lvt::broker {

struct TlsPeer;

/// A connection: its place in its lane's table, and an epoch that is never reused, so that what is late finds nobody. The lane
/// chooses both.
struct SessionId {
    std::uint32_t slot = 0;
    std::uint32_t epoch = 0;

    bool operator==(const SessionId&) const = default;
};

/// 1 to 65535; 0 is the connection itself.
using ChannelId = StrongId<struct ChannelIdTag, std::uint16_t>;

/// A consumer within its channel, chosen by the lane: 1, 2, ...; 0 stands for basic.get. May be reused once
/// nothing is unacked on it and it is cancelled.
using ConsumerSlot = std::uint32_t;

/// Hand-outs of one (channel, slot) are numbered by the core from 0 without gaps; the lane maps delivery tags to them. no-ack deliveries
/// are not numbered.
using DeliveryIndex = std::uint64_t;

/// How many numbered deliveries of a slot the lane has put into its output so far, [0, encoded). What is beyond was
/// never on its way and is taken back: neither redelivered nor counted. After naming it the lane drops
/// every later Deliver of that slot.
struct SlotProgress {
    ChannelId channel;
    ConsumerSlot slot = 0;
    DeliveryIndex encoded = 0;
};

inline constexpr ByteView kAmqpProtocol = "AMQP 0-9-1";

/// Who connects, and how.
struct LoginRequest {
    Bytes user;
    Bytes password;
    Bytes mechanism;
    Bytes peer;   // "127.0.0.1:53211", for listings and the log
    Bytes local;  // "127.0.0.1:5672", where it came to
    /// The peer's address is the machine's own.
    bool loopback = false;
    /// No client's connection: the broker itself acts in the name of this user, who has proved to be it elsewhere. It is not listed, and
    /// counts for no limit.
    bool internal = false;
    /// ... or in nobody's name, with every right.
    bool owner = false;
    /// The session stands for a client of the node with this name (see ForwardedSessions).
    std::optional<Bytes> origin_node = std::nullopt;
    /// The certificate is the proof, there is no password (EXTERNAL).
    bool by_certificate = false;
    /// A link renounces the rights of these tags if its author lacks them (see direct_login.h).
    bool renounces_impersonator = false;
    bool renounces_monitoring = false;
    /// What its lane counts in; null where nobody does.
    std::shared_ptr<const ConnectionStats> stats;
    /// Listings and events show this name, which must be a string literal.
    ByteView protocol = {};
    ProtocolTraits traits = {};
    /// If the client has been authenticated already, the Authenticator is not asked.
    std::optional<Principal> principal = std::nullopt;
    /// The session is open, and `password` is the new secret of connection.update-secret.
    bool is_renewal = false;
    /// See LoginAttempt.
    Bytes client_id = {};
    Bytes vhost = {};
};

/// Answer: LoginDecided. While the Authenticator is asked, only CloseSession has an effect.
struct Login {
    SessionId session;
    Boxed<LoginRequest> request;
};

/// What the handshake has settled.
struct VhostRequest {
    Bytes vhost;
    amqp::Table client_properties;
    std::uint16_t channel_max = 0;
    std::uint32_t frame_max = 0;
    std::uint16_t heartbeat_s = 0;
    /// Null where nothing is encrypted.
    std::shared_ptr<const TlsPeer> tls = nullptr;
    /// It replaces {client_id} in topic permissions, and is empty if the protocol has no such ID.
    Bytes client_id = {};
};

/// connection.open. Answer: VhostOpened or SessionFailed.
struct OpenVhost {
    SessionId session;
    Boxed<VhostRequest> request;
};

/// No answer: the lane has answered the client. With `answer`: Reply(channel.open-ok), or SessionFailed.
struct OpenChannel {
    SessionId session;
    ChannelId channel;
    bool answer = false;
    /// The broker briefly needs the channel to finish a client's work, so no limit refuses it or
    /// counts it.
    bool is_exempt = false;
    /// The client declares its queue on this channel at short intervals, to keep it from expiring.
    /// The core does that for it when the test kit's clock jumps.
    bool renews_queue = false;
};

/// channel.close of the client, or an error that the lane found. Answer: ChannelClosed,
/// when everything of it is durable and requeued.
struct CloseChannel {
    CloseChannel() = default;
    /// `is_forced` comes last here, but is stored beside `channel` to keep the command small.
    CloseChannel(
        SessionId session, ChannelId channel, std::vector<SlotProgress> progress,
        bool is_forced = false)
        : session(session), channel(channel), is_forced(is_forced), progress(std::move(progress)) {}

    SessionId session;
    ChannelId channel;
    /// The client's node has ended this forwarded channel, so none of its deliveries has failed.
    bool is_forced = false;
    std::vector<SlotProgress> progress;
};

/// The lane has discarded a publish because of a channel error. The core does not answer. See
/// CommandOrder for this command and the next.
struct PublishDiscarded {
    SessionId session;
    ChannelId channel;
};

/// The client has learned of the channel's error. OpenChannel implies that too.
struct ErrorAnswered {
    SessionId session;
    ChannelId channel;
};

/// connection.close of the client, or its socket has gone, or the lane found a fatal error. Answer: SessionClosed, when all
/// is durable and requeued and its exclusive queues are gone. The slot may be reused after that.
struct CloseSession {
    SessionId session;
    std::vector<SlotProgress> progress;
};

/// Any other method of a channel, in the order in which it came. The core answers with Reply or fails the channel.
struct Perform {
    SessionId session;
    ChannelId channel;
    std::unique_ptr<amqp::Method> method;
};

/// Names where a client publishes, or with which key it binds.
struct RoutingTarget {
    Bytes exchange;
    Bytes routing_key;
};

/// Checks the permissions that a binding would need. Answer: Reply(access.request-ok), or
/// ChannelFailed.
struct CheckRead {
    SessionId session;
    ChannelId channel;
    Boxed<RoutingTarget> target;
};

/// Does the same for a publish. It also fails if the exchange does not exist.
struct CheckWrite {
    SessionId session;
    ChannelId channel;
    Boxed<RoutingTarget> target;
};

/// The lane has found a fault in a publish. Answer: ChannelFailed, with the error of CheckWrite if
/// there is one, and otherwise with this one.
struct PublishRefused {
    SessionId session;
    ChannelId channel;
    Boxed<RoutingTarget> target;
    Boxed<amqp::AmqpError> error;
};

struct BindingKeys {
    Bytes queue;
    Bytes exchange;
    std::vector<Bytes> keys;
};

/// Binds all keys in one change of the topology, or none of them. Answer: Reply(queue.bind-ok).
struct BindAll {
    SessionId session;
    ChannelId channel;
    Boxed<BindingKeys> bindings;
};

/// The session joins the shared subscription with this queue. From the channel's next declaration
/// of the queue until the channel is closed, no LeaveGroup deletes it. There is no answer.
struct JoinGroup {
    SessionId session;
    ChannelId channel;
    Boxed<Bytes> queue;
};

/// Deletes the queue of a shared subscription, which needs no permission. It fails if the queue has
/// a consumer, or if another member has left later or is joining. Answer: Reply(queue.delete-ok).
struct LeaveGroup {
    SessionId session;
    ChannelId channel;
    Boxed<Bytes> queue;
};

/// Deletes a queue that an earlier connection of the same client may have left, even an exclusive
/// one at another node. Only an existing queue needs a permission, because each check may cost a
/// request to a login backend. Answer: Reply(queue.delete-ok).
struct DeleteLeftover {
    SessionId session;
    ChannelId channel;
    Boxed<Bytes> queue;
};

/// The client is closing the channel, so its consumers get nothing more. Unlike a cancel, that
/// deletes no queue. There is no answer.
struct StopDeliveries {
    SessionId session;
    ChannelId channel;
};

/// Answer: Reply(channel.flow-ok), when the channel's last attempt is on disk (see
/// delivery/attempts.h).
struct AwaitAttempt {
    SessionId session;
    ChannelId channel;
};

/// Answer: Confirm of `number`, when all earlier commands of the channel are durable, including its
/// acks at other nodes.
struct AwaitDurable {
    SessionId session;
    ChannelId channel;
    std::uint64_t number = 0;
};

/// basic.consume, its consumer tag filled in by the lane. Answer: Reply(basic.consume-ok) unless no_wait.
struct Consume {
    SessionId session;
    ChannelId channel;
    ConsumerSlot slot = 0;
    std::unique_ptr<amqp::BasicConsume> method;
    /// If it is set, the consumer is a subscription through this binding, and ends when its user
    /// may no longer make the binding. Only the client's node gets it.
    std::shared_ptr<const amqp::QueueBind> subscription = nullptr;
};

/// basic.cancel. Answer: Reply(basic.cancel-ok) unless no_wait. An unknown tag (slot 0) is answered all the same.
struct Cancel {
    SessionId session;
    ChannelId channel;
    ConsumerSlot slot = 0;
    DeliveryIndex encoded = 0;
    Boxed<Bytes> consumer_tag;
    bool no_wait = false;
    /// What was handed out goes out before the answer; else the core takes back what is not encoded.
    bool keep = false;
};

/// basic.recover and recover-async (`no_wait`): requeues what was encoded and not settled; the lane has forgotten those tags.
struct Recover {
    SessionId session;
    ChannelId channel;
    bool no_wait = false;
    std::vector<SlotProgress> progress;
};

/// Passes a message to an exchange.
struct Publish {
    Publish() = default;
    Publish(
        SessionId session, ChannelId channel, bool mandatory, std::uint64_t publish_seqno,
        MessagePtr message, std::unique_ptr<std::vector<Bytes>> more_keys = nullptr)
        : publish_seqno(publish_seqno),
          message(std::move(message)),
          more_keys(std::move(more_keys)),
          session(session),
          channel(channel),
          mandatory(mandatory) {}

    /// 0 where the channel is not in confirm mode.
    std::uint64_t publish_seqno = 0;
    MessagePtr message;
    /// Of its CC and BCC headers; null: it has none. The core sets it.
    std::unique_ptr<std::vector<Bytes>> more_keys;
    // The small members come last, so that those of a derived command fit into the padding.
    SessionId session;
    ChannelId channel;
    bool mandatory = false;
    /// The publish is nacked if all its queues pass it over, even though it is not mandatory.
    bool needs_queue = false;
    /// FlowControl has charged the connection for this result, which may run more than once.
    bool is_charged = false;
};

// The next two commands wait, keep their order and are confirmed like a Publish. Code that only
// needs that uses publish_in(). Code that parks a command must keep its type.

/// Writes an entry of a table (tables.h). The message's exchange names the table.
struct WriteTable : Publish {
    WriteTable(SessionId session, ChannelId channel, std::uint64_t publish_seqno, MessagePtr entry)
        : Publish(session, channel, false, publish_seqno, std::move(entry)) {
        needs_queue = true;
    }

    /// The write stores, erases or retains a will, so it is as urgent as a PublishWill.
    bool is_for_will = false;
    /// The write is nacked if one of so many publishes before it was. It needs a single node.
    std::uint8_t depends_on = 0;
};

/// Publishes an MQTT will. No alarm delays it, because its session is about to close, which would
/// drop it.
struct PublishWill : Publish {
    using Publish::Publish;

    /// The CONNECT has checked this will. That suffices at a stop, which waits for no login backend.
    bool was_permitted = false;
};

enum class Outcome : std::uint8_t {
    ack,
    requeue,  // nack or reject with requeue
    discard,  // nack or reject without
};

/// Says why a message is requeued. The values are frozen.
enum class ReturnedBy : std::uint8_t {
    client,     // The client sent basic.nack.
    rejection,  // The client sent basic.reject.
    recovery,   // The client sent basic.recover or its like. Only the oldest message has failed.
    unused,     // The message has not failed. Its client may never have begun it.
    loss,       // It was the oldest of a consumer that has ended or timed out.
    broker,     // Its lease or its retry delay has ended.
};

/// Deliveries [first, first + count) of a slot are settled.
struct Settle {
    Settle() = default;
    /// `by` comes last here, but is stored beside `outcome` to keep the command small.
    Settle(
        SessionId session, ChannelId channel, ConsumerSlot slot, Outcome outcome,
        DeliveryIndex first, std::uint64_t count = 1, ReturnedBy by = ReturnedBy::client)
        : session(session),
          channel(channel),
          outcome(outcome),
          by(by),
          slot(slot),
          first(first),
          count(count) {}

    SessionId session;
    ChannelId channel;
    Outcome outcome = Outcome::ack;
    /// This applies to Outcome::requeue.
    ReturnedBy by = ReturnedBy::client;
    ConsumerSlot slot = 0;
    DeliveryIndex first = 0;
    std::uint64_t count = 1;
    /// A requeued message waits in its queue for at least this time.
    std::uint64_t delay_ms = 0;
};

/// A message in hand of which a client of SQS is told.
struct LeasedMessage {
    ConsumerSlot slot = 0;
    DeliveryIndex index = 0;
    /// How often clients have had it, this time included.
    std::uint32_t receives = 0;
    /// What the disk is to know of it. Nothing: no client holds it, and its count is put right.
    std::optional<MessageLease> lease;
};

/// These messages belong to clients until a time, whatever becomes of this process. Answer: Confirm of `number`, when that is durable; 0: none.
struct Lease {
    SessionId session;
    ChannelId channel;
    std::uint64_t number = 0;
    Boxed<std::vector<LeasedMessage>> messages;
};

/// The slot, which is to be free, gets what clients have held of the queue since before this process (ReservedMessages). Answer: a Deliver for each, then Confirm of
/// `number`. There may be more of them.
struct TakeHeld {
    SessionId session;
    ChannelId channel;
    ConsumerSlot slot = 0;
    std::uint64_t number = 0;
    Boxed<Bytes> queue;
};

/// One step of a search through the ready messages of a queue that this node leads.
struct MessageSearch {
    storage::QueueUid queue;
    /// The step starts here. Afterwards it has examined all messages below this seq.
    storage::Seq from = 0;
    /// The step counts it down for each message that it delivers.
    std::size_t count_max = 0;
    /// The step sets it if another one would find nothing at present.
    bool at_end = false;
    /// The core calls it in ascending order, and may repeat a call. It must not call the core.
    std::function<bool(storage::Seq, const Message&)> wants;
};

/// Delivers the messages that the search wants to a free slot. Answer: a Deliver for each, then
/// Confirm of `number`. Only a lane on the core's thread may send it.
struct Pick {
    SessionId session;
    ChannelId channel;
    ConsumerSlot slot = 0;
    std::uint64_t number = 0;
    std::shared_ptr<MessageSearch> search;
};

struct DeduplicatedSend {
    storage::QueueUid queue;
    /// It is null if only the queue's IDs change.
    MessagePtr message;
    std::optional<DeduplicationId> id;
    /// Unless it is 0, the queue forgets its IDs up to this sequence number.
    std::uint64_t forget_through = 0;
};

/// Puts a message and its deduplication ID into one commit of a queue that this node leads. Unlike
/// a Publish it is not retried at the next leader, so its Confirm counts only if the leader is
/// still the same. It is nacked if the queue is full or is not here.
struct PublishOnce {
    SessionId session;
    ChannelId channel;
    std::uint64_t publish_seqno = 0;
    Boxed<DeduplicatedSend> send;
};

enum class ClaimState : std::uint8_t { held, discarded };

/// A message that a client got from another node.
struct ClaimedMessage {
    DeliveryIndex index = 0;
    storage::Seq seq = 0;
    /// What the client has said of it.
    ClaimState state = ClaimState::held;
};
struct ClaimList {
    /// Of the consumer's next delivery.
    DeliveryIndex next = 0;
    /// Ascending.
    std::vector<ClaimedMessage> messages;
    /// A stream's consumer continues here. Between nodes it is part of StreamAttach.
    StreamPlace stream = {};
};

/// As Consume, of a client that has consumed at another node until this one came to serve the queue. There is no answer.
struct Attach {
    SessionId session;
    ChannelId channel;
    ConsumerSlot slot = 0;
    /// Null: it consumes already, and what it has in hand is awaited.
    std::unique_ptr<amqp::BasicConsume> method;
    Boxed<ClaimList> claims;
};

/// So many octets of deliveries (Message::charge) have left the lane's pending list, encoded or dropped. At most one a turn.
struct DeliveriesTaken {
    SessionId session;
    std::uint64_t bytes = 0;
};

/// Says that the client will acknowledge or discard a delivery of another channel as soon as the
/// transaction of `channel` is committed, as STOMP does. See delivery/successors.h.
struct AnnounceSettle {
    SessionId session;
    ChannelId channel;
    ChannelId delivered_on;
    ConsumerSlot slot = 0;
    DeliveryIndex index = 0;
};

using LaneCommandVariant = std::variant<
    Publish, WriteTable, PublishWill, Settle, DeliveriesTaken, Perform, Consume, Cancel, Recover,
    OpenChannel, CloseChannel, Login, OpenVhost, CloseSession, Lease, TakeHeld, Attach, Pick,
    PublishOnce, AnnounceSettle, PublishDiscarded, ErrorAnswered, CheckRead, CheckWrite,
    PublishRefused, BindAll, JoinGroup, LeaveGroup, DeleteLeftover, StopDeliveries, AwaitAttempt,
    AwaitDurable>;

/// What moves and destroys it is compiled once, not in each file that does so.
class LaneCommand : public LaneCommandVariant {
public:
    using LaneCommandVariant::LaneCommandVariant;
    LaneCommand(LaneCommand&& other) noexcept;
    LaneCommand& operator=(LaneCommand&& other) noexcept;
    ~LaneCommand();
};

// A publish fills it: batches are read and written by the million.
static_assert(sizeof(LaneCommand) <= 48);

using CommandBatch = std::vector<LaneCommand>;

/// Returns the command if it is a Publish or is derived from that, and otherwise null.
inline const Publish* publish_in(const LaneCommand& command) {
    if (const auto* const publish = std::get_if<Publish>(&command)) return publish;
    if (const auto* const write = std::get_if<WriteTable>(&command)) return write;
    return std::get_if<PublishWill>(&command);
}

inline Publish* publish_in(LaneCommand& command) {
    return const_cast<Publish*>(publish_in(std::as_const(command)));
}

/// Returns the command's method if it has this type, and otherwise null.
template <class Method>
const Method* method_as(const LaneCommand& command) {
    const auto* const perform = std::get_if<Perform>(&command);
    return perform ? std::get_if<Method>(perform->method.get()) : nullptr;
}

}  // namespace lvt::broker
