#include "broker/sqs/queues/fifo_queue.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace lvt::sqs {

namespace {

/// For messages that are on their way from the core.
constexpr Milliseconds kFetchWait{2000};

}  // namespace

void FifoQueue::receive(Receive call) {
    if (auto before = given_before(call)) return answer(call, std::move(*before));
    if (auto fault = fault_of_memory(call)) return call.done(std::move(*fault));
    if (rest_timer_) tools_.timetable.remove(*std::exchange(rest_timer_, std::nullopt));
    // What clients hold comes first: nobody gets a message of the same group.
    (void)is_complete();
    active_ = true;
    adjust_window();
    Milliseconds wait = call.wait;
    // What is ready at the core comes with the next turn, but for what it reads from the disk.
    const bool more = free_groups_.empty() && tools_.ready(name_) > 0;
    if (more || !is_complete()) wait = std::max(wait, kFetchWait);
    const auto added = calls_.insert(calls_.end(), {std::move(call), std::nullopt});
    added->timer = tools_.timetable.add(now() + wait, [this, added] { end_wait(added); });
    serve();
    if (consumer_ == 0) search();
    arm_search();
}

void FifoQueue::end_wait(Calls::iterator call) {
    call->timer.reset();
    if (!has_tasks() || std::exchange(call->overdue, true))
        return end_call(call, std::vector<Handout>());
    call->timer = tools_.timetable.add(now() + kFetchWait, [this, call] { end_wait(call); });
}

void FifoQueue::on_progress() {
    serve();
    while (!has_tasks()) {
        const auto overdue = std::ranges::find(calls_, true, &Call::overdue);
        if (overdue == calls_.end()) return;
        end_call(overdue, std::vector<Handout>());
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

Handout FifoQueue::handout_of_entry(const Entry& entry) const {
    Handout handout = handout_of(entry.message);
    if (entry.receives > 0) handout.first_received_ms = entry.first_received_ms;
    handout.receive_count = entry.receives;
    handout.id_seed = entry.id_seed;
    return handout;
}

void FifoQueue::serve() {
    while (!calls_.empty() && !free_groups_.empty() && is_complete()) {
        const auto call = calls_.begin();
        const Receive& receive = call->receive;
        if (receive.is_gone && receive.is_gone()) {
            end_call(call, std::vector<Handout>());
            continue;
        }
        std::vector<Handout> got = take(receive);
        // All that there was may have been given up.
        if (got.empty()) continue;
        remember(receive, got);
        end_call(call, std::move(got));
    }
    adjust_window();
}

void FifoQueue::remember(const Receive& call, const std::vector<Handout>& given) {
    if (call.attempt_id.empty()) return;
    ReceiveAttempts::Attempt attempt{{}, now() + call.visibility};
    for (const Handout& one : given)
        attempt.receipts.push_back(*Receipt::parse(one.receipt_handle));
    attempts_.add(call.attempt_id, std::move(attempt), now());
}

std::optional<std::vector<Handout>> FifoQueue::given_before(const Receive& call) {
    auto* const attempt =
        call.attempt_id.empty() ? nullptr : attempts_.find(call.attempt_id, now());
    if (!attempt) return std::nullopt;
    std::vector<Handout> out;
    for (const Receipt& receipt : attempt->receipts) {
        const auto lease = leases_.find(receipt);
        if (!lease || lease->until != attempt->until) return std::nullopt;
        Handout handout = handout_of_entry(entries_[place_of(*lease)]);
        handout.receipt_handle = receipt.text();
        out.push_back(std::move(handout));
    }
    attempt->until = now() + call.visibility;
    for (const Receipt& receipt : attempt->receipts) extend(receipt, attempt->until);
    return out;
}

std::vector<Handout> FifoQueue::take(const Receive& call) {
    std::vector<Handout> out;
    while (out.size() < call.messages_max && !free_groups_.empty()) {
        const Bytes name = free_groups_.extract(free_groups_.begin()).mapped();
        take_of_group(name, call, out);
    }
    return out;
}

void FifoQueue::take_of_group(const Bytes& name, const Receive& call, std::vector<Handout>& out) {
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
        Handout handout = handout_of_entry(entry);
        Lease lease{slot, entry.receives, index, seq, received, received + call.visibility};
        lease.bytes = entry.message->charge();
        if (dead_letter(call, handout, lease)) {
            has_dead_letter = true;
        } else if (has_dead_letter) {
            // The dead letter returns to the group if its move fails.
            return;
        } else {
            entry.first_received_ms = handout.first_received_ms;
            handout.receive_count = lease.receives = ++entry.receives;
            handout.receipt_handle =
                add_lease(lease, call.in_memory ? std::nullopt : entry.known).text();
            out.push_back(std::move(handout));
        }
        group.in_flight.insert(group.waiting.extract(group.waiting.begin()));
        leave_window(entry);
    }
}

void FifoQueue::end_call(Calls::iterator call, ApiResult<std::vector<Handout>> outcome) {
    if (call->timer) tools_.timetable.remove(*call->timer);
    Receive receive = std::move(call->receive);
    calls_.erase(call);
    rest_if_idle();
    if (outcome.has_error()) return receive.done(std::move(outcome));
    answer(receive, std::move(*outcome));
}

void FifoQueue::end_of_flight(const Lease& lease, bool removed) {
    const auto found = entries_.find(place_of(lease));
    const Bytes name = found->second.group;
    Group& group = groups_[name];
    group.in_flight.erase(place_of(lease));
    if (removed) {
        tools_.session.settle(channel(), lease.slot, lease.index, broker::Outcome::ack);
        entries_.erase(found);
        --slots_.at(lease.slot).entries;
        free_if_ended(lease.slot);
    } else {
        group.waiting.insert(place_of(lease));
    }
    list_group(name, group);
    if (group.waiting.empty() && group.in_flight.empty()) groups_.erase(name);
    // Messages that expire together are served together, by on_progress().
    if (removed) serve();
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
            receipt.text())};
}

}  // namespace lvt::sqs
