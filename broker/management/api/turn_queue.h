// TurnQueue runs memory-intensive work one piece at a time.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <utility>

namespace lvt::broker {

/// Any thread may use it. It must be created by make_shared, and turns may outlive it.
class TurnQueue : public std::enable_shared_from_this<TurnQueue> {
public:
    /// A turn ends when its last copy is destroyed.
    using Turn = std::shared_ptr<const void>;
    using Begin = std::function<void(Turn)>;
    using Post = std::function<void(std::function<void()>)>;

    /// Calls `begin` at once if no turn is active, and otherwise through `post` when the earlier
    /// turns have ended.
    void enter(const Post& post, Begin begin) {
        {
            const std::lock_guard lock(mutex_);
            if (taken_) return waiting_.emplace_back(post, std::move(begin)), void();
            taken_ = true;
        }
        begin(make_turn());
    }

private:
    Turn make_turn() {
        return {this, [weak = weak_from_this()](const void*) {
                    if (const auto self = weak.lock()) self->leave();
                }};
    }
    void leave() {
        std::pair<Post, Begin> next;
        {
            const std::lock_guard lock(mutex_);
            taken_ = !waiting_.empty();
            if (!taken_) return;
            next = std::move(waiting_.front());
            waiting_.pop_front();
        }
        next.first([begin = std::move(next.second), turn = make_turn()] { begin(turn); });
    }

    std::mutex mutex_;
    // Guarded by mutex_.
    bool taken_ = false;
    std::deque<std::pair<Post, Begin>> waiting_;
};

}  // namespace lvt::broker
