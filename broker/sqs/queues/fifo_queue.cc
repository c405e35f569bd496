#include "broker/sqs/queues/fifo_queue.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace lvt::sqs {

namespace {

/// A receive waits at least this long for messages that the core is about to deliver.
constexpr Milliseconds kFetchWait{2000};

}  // namespace

void FifoQueue::receive(Receive call) {
    if (auto before = given_before(call)) return answer(call, std::move(*before));
    if (auto fault = fault_of_memory(call)) return call.done(std::move(*fault));
    if (rest_timer_) tools_.timetable.remove(*std::exchange(rest_timer_, std::nullopt));
    // Existing leases are taken over first, so that their groups stay blocked.
    (void)is_complete();
    active_ = true;
    adjust_window();
    Milliseconds wait = call.wait;
    // Ready messages arrive with the next turn, unless the core has to read them from disk.
    const bool more = free_groups_.empty() && tools_.ready(name_) > 0;
    if (more || !is_complete()) wait = std::max(wait, kFetchWait);
    const auto added = calls_.insert(calls_.end(), {std::move(call), std::nullopt});
    added->timer = tools_.timetable.add(wait_now() + wait, [this, added] { end_wait(added); });
    deliver_to_calls();
    if (consumer_ == 0) search();
    arm_search();
}

void FifoQueue::end_wait(Calls::iterator call) {
    call->timer.reset();
    if (!has_tasks() || std::exchange(call->overdue, true))
        return end_call(call, std::vector<ReceivedMessage>());
    call->timer = tools_.timetable.add(wait_now() + kFetchWait, [this, call] { end_wait(call); });
}

void FifoQueue::on_progress() {
    deliver_to_calls();
    while (!has_tasks()) {
        const auto overdue = std::ranges::find(calls_, true, &Call::overdue);
        if (overdue == calls_.end()) return;
        end_call(overdue, std::vector<ReceivedMessage>());
    }
}

void FifoQueue::list_group(const Bytes& name, Group& group) {
    const bool is_free =
        !group.waiting.empty() &&
        (group.in_flight.empty() || *group.waiting.begin() < *group.in_flight.begin());
    if (is_free == (group.turn != 0)) return;
    if (is_free) {
        group.turn = ++last_turn_;
        free_groups_[group.turn] = name;
    } else {
        free_groups_.erase(std::exchange(group.turn, 0));
    }
}

ReceivedMessage FifoQueue::received_from_entry(const Entry& entry) const {
    ReceivedMessage delivery = received_from(entry.message, tools_.clock.now());
    if (entry.receives > 0) delivery.first_received_ms = entry.first_received_ms;
    delivery.receive_count = entry.receives;
    delivery.id_seed = entry.id_seed;
    return delivery;
}

void FifoQueue::deliver_to_calls() {
    while (!calls_.empty() && !free_groups_.empty() && is_complete()) {
        const auto call = calls_.begin();
        const Receive& receive = call->receive;
        if (receive.is_gone && receive.is_gone()) {
            end_call(call, std::vector<ReceivedMessage>());
            continue;
        }
        std::vector<ReceivedMessage> got = take(receive);
        // All available messages may have become dead letters.
        if (got.empty()) continue;
        remember(receive, got);
        end_call(call, std::move(got));
    }
    adjust_window();
}

void FifoQueue::remember(const Receive& call, const std::vector<ReceivedMessage>& given) {
    if (call.attempt_id.empty()) return;
    ReceiveAttempts::Attempt attempt{{}, now() + call.visibility};
    for (const ReceivedMessage& one : given)
        attempt.receipts.push_back(*Receipt::parse(one.receipt_handle));
    attempts_.add(call.attempt_id, std::move(attempt), now());
}

std::optional<std::vector<ReceivedMessage>> FifoQueue::given_before(const Receive& call) {
    auto* const attempt =
        call.attempt_id.empty() ? nullptr : attempts_.find(call.attempt_id, now());
    if (!attempt) return std::nullopt;
    std::vector<ReceivedMessage> out;
    for (const Receipt& receipt : attempt->receipts) {
        const auto lease = leases_.find(receipt);
        if (!lease || lease->until != attempt->until) return std::nullopt;
        ReceivedMessage delivery = received_from_entry(entries_[place_of(*lease)]);
        delivery.receipt_handle = receipt.text();
        out.push_back(std::move(delivery));
    }
    attempt->until = now() + call.visibility;
    for (const Receipt& receipt : attempt->receipts) extend(receipt, attempt->until);
    return out;
}

