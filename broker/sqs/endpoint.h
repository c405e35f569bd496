// Endpoint: carries out SQS's actions on the broker's queues. No socket, no lock: requests, effects of the core and the time come in; answers and commands
// go out. The core's thread only.
#pragma once

#include "broker/core/context/permission_check.h"
#include "broker/core/core.h"
#include "broker/sqs/caller.h"
#include "broker/sqs/queues/deduplicator.h"
#include "broker/sqs/queues/leased_queue.h"
#include "broker/sqs/queues/move_tasks.h"
#include "broker/sqs/queues/publisher.h"
#include "broker/sqs/queues/queue_notes.h"
#include "broker/sqs/queues/queue_turns.h"
#include "broker/sqs/router.h"

#include <functional>
#include <map>
#include <memory>

namespace lvt::sqs {

/// All of it must outlive the endpoint. The functions are called on the core's thread and must not call back before they return.
struct EndpointParts {
    const broker::Core& core;
    const Clock& clock;
    Random& random;
    Bytes vhost = "/";
    /// A queue that a client names and that is not there is made.
    bool creates_queues = false;
    /// Takes commands of the lane that is the endpoint's alone.
    CoreSession::Submit submit;
    /// Which that is.
    broker::LaneIndex lane = 0;
    std::function<void(broker::AdminRequest, std::function<void(broker::AdminReply)>)> administer;
    /// These limits are in bytes of memory; 0 means none.
    std::uint64_t in_flight_bytes_max = 0;
    std::uint64_t deduplication_bytes_max = 0;
    std::uint64_t lapsed_bytes_max = 0;
    std::uint64_t forwarded_bytes_max = 0;
    /// Passes bytes to Core::relay(). It may be null on a node without a cluster.
    std::function<void(cluster::NodeId, Bytes)> relay = nullptr;
};

class Endpoint {
public:
    explicit Endpoint(EndpointParts parts);
    ~Endpoint();

    /// Between two turns of the core. `done` is called once; not at all where the broker stops before.
    void perform(const Caller& caller, Action action, const Done& done);
    /// The lane's effects, within a turn.
    void on_effects(broker::EffectBatch& batch);
    /// Handles TurnOutput::relayed, within a turn or after it.
    void on_relayed(const broker::Relayed& relayed);
    /// When next_deadline() has come; calls that are early do no harm.
    void on_timer();
    /// Monotonic.
    std::optional<Milliseconds> next_deadline() const { return timetable_.next(); }

private:
    using Right = broker::Right;
    struct Sending;

    template <class One>
    void begin(const Caller& caller, One& action, const Done& done);
    /// Carries the action out here, or has the router take it to the leader of its queue.
    template <class One>
    void dispatch(const Caller& caller, One& action, const Done& done);

    // endpoint_messages.cc
    void carry_out(const Caller& caller, SendMessages& action, const Done& done);
    void carry_out(const Caller& caller, ReceiveMessage& action, const Done& done);
    void carry_out(const Caller& caller, DeleteMessages& action, const Done& done);
    void carry_out(const Caller& caller, ChangeVisibility& action, const Done& done);
    void send(const Caller& caller, const std::shared_ptr<Sending>& sending);
    /// What is wrong with it; nothing: it is on its way.
    std::optional<ApiError> send_one(
        const Caller& caller, const QueueNotes& notes, const std::shared_ptr<Sending>& sending,
        std::size_t place);
    /// Publishes the message of a FIFO queue, and stores its ID with it.
    void publish_fifo(
        const broker::QueueEntry& queue, broker::MessagePtr message,
        const broker::DeduplicationId& id, Publisher::Done done);
    /// Wraps `done`, so that a publish ends as lost if the queue's leadership changes before then.
    Publisher::Done in_leadership(const Bytes& queue, Publisher::Done done) const;
    template <class Settles, class Settle>
    void settle(const Caller& caller, const Settles& action, const Done& done, Settle settle_one);
    /// What the core knows of a message that the endpoint has in hand.
    std::optional<ReservedMessage> look(
        broker::ChannelId channel, broker::ConsumerSlot slot, broker::DeliveryIndex index) const;
    LeasedQueue& leased(const Bytes& queue);

