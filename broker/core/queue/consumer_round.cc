#include "broker/core/queue/consumer_round.h"

#include <algorithm>

namespace lvt::broker {

void ConsumerRound::add(Consumer& consumer) {
    consumers_.push_back(&consumer);
    if (consumer.priority != consumers_.front()->priority) priorities_ = true;
    if (single_active_ && consumers_.size() > 1) {
        consumer.state = ConsumerState::waiting;
        if (active_by_priority_) (void)yield_to_priority();
        return;
    }
    consumer.state = ConsumerState::active;
    round_.push_back(&consumer);
}

void ConsumerRound::remove(Consumer& consumer) {
    if (consumer.leaving) return;  // It is removed with the others.
    consumer.leaving = true;
    remove_leaving();
    consumer.leaving = false;
}

void ConsumerRound::remove_leaving() {
    const auto leaves = [](const Consumer* consumer) { return consumer->leaving; };
    for (Consumer* const consumer : consumers_) {
        if (!consumer->leaving) continue;
        if (Credit* const credit = consumer->parked_on) {
            std::erase_if(credit->parked, [&](Consumer* other) {
                if (!other->leaving) return false;
                other->parked_on = nullptr;
                return true;
            });
        }
        consumer->state = ConsumerState::cancelled;
    }
    for (std::size_t left = round_.size(); left > 0; --left) {
        Consumer* const other = round_.pop_front();
        if (!other->leaving) round_.push_back(other);
    }
    std::erase_if(consumers_, leaves);
    if (consumers_.empty()) {
        priorities_ = false;
    } else if (consumers_.front()->state == ConsumerState::waiting) {
        consumers_.front()->state = ConsumerState::active;
        round_.push_back(consumers_.front());
    }
    if (active_by_priority_) (void)yield_to_priority();
}

[[gnu::noinline]] bool ConsumerRound::yield_to_priority() {
    const auto best = std::ranges::max_element(consumers_, {}, &Consumer::priority);
    outranked_ = best != consumers_.begin();
    if (!outranked_) return true;
    Consumer& active = *consumers_.front();
    if (active.parked_on) std::erase(std::exchange(active.parked_on, nullptr)->parked, &active);
    if (!round_.empty()) round_.pop_front();
    if (active.unacked.count() > 0) {
        // Each ack releases this credit, which makes the queue check again.
        park(active, active.prefetch);
        return false;
    }
    active.state = ConsumerState::waiting;
    (*best)->state = ConsumerState::active;
    round_.push_back(*best);
    std::rotate(consumers_.begin(), best, std::next(best));
    outranked_ = false;
    return true;
}

void ConsumerRound::prefer(Consumer& consumer) {
    if (consumer.state != ConsumerState::waiting) return;
    Consumer& active = *consumers_.front();
    if (active.state != ConsumerState::active || active.unacked.next_index() > 0) return;
    active.state = ConsumerState::waiting;
    consumer.state = ConsumerState::active;
    round_.pop_front();
    round_.push_back(&consumer);
    const auto at = std::ranges::find(consumers_, &consumer);
    std::rotate(consumers_.begin(), at, std::next(at));
    // The consumer is about to get its unacknowledged messages back, so the check comes later.
    outranked_ = active_by_priority_;
}

void ConsumerRound::unpark(Consumer& consumer) {
    if (consumer.state != ConsumerState::parked) return;
    consumer.parked_on = nullptr;
    consumer.state = ConsumerState::active;
    round_.push_back(&consumer);
}

[[gnu::noinline]] void ConsumerRound::park(Consumer& consumer, Credit& on) {
    consumer.state = ConsumerState::parked;
    consumer.parked_on = &on;
    on.parked.push_back(&consumer);
}

bool ConsumerRound::eligible(Consumer& consumer) {
    if (!consumer.no_ack) {
        Credit& own = consumer.prefetch;
        if (own.limit == 0 && own.used >= consumer.slow_start.window()) {
            consumer.slow_start.on_full();
            if (!consumer.slow_start_armed) filled_.push_back(&consumer);
            park(consumer, own);
            return false;
        }
        for (Credit* const credit : {&own, consumer.channel_credit}) {
            if (credit->available()) continue;
            park(consumer, *credit);
            return false;
        }
    }
    if (!consumer.no_ack && !consumer.all_unacked->available() &&
        consumer.unacked.count() >= kUnackedFree) [[unlikely]] {
        park(consumer, *consumer.all_unacked);
        return false;
    }
    // A channel's prefetch limit also holds back its no-ack consumers, although they use none of
    // it.
    if (consumer.no_ack && !consumer.channel_credit->available()) {
        park(consumer, *consumer.channel_credit);
        return false;
    }
    if (consumer.session_credit->available()) return true;
    park(consumer, *consumer.session_credit);
    return false;
}

[[gnu::noinline]] Consumer& ConsumerRound::pop_next() {
    if (!priorities_) return *round_.pop_front();
    std::size_t best = 0;
    for (std::size_t i = 1; i < round_.size(); ++i) {
        if (round_[i]->priority > round_[best]->priority) best = i;
    }
    Consumer* const chosen = round_[best];
    for (std::size_t left = round_.size(); left > 0; --left) {
        Consumer* const other = round_.pop_front();
        if (other != chosen) round_.push_back(other);
    }
    return *chosen;
}

bool ConsumerRound::has_taker() {
    if (outranked_ && !yield_to_priority()) return false;
    while (!round_.empty()) {
        Consumer& consumer = pop_next();
        if (!eligible(consumer)) continue;
        round_.push_front(&consumer);
        return true;
    }
    return false;
}

Consumer* ConsumerRound::next() {
    if (outranked_ && !yield_to_priority()) [[unlikely]]
        return nullptr;
    while (!round_.empty()) {
        // A single consumer needs no rotation.
        if (round_.size() == 1 && eligible(*round_.front())) return round_.front();
        Consumer& consumer = pop_next();
        if (consumer.state == ConsumerState::parked || !eligible(consumer)) continue;
        round_.push_back(&consumer);
        return &consumer;
    }
    return nullptr;
}

}  // namespace lvt::broker
