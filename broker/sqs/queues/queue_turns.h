// QueueTurns serializes the changes of each queue's notes, so that a change sees the result of the
// earlier ones.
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

    /// Runs `work` at once, or when end() has been called for all earlier work on the queue.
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
    /// A queue has an entry while a change of it is in progress.
    std::map<Bytes, std::deque<Work>> waiting_;
};

}  // namespace lvt::sqs
