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

// ---- The window, which fetches messages from the core and requeues them

using broker::ConsumerSlot;

namespace {

/// After this time without a receive, AMQP consumers may have the messages of the window.
constexpr Milliseconds kRestAfter{10'000};
/// A message that arrives behind a full window is not announced, so waiting clients poll for it.
constexpr Milliseconds kSearchInterval{50};
/// Fewer than kUnackedFree bodies of this size stay below a queue's share of any usual limit.
constexpr std::size_t kLargeBodyBytes = 16 * 1024;

}  // namespace

ConsumerSlot FifoQueue::open_slot(SlotUse use) {
    auto number = static_cast<ConsumerSlot>(slots_.size() + 1);
    if (!free_slots_.empty()) {
        number = free_slots_.back();
        free_slots_.pop_back();
    }
    slots_[number].use = use;
    return number;
}

void FifoQueue::end_slot(ConsumerSlot number) {
    slots_.at(number).use = SlotUse::ended;
    free_if_ended(number);
}

void FifoQueue::free_if_ended(ConsumerSlot number) {
    const Slot& slot = slots_.at(number);
    if (slot.use != SlotUse::ended || slot.entries > 0) return;
    slots_.erase(number);
    free_slots_.push_back(number);
}

void FifoQueue::adjust_window() {
    if (!active_) return;
    const InFlightMemory& memory = tools_.in_flight;
    const bool all_are_full = memory.limit > 0 && memory.look_ahead >= memory.limit / 2;
    // A full window is filled again when it is half empty.
    const std::size_t part = consumer_ == 0 ? 2 : 1;
    // At another node's queue no search is possible, and only the prefetch limits the window.
    const bool is_full = local_queue() && window_count_ > 0 &&
                         (all_are_full || window_count_ >= kLookAhead / part ||
                          window_bytes_ >= kLookAheadBytes / part);
    if (is_full == (consumer_ == 0)) return;
    if (is_full) {
        cancelling_.push_back(consumer_);
        return tools_.session.cancel(channel(), std::exchange(consumer_, 0), std::nullopt);
    }
    amqp::BasicQos qos;
    qos.prefetch_count = kLookAhead;
    tools_.session.perform(channel(), qos);
    consumer_ = open_slot(SlotUse::filling);
    tools_.session.consume(channel(), consumer_, name_);
}

void FifoQueue::leave_window(Entry& entry) {
    if (!std::exchange(entry.in_window, false)) return;
    --window_count_;
    window_bytes_ -= entry.message->charge();
    tools_.in_flight.look_ahead -= entry.message->charge();
}

void FifoQueue::remove_entry(Place place) {
    const auto [seq, slot, index] = place;
    tools_.session.settle(channel(), slot, index, broker::Outcome::ack);
    leave_window(entries_.extract(place).mapped());
    --slots_.at(slot).entries;
    free_if_ended(slot);
}

void FifoQueue::remove_waiting() {
    for (auto& [name, group] : groups_) {
        for (const Place& place : std::exchange(group.waiting, {})) remove_entry(place);
        list_group(name, group);
    }
    std::erase_if(groups_, [](const auto& one) { return one.second.in_flight.empty(); });
    rest_if_idle();
}

void FifoQueue::on_deliver(broker::Deliver& deliver) {
    const auto slot = slots_.find(deliver.slot);
    if (slot == slots_.end() || slot->second.use == SlotUse::dropping) return;
    slot->second.next_index = deliver.index + 1;
    if (slot->second.use == SlotUse::taking) return take_over(deliver);
    ++slot->second.entries;
    Bytes name = group_of(*deliver.message);
    Group& group = groups_[name];
    const auto known = find_reserved(deliver);
    const Place place{known ? known->seq : 0, deliver.slot, deliver.index};
    group.waiting.insert(place);
    list_group(name, group);
    Entry& entry = entries_[place];
    entry.message = std::move(deliver.message);
    entry.group = std::move(name);
    entry.id_seed = id_seed_of(known);
    entry.in_window = true;
    ++window_count_;
    window_bytes_ += entry.message->charge();
    tools_.in_flight.look_ahead += entry.message->charge();
    if (!known) return;
    entry.known = known;
    entry.receives = known->receives - 1;
    if (entry.receives > 0) entry.first_received_ms = tools_.clock.now().wall.count();
}

void FifoQueue::take_over(broker::Deliver& deliver) {
    const auto lease = take_lease(deliver);
    if (!lease) return;
    ++slots_.at(deliver.slot).entries;
    Entry& entry = entries_[place_of(*lease)];
    entry.group = group_of(*deliver.message);
    entry.message = std::move(deliver.message);
    entry.known = find_reserved(deliver);
    entry.receives = lease->receives;
    entry.first_received_ms = tools_.clock.now().wall.count();
    entry.id_seed = id_seed_of(entry.known);
    Group& group = groups_[entry.group];
    group.in_flight.insert(place_of(*lease));
    list_group(entry.group, group);
}

void FifoQueue::on_reply(amqp::Method& method) {
    if (std::holds_alternative<amqp::QueuePurgeOk>(method)) return remove_waiting();
    if (!std::holds_alternative<amqp::BasicCancelOk>(method) || cancelling_.empty()) return;
    end_slot(cancelling_.front());
    cancelling_.pop_front();
}

void FifoQueue::on_turn_end() {
    if (!check_leadership()) return;
    deliver_to_calls();
    if (consumer_ == 0 && !search_timer_) search();
    arm_search();
}

void FifoQueue::search() {
    const broker::Queue* const queue = local_queue();
    if (!queue || searching_ || calls_.empty() || !free_groups_.empty() || !is_complete()) return;
    auto step = search_.next_step(*queue, calls_.front().receive.messages_max);
    if (!step) return end_short_polls();
    searching_ = true;
    const ConsumerSlot slot = open_slot(SlotUse::filling);
    pick(slot, step, [this, slot, step] {
        searching_ = false;
        const bool has_found = slots_.at(slot).next_index > 0;
        const bool is_exhausted = step->at_end && !has_found;
        end_slot(slot);
        deliver_to_calls();
        if (is_exhausted) end_short_polls();
        if (calls_.empty()) return;
        // A step that has reached the end may have made no progress, so the next one waits.
        const Milliseconds next = wait_now() + (is_exhausted ? kSearchInterval : Milliseconds(0));
        if (search_timer_) tools_.timetable.remove(*search_timer_);
        search_timer_ = tools_.timetable.add(next, [this] { on_search_timer(); });
    });
}

void FifoQueue::on_search_timer() {
    search_timer_.reset();
    if (!check_leadership()) return;
    search();
    arm_search();
}

/// The core also stops a consumer that has many or large messages, if all consumers together have
/// too many.
void FifoQueue::arm_search() {
    const auto is_large = [](const auto& one) {
        return one.second.message && one.second.message->body().size() > kLargeBodyBytes;
    };
    const bool may_be_stalled = consumer_ == 0 || entries_.size() >= broker::kUnackedFree ||
                                std::ranges::any_of(entries_, is_large);
    if (search_timer_ || calls_.empty() || !may_be_stalled) return;
    search_timer_ =
        tools_.timetable.add(wait_now() + kSearchInterval, [this] { on_search_timer(); });
}

void FifoQueue::end_short_polls() {
    // A running consumer may still deliver, and a dead letter may still free its group.
    if (consumer_ != 0 || !cancelling_.empty() || has_tasks()) return;
    for (auto at = calls_.begin(); at != calls_.end();) {
        const auto call = at++;
        if (call->receive.wait == Milliseconds(0)) end_call(call, std::vector<ReceivedMessage>());
    }
}

void FifoQueue::remove_all() {
    for (const auto& [place, entry] : entries_) {
        const auto [seq, slot, index] = place;
        tools_.session.settle(channel(), slot, index, broker::Outcome::ack);
        --slots_.at(slot).entries;
        free_if_ended(slot);
    }
    // The deliveries that are still on their way are requeued, so that the purge removes them.
    if (consumer_ != 0) {
        Slot& slot = slots_.at(consumer_);
        slot.use = SlotUse::dropping;
        cancelling_.push_back(consumer_);
        tools_.session.cancel(channel(), consumer_, slot.next_index);
    }
    forget_entries();
    while (!calls_.empty()) end_call(calls_.begin(), std::vector<ReceivedMessage>());
}

void FifoQueue::rest_if_idle() {
    if (rest_timer_ || !calls_.empty() || leases_.size() > 0 || !is_open()) return;
    rest_timer_ = tools_.timetable.add(wait_now() + kRestAfter, [this] {
        rest_timer_.reset();
        requeue_window();
    });
}

void FifoQueue::requeue_window() {
    if (!check_leadership()) return;
    // Only the window knows the receive counts of its messages.
    const bool any_received = std::any_of(
        entries_.begin(), entries_.end(), [](const auto& one) { return one.second.receives > 0; });
    if (!calls_.empty() || any_received) return;
    if (!LeasedQueue::is_idle()) return rest_if_idle();
    end_channel(amqp::AmqpError{});
}

void FifoQueue::forget_entries() {
    active_ = false;
    consumer_ = 0;
    tools_.in_flight.look_ahead -= std::exchange(window_bytes_, 0);
    window_count_ = 0;
    entries_.clear();
    groups_.clear();
    free_groups_.clear();
    search_.reset();
    forget_leases();
    for (auto* const timer : {&rest_timer_, &search_timer_})
        if (*timer) tools_.timetable.remove(*std::exchange(*timer, std::nullopt));
}

void FifoQueue::on_cancelled(ConsumerSlot slot) {
    if (slot == consumer_) end_channel(amqp::AmqpError{amqp::ReplyCode::not_found, {}});
}

void FifoQueue::lose_all(const amqp::AmqpError& error) {
    forget_entries();
    slots_.clear();
    free_slots_.clear();
    cancelling_.clear();
    searching_ = false;
    while (!calls_.empty()) end_call(calls_.begin(), error_of(error));
}

void FifoQueue::add_progress(std::vector<broker::SlotProgress>& progress) {
    std::map<ConsumerSlot, broker::DeliveryIndex> ends;
    for (const auto& [number, slot] : slots_)
        if (slot.use != SlotUse::taking) ends[number] = 0;
    for (const auto& [place, entry] : entries_) {
        const auto [seq, slot, index] = place;
        if (entry.receives > 0) ends[slot] = std::max(ends[slot], index + 1);
    }
    // Below these ends the core has counted a receive, even if no client has seen the message.
    std::vector<broker::LeasedMessage> counts;
    for (const auto& [place, entry] : entries_) {
        const auto [seq, slot, index] = place;
        if (index < ends[slot] && entry.known)
            counts.push_back({slot, index, entry.receives, std::nullopt});
    }
    if (!counts.empty()) tools_.session.lease(channel(), 0, std::move(counts));
    for (const auto& [slot, end] : ends) progress.push_back({channel(), slot, end});
}

}  // namespace lvt::sqs
