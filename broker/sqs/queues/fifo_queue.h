// FifoQueue delivers the messages of each group in order. No message is delivered while an earlier
// one of its group is in flight.
//
// The core knows one order for a whole queue. So a window of the queue's next messages is here,
// unacknowledged, while clients receive from it. If all groups in the window are blocked, a
// GroupSearch picks messages of other groups from behind it. When no client has received for a
// while, the window is requeued as if it had never been delivered.
#pragma once

#include "broker/sqs/queues/group_search.h"
#include "broker/sqs/queues/lease_book.h"
#include "broker/sqs/queues/leased_queue.h"

#include <deque>
#include <list>
#include <map>
#include <set>
#include <tuple>
#include <unordered_map>
#include <utility>
#include <vector>

namespace lvt::sqs {

/// ReceiveAttempts remembers the messages of each ReceiveMessage that had an attempt ID. A client
/// that has lost the response can repeat the request with that ID within five minutes.
class ReceiveAttempts {
public:
    static constexpr Milliseconds kWindow{300'000};

    struct Attempt {
        std::vector<Receipt> receipts;
        /// All leases of the attempt end at this time, unless the client has changed one.
        Milliseconds until{0};
    };

    /// Returns null for an unknown ID. The result is valid until the next call.
    Attempt* find(const Bytes& id, Milliseconds now) {
        while (!order_.empty() && order_.front().first <= now) forget_oldest();
        const auto found = attempts_.find(id);
        return found == attempts_.end() ? nullptr : &found->second.second;
    }
    void add(const Bytes& id, Attempt attempt, Milliseconds now) {
        constexpr std::size_t attempts_max = 20'000;
        if (order_.size() >= attempts_max) forget_oldest();
        attempts_[id] = {now + kWindow, std::move(attempt)};
        order_.emplace_back(now + kWindow, id);
    }

private:
    void forget_oldest() {
        // The ID may have been added again since then.
        const auto old = attempts_.find(order_.front().second);
        if (old != attempts_.end() && old->second.first == order_.front().first)
            attempts_.erase(old);
        order_.pop_front();
    }

    std::unordered_map<Bytes, std::pair<Milliseconds, Attempt>> attempts_;
    std::deque<std::pair<Milliseconds, Bytes>> order_;
};

class FifoQueue final : public LeasedQueue {
public:
    /// The window is full at this many messages or bytes that no client has received.
    static constexpr std::size_t kLookAhead = 20'000;
    static constexpr std::uint64_t kLookAheadBytes = std::uint64_t{4} * 1024 * 1024;

    using LeasedQueue::LeasedQueue;

    void receive(Receive call) override;
    void remove_all() override;
    std::uint64_t held() const override { return entries_.size() - leases_.size(); }
    bool is_idle() const override {
        return !active_ && calls_.empty() && slots_.empty() && !rest_timer_ && !search_timer_ &&
               LeasedQueue::is_idle();
    }

    void on_deliver(broker::Deliver& deliver) override;
    void on_reply(amqp::Method& method) override;
    void on_cancelled(broker::ConsumerSlot slot) override;
    void on_turn_end() override;
    void add_progress(std::vector<broker::SlotProgress>& progress) override;

private:
    /// Places ascend in the queue's order. The seq is 0 if another node has the queue.
    using Place = std::tuple<storage::Seq, broker::ConsumerSlot, broker::DeliveryIndex>;
    static Place place_of(const Lease& lease) { return {lease.seq, lease.slot, lease.index}; }
    struct Entry {
        broker::MessagePtr message;
        Bytes group;
        std::optional<ReservedMessage> known;
        std::uint32_t receives = 0;
        /// It counts against the size of the window.
        bool in_window = false;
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
    enum class SlotUse : std::uint8_t {
        filling,   // A consumer or a Pick delivers to it.
        taking,    // It gets the messages that clients hold already.
        dropping,  // The core requeues what it still delivers.
        ended,     // It is free as soon as it has no entries.
    };
    struct Slot {
        SlotUse use = SlotUse::filling;
        std::size_t entries = 0;
        broker::DeliveryIndex next_index = 0;
    };

    // These fetch messages from the core, and requeue them.
    broker::ConsumerSlot open_slot(SlotUse use);
    void end_slot(broker::ConsumerSlot number);
    void free_if_ended(broker::ConsumerSlot number);
    /// Starts or cancels the consumer, as the size of the window requires.
    void adjust_window();
    void leave_window(Entry& entry);
    /// Acknowledges and forgets a message. Its group must be updated too.
    void remove_entry(Place place);
    /// Removes the messages that are not in flight, because the queue has been purged.
    void remove_waiting();
    /// Adds a message that a client holds already.
    void take_over(broker::Deliver& deliver);
    /// Searches behind the window if clients wait and all its groups are blocked.
    void search();
    void arm_search();
    void on_search_timer();
    /// Answers the clients that do not want to wait, since no group is available.
    void end_short_polls();
    void rest_if_idle();
    void requeue_window();
    void forget_entries();
    void lose_all(const amqp::AmqpError& error) override;
    broker::ConsumerSlot begin_taking() override { return open_slot(SlotUse::taking); }
    void end_taking(broker::ConsumerSlot number) override { end_slot(number); }

    // These manage the groups and the clients that receive from them.
    void deliver_to_calls();
    /// Takes messages from the groups that have been free longest.
    std::vector<ReceivedMessage> take(const Receive& call);
    void take_of_group(const Bytes& name, const Receive& call, std::vector<ReceivedMessage>& out);
    /// Adds the group to free_groups_, or removes it from there, as its messages require.
    void list_group(const Bytes& name, Group& group);
    ReceivedMessage received_from_entry(const Entry& entry) const;
    void end_wait(Calls::iterator call);
    /// Returns what an earlier call with this attempt ID got, unless the client has changed any of
    /// it.
    std::optional<std::vector<ReceivedMessage>> given_before(const Receive& call);
    void remember(const Receive& call, const std::vector<ReceivedMessage>& given);
    void end_call(Calls::iterator call, ApiResult<std::vector<ReceivedMessage>> outcome);
    void end_of_flight(const Lease& lease, bool removed);
    void on_progress() override;
    void on_removed(const Lease& lease) override { end_of_flight(lease, true); }
    void on_expired(const Lease& lease) override { end_of_flight(lease, false); }
    std::optional<ApiError> settle_late(
        const Receipt& receipt, std::optional<Milliseconds> visibility) override;

    /// Clients receive from the queue, so the window is kept filled.
    bool active_ = false;
    /// The slot of the window's consumer. It is 0 while the window is full.
    broker::ConsumerSlot consumer_ = 0;
    std::map<broker::ConsumerSlot, Slot> slots_;
    std::vector<broker::ConsumerSlot> free_slots_;
    /// The core answers cancels in this order.
    std::deque<broker::ConsumerSlot> cancelling_;
    std::size_t window_count_ = 0;
    std::uint64_t window_bytes_ = 0;
    GroupSearch search_{[this](const Bytes& group) { return groups_.contains(group); }};
    bool searching_ = false;
    std::optional<Timetable::Entry> search_timer_;
    std::optional<Timetable::Entry> rest_timer_;

    std::map<Place, Entry> entries_;
    std::unordered_map<Bytes, Group> groups_;
    /// The groups whose first message is not in flight, in the order in which they became free.
    std::map<std::uint64_t, Bytes> free_groups_;
    std::uint64_t last_turn_ = 0;
    Calls calls_;
    ReceiveAttempts attempts_;
};

}  // namespace lvt::sqs
