// QueueTurns: whoever changes what is known of a queue waits for those who began before, and finds what they have left.
#pragma once

#include "protocol/base/bytes.h"

#include <deque>
#include <functional>
#include <map>
#include <utility>

namespace lvt::sqs {

class QueueTurns {
public:
    using Work = std::function<void()>;

    /// At once, or when end() was called for all that came before.
    void take(const Bytes& queue, Work work) {
        const auto [place, first] = waiting_.try_emplace(queue);
        if (first)
            work();
        else
            place->second.push_back(std::move(work));
    }
    void end(const Bytes& queue) {
        const auto place = waiting_.find(queue);
        if (place->second.empty()) {
            waiting_.erase(place);
            return;
        }
        const Work next = std::move(place->second.front());
        place->second.pop_front();
        next();
    }

private:
    /// By queues that somebody changes.
    std::map<Bytes, std::deque<Work>> waiting_;
};

}  // namespace lvt::sqs
