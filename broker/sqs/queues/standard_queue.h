// StandardQueue implements each ReceiveMessage as a consumer that lives until it has messages. A
// client that waits is parked at the core, and costs nothing until a message arrives.
#pragma once

#include "broker/sqs/queues/group_search.h"
#include "broker/sqs/queues/leased_queue.h"
#include "protocol/base/bytes.h"

#include <deque>
#include <map>
#include <unordered_map>
#include <utility>

namespace lvt::sqs {

/// Tenants counts the messages in flight of each message group of a standard queue, for fair queues.
class Tenants {
public:
    /// A noisy group has at least this many messages in flight, and more than a tenth of all.
    static constexpr std::size_t kNoisyMin = 30;

    /// A message without a group has an empty name, and is never noisy.
    void add(const Bytes& group) {
        if (!group.empty() && ++in_flight_[group] == kNoisyMin) ++large_;
    }
    void remove(const Bytes& group) {
        const auto found = in_flight_.find(group);
        if (found == in_flight_.end()) return;
        if (found->second == kNoisyMin) --large_;
        if (--found->second == 0) in_flight_.erase(found);
    }

    bool may_have_noisy() const { return large_ > 0; }
    bool is_noisy(const Bytes& group, std::size_t all_in_flight) const {
        const auto found = in_flight_.find(group);
        return found != in_flight_.end() && found->second >= kNoisyMin &&
               10 * found->second > all_in_flight;
    }

private:
    std::unordered_map<Bytes, std::size_t> in_flight_;
    /// The number of groups that have reached kNoisyMin.
    std::size_t large_ = 0;
};

class StandardQueue final : public LeasedQueue {
public:
    using LeasedQueue::LeasedQueue;

    void receive(Receive call) override;
    bool is_idle() const override { return slots_.empty() && LeasedQueue::is_idle(); }

    void on_deliver(broker::Deliver& deliver) override;
    void on_reply(amqp::Method& method) override;
    void on_cancelled(broker::ConsumerSlot slot) override;
    void on_turn_end() override;

private:
    enum class Phase : std::uint8_t {
        asking,    // It gets the ready messages, and its cancel is already sent.
        parked,    // It waits for the next messages.
        taking,    // It gets the messages that have stored leases.
        claiming,  // It fetches the message of an expired handle.
        ending,    // It waits for the reply to its cancel.
        ended,     // Only the leases of its messages remain.
    };
    struct Slot {
        Receive call;
        Phase phase = Phase::asking;
        Milliseconds deadline{0};
        std::vector<broker::Deliver> got;
        /// The position is the index of the delivery.
        std::vector<LastReceive> given;
        /// The groups of the leased messages that have one, by the index of the delivery.
        std::map<broker::DeliveryIndex, Bytes> groups;
        /// A claiming slot has the expired handle, and its task.
        Receipt claimed;
        std::uint64_t task = 0;
        std::size_t leases = 0;
        std::optional<Timetable::Entry> timer;
    };

    broker::ConsumerSlot free_slot();
    /// Searches for messages of quiet groups if a group is noisy. Returns false if it does not.
    bool prefer_quiet(broker::ConsumerSlot number, const Slot& slot);
    void count_tenant(Slot& slot, const broker::Deliver& deliver);
    void consume(broker::ConsumerSlot number, const Slot& slot);
    void cancel(broker::ConsumerSlot number, std::optional<broker::DeliveryIndex> encoded);
    void on_cancel_ok(broker::ConsumerSlot number);
    void park(broker::ConsumerSlot number, Slot& slot);
    void complete_receive(broker::ConsumerSlot number, Slot& slot);
    std::vector<ReceivedMessage> lease_out(
        broker::ConsumerSlot number, Slot& slot, const Receive& call,
        const std::vector<broker::Deliver>& got);
    LastReceive describe(
        const broker::Message& message, const std::optional<ReservedMessage>& known,
        Time time) const;
    LastReceive last_receive_of(
        const broker::Deliver& deliver, const std::optional<ReservedMessage>& known, Time time);
    bool apply_late(broker::ConsumerSlot number, Slot& slot, Lease lease, LastReceive last);
    LastReceive* find_lapsed(const broker::QueueEntry& queue, const Receipt& receipt);
    void end_claim(broker::ConsumerSlot number, Slot& slot);
    void uncount(broker::ConsumerSlot number, const broker::Deliver& deliver);
    void requeue_uncounted(broker::ConsumerSlot number, const broker::Deliver& deliver);
    void take_over(Slot& slot, const broker::Deliver& deliver);
    void end_wait(broker::ConsumerSlot number);
    void release_lease(const Lease& lease, broker::Outcome outcome);
    void free_if_over(broker::ConsumerSlot number);
    void on_removed(const Lease& lease) override;
    void on_expired(const Lease& lease) override;
    std::optional<ApiError> settle_late(
        const Receipt& receipt, std::optional<Milliseconds> visibility) override;
    broker::ConsumerSlot begin_taking() override;
    void end_taking(broker::ConsumerSlot number) override;
    void lose_all(const amqp::AmqpError& error) override;

    /// The key is the number of the consumer's slot at the core.
    std::unordered_map<broker::ConsumerSlot, Slot> slots_;
    std::vector<broker::ConsumerSlot> free_slots_;
    broker::ConsumerSlot last_slot_ = 0;
    /// The core replies to cancels in this order.
    std::deque<broker::ConsumerSlot> cancelling_;
    /// These parked slots have received messages in this turn.
    std::vector<broker::ConsumerSlot> filled_;
    Tenants tenants_;
    GroupSearch search_{
        [this](const Bytes& group) { return tenants_.is_noisy(group, leases_.size()); }};
    bool searching_ = false;
};

}  // namespace lvt::sqs
