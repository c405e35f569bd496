#include "storage/store/store_context.h"

#include "storage/named_thread.h"

#include <algorithm>

namespace lvt::storage {

void StoreContext::start(StoreEvents events) {
    const std::scoped_lock lock(mutex_);
    events_ = std::move(events);
    phase_ = std::max(phase_.load(), Phase::running);
}

void StoreContext::enter(Phase phase) {
    const std::scoped_lock lock(mutex_);
    phase_ = std::max(phase_.load(), phase);
    phase_changed_.notify_all();
}

bool StoreContext::pause(Milliseconds time, Phase until) {
    std::unique_lock lock(mutex_);
    return !phase_changed_.wait_for(lock, time, [&] { return phase_ >= until; });
}

void StoreContext::fatal(Error error) {
    {
        const std::scoped_lock lock(mutex_);
        if (!events_.on_fatal || std::exchange(has_failed_, true)) return;
    }
    events_.on_fatal(std::move(error));
}

void StoreContext::note_damage(const Error& error) {
    if (is_damaged_.exchange(true)) return;
    log.log(LogLevel::critical, "stored data is damaged: {}", error.message);
    const std::scoped_lock lock(mutex_);
    damage_ = error.message;
}

std::string StoreContext::damage() const {
    const std::scoped_lock lock(mutex_);
    return is_damaged_ ? damage_ : std::string();
}

void StoreThread::start(const char* name, StoreContext& store, std::function<Result<void>()> body) {
    thread_ = named_thread(name, [&store, body = std::move(body)] {
        try {
            Result<void> result = body();
            if (result.has_error() && !store.is_stopping()) store.fatal(std::move(result).error());
        } catch (const std::exception& exception) {
            store.fatal(error_of(exception, "the store stops"));
        }
    });
}

void StoreThread::join() {
    tell([] {});
    if (thread_.joinable()) thread_.join();
}

}  // namespace lvt::storage
