// Waiter: what waits for a commit to be durable.
#pragma once

#include "broker/core/api/admin_request.h"
#include "broker/core/api/effect.h"
#include "broker/core/api/turn.h"
#include "broker/core/commit/commit_builder.h"
#include "broker/core/queue/queue.h"

#include <memory>
#include <variant>

namespace lvt::broker {

/// What happens when a ticket is durable.
struct Waiter {
    Ticket ticket;
    ChannelKey channel;
    struct ConfirmRun {
        std::uint64_t first;
        std::uint64_t last;
    };
    /// An answer, after which the channel goes on.
    struct HeldReply {
        std::unique_ptr<amqp::Method> method;
    };
    struct ChannelDone {};
    struct SessionDone {};
    /// The queue may deliver, or a stream may deliver its new messages.
    struct QueueOpened {
        storage::QueueUid queue;
    };
    struct Administered {
        AdminAnswer answer;
    };
    /// Its consumer learns that the queue has gone.
    struct ConsumerGone {
        ConsumerCancelled effect;
        /// Consumer::id. If the client has cancelled it meanwhile, its slot may be another one's.
        std::uint64_t consumer = 0;
    };
    /// The node that published up to here hears so.
    struct PublishedFor {
        cluster::NodeId peer;
        std::uint64_t stream = 0;
        std::uint64_t up_to = 0;
    };
    /// What clients of SQS hold is safe.
    struct Leased {
        Confirm answer;
    };
    struct GroupStored {
        std::uint64_t ticket = 0;
    };
    struct SnapshotWanted {};
    /// This node has all of the shard, which it leads in that term.
    struct ShardOpened {
        cluster::NodeId shard;
        cluster::Term term;
    };
    /// That node, which may be this one, gets a PeerAckBarrierDone, if this one has served the shard since that term.
    struct Receipt {
        cluster::NodeId peer;
        std::uint64_t stream = 0;
        cluster::NodeId shard;
        cluster::Term term;
        std::uint64_t number = 0;
        bool refused = false;
    };
    /// A queue of another log has a dead letter, whose original may go.
    struct MovedHere {};
    /// Publishes of this node's clients to shards that it leads are committed.
    struct PublishedHere {};
    using ActionVariant = std::variant<
        ConfirmRun, HeldReply, ChannelDone, SessionDone, QueueOpened, ConsumerGone, Administered,
        PublishedFor, GroupStored, SnapshotWanted, ShardOpened, Leased, Receipt, MovedHere,
        PublishedHere>;
    /// What moves and destroys it is compiled once, not in each file that does so.
    class Action : public ActionVariant {
    public:
        using ActionVariant::ActionVariant;
        Action(Action&& other) noexcept;
        Action& operator=(Action&& other) noexcept;
        ~Action();
    };
    Action action;
};

}  // namespace lvt::broker
