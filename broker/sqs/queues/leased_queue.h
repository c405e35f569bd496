// LeasedQueue: a queue as SQS's clients receive from it. Messages in their hands are unacknowledged on a channel, each with a time at which it goes back.
// The core writes that down. After a start it holds such messages back, and they are taken over from there.
#pragma once

#include "broker/core/message/message_lease.h"
#include "broker/core/queue/queue_entry.h"
#include "broker/local/core_session.h"
#include "broker/sqs/queues/lapsed_leases.h"
#include "broker/sqs/queues/leadership.h"
#include "broker/sqs/queues/lease_book.h"
#include "broker/sqs/queues/timetable.h"
#include "broker/sqs/wire/message_form.h"

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

namespace lvt::sqs {

using broker::ChannelUser;
using broker::CoreSession;

/// What the core knows of a message in hand.
struct ReservedMessage {
    storage::QueueUid queue;
    storage::Seq seq = 0;
    /// How often it was handed out, this time included.
    std::uint32_t receives = 1;
    /// It outlives the process.
    bool persistent = false;
    /// As a client has held it since before this process.
    broker::MessageLease lease;
    /// See Message::charge().
    std::uint64_t bytes = 0;
};

/// The memory of the messages in flight of all queues, in bytes.
struct InFlightMemory {
    /// A limit of 0 means none.
    std::uint64_t limit = 0;
    std::uint64_t used = 0;
    /// The windows of FIFO queues take this much, and may take half of the limit.
    std::uint64_t look_ahead = 0;
};

/// What all queues work with; it outlives them.
struct QueueTools {
    CoreSession& session;
    Timetable& timetable;
    const Clock& clock;
    Random& random;
    InFlightMemory& in_flight;
    LapsedLeases& lapsed;
    /// Returns null if the queue does not exist.
    std::function<const broker::QueueEntry*(ByteView queue)> find;
    /// Messages that the broker has ready in the queue of that name.
    std::function<std::uint64_t(ByteView queue)> ready;
    /// Clients have held messages of it since before this process.
    std::function<bool(ByteView queue)> has_held;
    /// Nothing where the queue is at another node.
    std::function<std::optional<ReservedMessage>(
        broker::ChannelId, broker::ConsumerSlot, broker::DeliveryIndex)>
        look;
};

/// A client that waits for messages.
struct Receive {
    std::size_t messages_max = 1;
    Milliseconds visibility{0};
    /// 0: only what there is.
    Milliseconds wait{0};
    /// A message that was received this often goes to `dead_letter`; 0 means never.
    std::uint64_t receives_max = 0;
    /// Starts to copy a message to the dead-letter queue, and later reports whether it arrived.
    /// Returns false if that queue cannot accept messages at present.
    std::function<bool(const Handout&, std::function<void(bool arrived)>)> dead_letter;
    /// Who has the messages ends with the process: the disk need not know.
    bool in_memory = false;
    /// Of a FIFO queue: who asks again by this name gets the same messages.
    Bytes attempt_id;
    /// The client has hung up: what it would get stays where it is. Null: it has not.
    std::function<bool()> is_gone;
    /// Called once; none where there are none.
    std::function<void(ApiResult<std::vector<Handout>>)> done;
};

class LeasedQueue : public ChannelUser {
public:
    LeasedQueue(QueueTools tools, Bytes name)
        : tools_(std::move(tools)),
          name_(std::move(name)),
          leases_(tools_.random, tools_.in_flight.used) {}
    ~LeasedQueue() override;

    virtual void receive(Receive call) = 0;

    // These know all handles while is_complete().

    /// The message is done with. An expired handle goes to settle_late().
    std::optional<ApiError> remove(ByteView receipt_handle);
    /// From now on; 0 gives it back at once.
    std::optional<ApiError> set_visibility(ByteView receipt_handle, Milliseconds visibility);
    /// Before the queue is purged: what is in the hands of clients is done with too.
    virtual void remove_all();

    /// False: what clients held before this process is on its way here.
    bool is_complete();
    /// Calls `then(true)` when it is; false: it never will.
    void when_complete(std::function<void(bool)> then);
    /// Calls `then(true)` when the disk knows of all leases that were given or changed before; false: it never may.
    void when_durable(std::function<void(bool)> then);
    /// Does the same for all earlier deletes, too.
    void when_committed(std::function<void(bool)> then);
    /// Drops all state and returns false if the queue was deleted or its leadership has changed
    /// since the channel was opened. A new leader has the leases from the queue's record.
    bool check_leadership();

    /// A task is the move of a dead letter, or the claim of a message for an expired handle.
    /// Tasks have ascending numbers.
    std::uint64_t last_task() const { return last_task_; }
    /// Calls `then` when the tasks that have begun after task `after` have ended, possibly at once.
    void when_tasks_end(std::uint64_t after, std::function<void()> then);

