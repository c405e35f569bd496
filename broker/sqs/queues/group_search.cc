#include "broker/sqs/queues/group_search.h"

#include "broker/sqs/wire/message_form.h"

#include <algorithm>

namespace lvt::sqs {

std::shared_ptr<broker::MessageSearch> GroupSearch::next_step(
    const broker::Queue& queue, std::size_t count_max) {
    if (queue.order.ready() == 0) return nullptr;
    if (!state_) state_ = std::make_shared<State>(State{is_blocked_, {}});
    storage::Seq from = last_step_ ? last_step_->from : 0;
    std::erase_if(state_->passed, [&](const auto& group) {
        if (is_blocked_(group.first)) return false;
        from = std::min(from, group.second);
        return true;
    });
    if (from >= queue.order.next_seq()) return nullptr;
    auto step = std::make_shared<broker::MessageSearch>();
    step->queue = queue.uid;
    step->from = from;
    step->count_max = count_max;
    step->wants = [weak = std::weak_ptr(state_)](storage::Seq seq, const broker::Message& message) {
        const std::shared_ptr<State> state = weak.lock();
        if (!state) return false;
        const Bytes group = group_of(message);
        // A group that has become free since must wait for a step that starts at its first message.
        if (!state->passed.contains(group) && !state->is_blocked(group)) return true;
        storage::Seq& first = state->passed.try_emplace(group, seq).first->second;
        first = std::min(first, seq);
        return false;
    };
    last_step_ = step;
    return step;
}

}  // namespace lvt::sqs
