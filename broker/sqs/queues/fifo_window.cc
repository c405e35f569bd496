// FifoQueue's window: fetches messages from the core, and requeues them.
#include "broker/sqs/queues/fifo_queue.h"

#include <algorithm>
#include <utility>

namespace lvt::sqs {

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