    /// Messages that are here, and that a client could receive.
    virtual std::uint64_t held() const { return 0; }
    /// It has nobody and nothing.
    virtual bool is_idle() const {
        return !taking_ && waiting_.empty() && leases_.size() == 0 && !has_tasks();
    }

    void on_confirm(const broker::Confirm& confirm) final;
    void on_failed(const amqp::AmqpError& error) final;

protected:
    /// What the message's end means to the queue.
    virtual void on_removed(const Lease& lease) = 0;
    virtual void on_expired(const Lease& lease) = 0;
    /// Handles a receipt without a lease: a change of visibility, or a delete if there is none.
    virtual std::optional<ApiError> settle_late(
        const Receipt& receipt, std::optional<Milliseconds> visibility) = 0;
    /// A slot that is free, for messages that clients hold already...
    virtual broker::ConsumerSlot begin_taking() = 0;
    /// ... and has all that there is for it.
    virtual void end_taking(broker::ConsumerSlot /*slot*/) {}
    /// Leases were taken over or have expired, or a task has ended.
    virtual void on_progress() {}
    /// The channel is gone, with all that it held.
    virtual void lose_all(const amqp::AmqpError& error) = 0;

    broker::ChannelId channel();
    bool is_open() const { return channel_.has_value(); }
    /// Closes the channel, which requeues its messages, and fails the waiting clients.
    void end_channel(const amqp::AmqpError& error);
    /// Returns null if another node leads the queue.
    const broker::Queue* local_queue() const;
    /// Runs one step of a search. Its messages come on the slot before `then` is called, which
    /// does not happen if the channel ends.
    void pick(
        broker::ConsumerSlot slot, std::shared_ptr<broker::MessageSearch> step,
        std::function<void()> then);
    std::optional<ReservedMessage> look(const broker::Deliver& deliver) const;
    /// `known`: as look() says. Nothing, or what does not outlive the process: the lease is in memory only.
    Receipt add_lease(Lease lease, const std::optional<ReservedMessage>& known);
    /// A client holds it already; nothing: it does no more.
    std::optional<Lease> take_lease(const broker::Deliver& deliver);
    void extend(const Receipt& receipt, Milliseconds until);
    /// Makes an expired receipt a lease again.
    void resume_lease(const Receipt& receipt, const Lease& lease);
    /// Starts to move the message to the dead-letter queue if `lease.receives` has reached the
    /// limit. The message stays leased until it has arrived. Returns false if no move starts.
    bool dead_letter(const Receive& call, const Handout& handout, Lease lease);
    std::uint64_t begin_task();
    void end_task(std::uint64_t task);
    bool has_tasks() const { return !tasks_.empty(); }
    /// Returns an error if the messages in flight have used up their memory.
    std::optional<ApiError> fault_of_memory(const Receive& call) const;
    /// Returns an error if a message would be hidden for longer than SQS allows.
    static std::optional<ApiError> fault_of_total(Milliseconds hidden_for);
    std::uint64_t id_seed_of(const std::optional<ReservedMessage>& known) const;
    Milliseconds now() const { return tools_.clock.now().monotonic; }
    Handout handout_of(const broker::MessagePtr& message) const;
    void forget_leases();
    /// The client hears of them when the disk does.
    void answer(Receive& call, std::vector<Handout> messages);
    ApiError error_of(const amqp::AmqpError& error) const;

    const QueueTools tools_;
    const Bytes name_;
    LeaseBook leases_;

private:
    void insert(const Receipt& receipt, const Lease& lease);
    void note(const Receipt& receipt, const Lease& lease, std::uint64_t until_ms);
    void send_notes();
    /// Of a monotonic time.
    std::uint64_t wall_ms(Milliseconds when) const;
    void run_waiting(bool complete);
    void end_dead_letter(const Receipt& receipt, bool arrived);
    void arm();
    void expire();

    std::optional<broker::ChannelId> channel_;
    Leadership leadership_;
    std::optional<Timetable::Entry> timer_;
    std::uint64_t last_number_ = 0;
    /// For the disk.
    std::vector<broker::LeasedMessage> notes_;
    /// The last ones that were sent, until the disk has them.
    std::optional<std::uint64_t> sent_;
    std::multimap<std::uint64_t, std::function<void(bool)>> waiting_;
    /// Messages that clients held before this process are asked for.
    struct Taking {
        std::uint64_t number = 0;
        broker::ConsumerSlot slot = 0;
    };
    std::optional<Taking> taking_;
    std::vector<std::function<void(bool)>> until_complete_;
    struct TaskWaiter {
        std::uint64_t after = 0;
        std::uint64_t last = 0;
        std::function<void()> then;
    };
    std::uint64_t last_task_ = 0;
    std::set<std::uint64_t> tasks_;
    std::vector<TaskWaiter> task_waiters_;
};

}  // namespace lvt::sqs