std::vector<ReceivedMessage> FifoQueue::take(const Receive& call) {
    std::vector<ReceivedMessage> out;
    while (out.size() < call.messages_max && !free_groups_.empty()) {
        const Bytes name = free_groups_.extract(free_groups_.begin()).mapped();
        take_of_group(name, call, out);
    }
    return out;
}

void FifoQueue::take_of_group(
    const Bytes& name, const Receive& call, std::vector<ReceivedMessage>& out) {
    Group& group = groups_[name];
    group.turn = 0;
    const Milliseconds received = now();
    // Only the messages before the first one in flight are available.
    const auto end = group.in_flight.empty() ? group.waiting.end()
                                             : group.waiting.lower_bound(*group.in_flight.begin());
    bool has_dead_letter = false;
    while (out.size() < call.messages_max && group.waiting.begin() != end) {
        const Place place = *group.waiting.begin();
        const auto [seq, slot, index] = place;
        Entry& entry = entries_[place];
        ReceivedMessage delivery = received_from_entry(entry);
        Lease lease{slot, entry.receives, index, seq, received, received + call.visibility};
        lease.bytes = entry.message->charge();
        if (dead_letter(call, delivery, lease)) {
            has_dead_letter = true;
        } else if (has_dead_letter) {
            // The dead letter returns to the group if its move fails.
            return;
        } else {
            entry.first_received_ms = delivery.first_received_ms;
            delivery.receive_count = lease.receives = entry.receives + 1;
            // A move task that fails must not use up the delivery limit.
            if (!call.in_memory) ++entry.receives;
            delivery.receipt_handle =
                add_lease(lease, call.in_memory ? std::nullopt : entry.known, tools_.clock.now())
                    .text();
            report(lease, LeaseEvent::received);
            out.push_back(std::move(delivery));
        }
        group.in_flight.insert(group.waiting.extract(group.waiting.begin()));
        leave_window(entry);
    }
}

void FifoQueue::end_call(Calls::iterator call, ApiResult<std::vector<ReceivedMessage>> outcome) {
    if (call->timer) tools_.timetable.remove(*call->timer);
    Receive receive = std::move(call->receive);
    calls_.erase(call);
    rest_if_idle();
    if (outcome.has_error()) return receive.done(std::move(outcome));
    answer(receive, std::move(*outcome));
}

void FifoQueue::end_of_flight(const Lease& lease, bool removed) {
    const Bytes name = entries_.at(place_of(lease)).group;
    Group& group = groups_[name];
    group.in_flight.erase(place_of(lease));
    if (removed)
        remove_entry(place_of(lease));
    else
        group.waiting.insert(place_of(lease));
    list_group(name, group);
    if (group.waiting.empty() && group.in_flight.empty()) groups_.erase(name);
    // Messages that expire together are served together, by on_progress().
    if (removed) deliver_to_calls();
    rest_if_idle();
}

std::optional<ApiError> FifoQueue::settle_late(
    const Receipt& receipt, std::optional<Milliseconds> visibility) {
    if (visibility)
        return ApiError{
            ErrorCode::message_not_inflight,
            "The specified message isn't in flight: its visibility timeout is over, or it was "
            "deleted."};
    // A client that has lost the answer to its delete repeats it.
    const broker::Queue* const queue = local_queue();
    if (queue && receipt.book == queue->uid.value() && !receipt.is_in_memory() &&
        queue->is_settled(receipt.lease))
        return std::nullopt;
    return ApiError{
        ErrorCode::invalid_parameter_value,
        fmt::format(
            "Value {} for parameter ReceiptHandle is invalid. Reason: The receipt handle has "
            "expired.",
            ByteView(receipt.text()))};
}

}  // namespace lvt::sqs
