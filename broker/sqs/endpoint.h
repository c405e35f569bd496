// Endpoint carries out SQS's actions on the broker's queues. Requests, the core's effects and the
// time go in; responses and commands come out. It has no socket or lock, and runs on the core's
// thread.
#pragma once

#include "broker/core/context/permission_check.h"
#include "broker/core/core.h"
#include "broker/sqs/caller.h"
#include "broker/sqs/queues/deduplicator.h"
#include "broker/sqs/queues/leased_queue.h"
#include "broker/sqs/queues/message_settings.h"
#include "broker/sqs/queues/move_tasks.h"
#include "broker/sqs/queues/publisher.h"
#include "broker/sqs/queues/queue_notes.h"
#include "broker/sqs/queues/queue_turns.h"
#include "broker/sqs/router.h"

#include <functional>
#include <map>
#include <memory>

namespace lvt::sqs {

/// The references must outlive the endpoint. The functions are called on the core's thread, and
/// must not call back before they return.
struct EndpointParts {
    const broker::Core& core;
    const Clock& clock;
    Random& random;
    Bytes vhost = "/";
    /// A queue is created when a client names one that does not exist.
    bool creates_queues = false;
    /// Submits commands on the endpoint's own lane.
    CoreSession::Submit submit;
    /// This is the index of the endpoint's lane.
    broker::LaneIndex lane = 0;
    std::function<void(broker::AdminRequest, std::function<void(broker::AdminReply)>)> administer;
    /// These limits are in bytes of memory; 0 means none.
    std::uint64_t in_flight_bytes_max = 0;
    std::uint64_t deduplication_bytes_max = 0;
    std::uint64_t lapsed_bytes_max = 0;
    std::uint64_t forwarded_bytes_max = 0;
    /// Passes bytes to Core::relay(). It may be null on a node without a cluster.
    std::function<void(cluster::NodeId, Bytes)> relay = nullptr;
    /// It is null without the test kit.
    LeaseObserver* observer = nullptr;
};

class Endpoint {
public:
    explicit Endpoint(EndpointParts parts);
    ~Endpoint();

    /// Must be called between two turns of the core. Calls `done` once, unless the broker stops
    /// first.
    void perform(const Caller& caller, Action action, const Done& done);
    /// Handles the lane's effects, within a turn.
    void on_effects(broker::EffectBatch& batch);
    /// Handles TurnOutput::relayed, within a turn or after it.
    void on_relayed(const broker::Relayed& relayed);
    /// Must be called at next_deadline(). Earlier calls do no harm.
    void on_timer();
    /// Returns a monotonic time.
    std::optional<Milliseconds> next_deadline() const;
    /// Returns the next end of a lease or of a deduplication ID, on LeaseObserver::message_clock().
    std::optional<Milliseconds> next_message_deadline() const { return kit_timetable_.next(); }
    /// Forgets the deduplication IDs of all FIFO queues, for the test kit's reset.
    void forget_sends();

private:
    using Right = broker::Right;
    struct Sending;

    template <class One>
    void begin(const Caller& caller, One& action, const Done& done);
    /// Carries the action out here, or has the router take it to the leader of its queue.
    template <class One>
    void dispatch(const Caller& caller, One& action, const Done& done);

    // endpoint.cc has the actions on messages.
    void carry_out(const Caller& caller, SendMessages& action, const Done& done);
    void carry_out(const Caller& caller, ReceiveMessage& action, const Done& done);
    void carry_out(const Caller& caller, DeleteMessages& action, const Done& done);
    void carry_out(const Caller& caller, ChangeVisibility& action, const Done& done);
    void send(const Caller& caller, const std::shared_ptr<Sending>& sending);
    /// Publishes one entry, or returns the reason why it cannot be sent.
    std::optional<ApiError> send_one(
        const Caller& caller, const std::shared_ptr<Sending>& sending, std::size_t place, Time now);
    void end_send(Sending& sending, std::size_t place, PublishEnd end, bool is_delayed);
    /// Publishes the message of a FIFO queue, and stores its ID with it.
    void publish_fifo(
        const broker::QueueEntry& queue, broker::MessagePtr message,
        const broker::DeduplicationId& id, Publisher::Done done);
    /// Wraps `done`, so that a publish ends as lost if the queue's leadership changes before then.
    Publisher::Done in_leadership(const Bytes& queue, Publisher::Done done) const;
    template <class Settles, class Settle>
    void settle(const Caller& caller, Settles action, const Done& done, Settle settle_one);
    /// Returns the core's state of a message that the endpoint has not acknowledged yet.
    std::optional<ReservedMessage> find_reserved(
        broker::ChannelId channel, broker::ConsumerSlot slot, broker::DeliveryIndex index) const;
    LeasedQueue& leased(const Bytes& queue);

    // endpoint_moves.cc
    void carry_out(const Caller& caller, StartMessageMoveTask& action, const Done& done);
    void carry_out(const Caller& caller, ListMessageMoveTasks& action, const Done& done);
    void carry_out(const Caller& caller, CancelMessageMoveTask& action, const Done& done);
    MoveTarget move_target(const Bytes& queue) const;
    /// See Receive::dead_letter.
    bool dead_letter(
        const Bytes& source, const Bytes& target, const ReceivedMessage& delivery,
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
    void forget_sends(const broker::QueueEntry& queue);
    void declare(const Caller& caller, const CreateQueue& action, const Done& done);
    Bytes made_attribute(
        const Caller& caller, const broker::QueueEntry& queue, ByteView name) const;
    /// Stores the notes, together with the policy that a RedrivePolicy needs.
    void write(const Bytes& queue, const QueueNotes& notes, Answer answer_then, const Done& done);
    /// Checks the attributes that refer to other queues or to users.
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
    /// Returns null, and passes an error to `done`, if SQS clients see no such queue or the user
    /// lacks the permission.
    const broker::QueueEntry* find(
        const Caller& caller, const Bytes& queue, Right right, const Done& done) const;
    static bool is_visible(const broker::QueueEntry& queue);
    const broker::QueueEntry* find(ByteView queue) const;
    bool may(ByteView user, Right right, ByteView queue) const;
    /// Returns whether a memory or disk alarm is known to be on.
    bool is_alarmed() const { return session_.is_blocked() || parts_.core.alarm().any(); }
    QueueNotes notes_of(ByteView queue) const;
    MessageSettings settings_of(ByteView queue) const;
    std::int64_t wall_s() const;

    const EndpointParts parts_;
    const Clock& message_clock_ = parts_.observer ? parts_.observer->message_clock() : parts_.clock;
    Timetable timetable_;
    /// It has the times of the observer's clock, and stays empty without an observer.
    Timetable kit_timetable_;
    Timetable& lease_timetable_ = parts_.observer ? kit_timetable_ : timetable_;
    CoreSession session_;
    Publisher publisher_{session_};
    InFlightMemory in_flight_{parts_.in_flight_bytes_max, 0};
    LapsedLeases lapsed_;
    std::map<Bytes, std::unique_ptr<LeasedQueue>, std::less<>> leased_;
    Deduplicator sent_{lease_timetable_, message_clock_, parts_.deduplication_bytes_max};
    mutable MessageSettingsCache settings_;
    MoveTasks moves_;
    QueueTurns changes_;
    Router router_;
};

}  // namespace lvt::sqs
