// ReceiveAttempts remembers the messages of each ReceiveMessage that had an attempt ID. A client
// that has lost the response can repeat the request with that ID within five minutes.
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

}  // namespace lvt::sqs
