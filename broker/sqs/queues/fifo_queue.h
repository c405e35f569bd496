// FifoQueue: groups of messages, each in its order. No message is delivered while an earlier one of its group is in flight.
//
// The core knows one order for all of a queue. So the queue's next messages are here, unacknowledged, as long as anybody receives from it; the rest waits
// at the core. When nobody has received for a while, they go back as if they had never left.
#pragma once

#include "broker/sqs/queues/leased_queue.h"
#include "broker/sqs/queues/receive_attempts.h"

#include <list>
#include <map>
#include <set>
#include <tuple>
#include <unordered_map>

namespace lvt::sqs {

class FifoQueue final : public LeasedQueue {
public:
    /// Messages that are here at most: behind so many of blocked groups nobody looks for others. Amazon's limit.
    static constexpr std::size_t kLookAhead = 20'000;

    using LeasedQueue::LeasedQueue;

    void receive(Receive call) override;
    void remove_all() override;
    std::uint64_t held() const override { return entries_.size() - leases_.size(); }
    bool is_idle() const override {
        return !consuming_ && calls_.empty() && entries_.empty() && LeasedQueue::is_idle();
    }

    void on_deliver(broker::Deliver& deliver) override;
    void on_cancelled(broker::ConsumerSlot slot) override;
    void on_turn_end() override { serve(); }
    void add_progress(std::vector<broker::SlotProgress>& progress) override;

private:
    /// In the queue's order, as far as it is known here: what clients held before this process comes on a slot of its own.
    using Place = std::tuple<storage::Seq, broker::ConsumerSlot, broker::DeliveryIndex>;
    static Place place_of(const Lease& lease) { return {lease.seq, lease.slot, lease.index}; }
    struct Entry {
        broker::MessagePtr message;
        Bytes group;
        std::optional<ReservedMessage> known;
        std::uint32_t receives = 0;
        std::int64_t first_received_ms = 0;
        std::uint64_t id_seed = 0;
    };
    struct Group {
        std::set<Place> waiting;
        std::set<Place> in_flight;
        /// Its key in free_groups_, or 0.
        std::uint64_t turn = 0;
    };
    struct Call {
        Receive receive;
        std::optional<Timetable::Entry> timer;
        /// Its wait time has ended, but it waits for the groups behind dead letters.
        bool overdue = false;
    };
    using Calls = std::list<Call>;

    void begin();
    void serve();
    /// At most so many, from the groups that have been free longest.
    std::vector<Handout> take(const Receive& call);
    void take_of_group(const Bytes& name, const Receive& call, std::vector<Handout>& out);
    /// Adds the group to free_groups_, or removes it from there, as its messages require.
    void list_group(const Bytes& name, Group& group);
    Handout handout_of_entry(const Entry& entry) const;
    void end_wait(Calls::iterator call);
    /// A client holds it already.
    void take_over(broker::Deliver& deliver);
    /// What the client was given when it asked by that name before; nothing where it was not, or has changed any of it.
    std::optional<std::vector<Handout>> given_before(const Receive& call);
    void remember(const Receive& call, const std::vector<Handout>& given);
    void end_call(Calls::iterator call, ApiResult<std::vector<Handout>> outcome);
    void end_of_flight(const Lease& lease, bool removed);
    void rest_if_idle();
    void give_back();
    void forget_all();
    /// Nothing: those who wait are told that there is nothing.
    void lose_all(const std::optional<amqp::AmqpError>& error) override;
    broker::ConsumerSlot begin_taking() override { return ++last_taking_slot_; }
    void on_progress() override;
    void on_removed(const Lease& lease) override { end_of_flight(lease, true); }
    void on_expired(const Lease& lease) override { end_of_flight(lease, false); }
    std::optional<ApiError> settle_late(
        const Receipt& receipt, std::optional<Milliseconds> visibility) override;

    /// Deliveries for the consumer before this one may be on their way.
    static constexpr broker::ConsumerSlot kSlots = 16;

    bool consuming_ = false;
    broker::ConsumerSlot slot_ = 0;
    broker::ConsumerSlot last_taking_slot_ = kSlots;
    std::map<Place, Entry> entries_;
    std::unordered_map<Bytes, Group> groups_;
    /// The groups whose first message is not in flight, in the order in which they became free.
    std::map<std::uint64_t, Bytes> free_groups_;
    std::uint64_t last_turn_ = 0;
    Calls calls_;
    ReceiveAttempts attempts_;
    std::optional<Timetable::Entry> rest_timer_;
};

}  // namespace lvt::sqs
