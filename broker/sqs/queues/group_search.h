// GroupSearch searches behind the backlog of blocked message groups for messages of other groups.
// It remembers its position, so it reads a backlog once and not for each receive.
#pragma once

#include "broker/core/api/command.h"
#include "broker/core/queue/queue.h"

#include <functional>
#include <memory>
#include <unordered_map>

namespace lvt::sqs {

class GroupSearch {
public:
    using IsBlocked = std::function<bool(const Bytes& group)>;

    explicit GroupSearch(IsBlocked is_blocked) : is_blocked_(std::move(is_blocked)) {}

    /// Returns the next step for a Pick, or null if no message is left to search. It finds the
    /// messages of a group in their order. Requires that the previous step has ended.
    std::shared_ptr<broker::MessageSearch> next_step(
        const broker::Queue& queue, std::size_t count_max);
    /// Starts again at the head of the queue. A step that has not run yet finds nothing.
    void reset() {
        state_.reset();
        last_step_.reset();
    }

private:
    struct State {
        IsBlocked is_blocked;
        /// The value is the seq of the group's first message that the search has passed.
        std::unordered_map<Bytes, storage::Seq> passed;
    };

    const IsBlocked is_blocked_;
    std::shared_ptr<State> state_;
    std::shared_ptr<const broker::MessageSearch> last_step_;
};

}  // namespace lvt::sqs
