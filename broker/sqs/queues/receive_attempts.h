// ReceiveAttempts: what was handed out to clients that gave their ReceiveMessage a name. Where the answer was lost on its way, they ask again by the same
// name, within five minutes.
#pragma once

#include "broker/sqs/queues/lease_book.h"

#include <deque>
#include <unordered_map>
#include <utility>
#include <vector>

namespace lvt::sqs {

class ReceiveAttempts {
public:
    static constexpr Milliseconds kWindow{300'000};

    struct Attempt {
        std::vector<Receipt> receipts;
        /// When all of them end, unless the client has changed any.
        Milliseconds until{0};
    };

    /// Null where there is none. Until the next call.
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
        // It may have been given anew since then.
        const auto old = attempts_.find(order_.front().second);
        if (old != attempts_.end() && old->second.first == order_.front().first)
            attempts_.erase(old);
        order_.pop_front();
    }

    std::unordered_map<Bytes, std::pair<Milliseconds, Attempt>> attempts_;
    std::deque<std::pair<Milliseconds, Bytes>> order_;
};

}  // namespace lvt::sqs