    // endpoint_moves.cc
    void carry_out(const Caller& caller, StartMessageMoveTask& action, const Done& done);
    void carry_out(const Caller& caller, ListMessageMoveTasks& action, const Done& done);
    void carry_out(const Caller& caller, CancelMessageMoveTask& action, const Done& done);
    MoveTarget move_target(const Bytes& queue) const;
    /// See Receive::dead_letter.
    bool dead_letter(
        const Bytes& source, const Bytes& target, const Handout& handout,
        std::function<void(bool)> done);

    // endpoint_queues.cc
    void carry_out(const Caller& caller, CreateQueue& action, const Done& done);
    void carry_out(const Caller& caller, DeleteQueue& action, const Done& done);
    void carry_out(const Caller& caller, GetQueueUrl& action, const Done& done);
    void carry_out(const Caller& caller, ListQueues& action, const Done& done);
    void carry_out(const Caller& caller, PurgeQueue& action, const Done& done);
    void carry_out(const Caller& caller, GetQueueAttributes& action, const Done& done);
    void carry_out(const Caller& caller, SetQueueAttributes& action, const Done& done);
    void carry_out(const Caller& caller, TagQueue& action, const Done& done);
    void carry_out(const Caller& caller, UntagQueue& action, const Done& done);
    void carry_out(const Caller& caller, ListQueueTags& action, const Done& done);
    void carry_out(const Caller& caller, ListDeadLetterSourceQueues& action, const Done& done);
    void declare(const Caller& caller, const CreateQueue& action, const Done& done);
    Bytes made_attribute(
        const Caller& caller, const broker::QueueEntry& queue, ByteView name) const;
    /// Writes them, with the policy that a RedrivePolicy needs.
    void write(const Bytes& queue, const QueueNotes& notes, Answer answer_then, const Done& done);
    /// Of attributes that speak of other queues or of users.
    std::optional<ApiError> fault_of_relations(
        const Caller& caller, const Bytes& queue, const Texts& attributes) const;
    std::optional<ApiError> fault_of_redrive(
        const Caller& caller, ByteView queue, const Bytes& policy) const;
    std::optional<ApiError> fault_of_policy(const Bytes& queue, const Bytes& policy) const;
    std::optional<Redrive> redrive_of(const broker::QueueEntry& queue) const;
    bool is_dead_letter_queue(const broker::QueueEntry& queue) const;
    template <class Visit>
    void for_each_queue(ByteView from, Visit&& visit) const;
    void carry_out(const Caller& caller, AddPermission& action, const Done& done);
    void carry_out(const Caller& caller, RemovePermission& action, const Done& done);
    void set_policy(const Bytes& queue, ApiResult<Bytes> policy, const Done& done);

    // endpoint.cc
    /// Null where there is none that SQS's clients see, or the user may not do this with it; `done` was told.
    const broker::QueueEntry* find(
        const Caller& caller, const Bytes& queue, Right right, const Done& done) const;
    const broker::QueueEntry* find(ByteView queue) const;
    bool may(ByteView user, Right right, ByteView queue) const;
    /// Returns whether a memory or disk alarm is known to be on.
    bool is_alarmed() const { return session_.is_blocked() || parts_.core.alarm().any(); }
    QueueNotes notes_of(ByteView queue) const;
    std::int64_t wall_s() const;

    const EndpointParts parts_;
    Timetable timetable_;
    CoreSession session_;
    Publisher publisher_{session_};
    InFlightMemory in_flight_{parts_.in_flight_bytes_max, 0};
    LapsedLeases lapsed_;
    std::map<Bytes, std::unique_ptr<LeasedQueue>, std::less<>> leased_;
    Deduplicator sent_{timetable_, parts_.clock, parts_.deduplication_bytes_max};
    MoveTasks moves_;
    QueueTurns changes_;
    Router router_;
};

/// The exchange that holds a queue's messages back (DelaySeconds).
[[nodiscard]] Bytes delay_exchange(ByteView queue);

}  // namespace lvt::sqs
