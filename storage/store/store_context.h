// StoreContext is what the parts of a RocksStore share, and StoreThread runs one of these parts.
#pragma once

#include "protocol/base/log_sink.h"
#include "storage/durable_store.h"
#include "storage/store_options.h"

#include <atomic>
#include <condition_variable>
#include <mutex>
#include <thread>

namespace lvt::storage {

/// Any thread may use it.
class StoreContext {
public:
    /// While the store is closing, the journal still writes its last commits.
    enum class Phase : std::uint8_t { opening, running, closing, stopping };

    StoreContext(Fs& files, StoreOptions given, LogSink& sink)
        : fs(files), options(std::move(given)), log(sink) {}

    /// It must be called before the store's threads start.
    void start(StoreEvents events);
    /// Moves on to the phase, unless a later one has begun.
    void enter(Phase phase);
    Phase phase() const { return phase_; }
    bool is_stopping() const { return phase_ == Phase::stopping; }
    /// Waits for the time. It returns false, at once, when `until` has begun.
    bool pause(Milliseconds time, Phase until);
    /// Returns the volume's free space, within StoreOptions::volume_bytes.
    Result<std::uint64_t> free_bytes() const {
        return fs.free_bytes_within(options.dir, options.volume_bytes);
    }
    const StoreEvents& events() const { return events_; }
    /// Reports the first failure. One before start() is not reported, because it will recur.
    void fatal(Error error);

    void note_damage(const Error& error);
    void clear_damage() { is_damaged_ = false; }
    bool is_damaged() const { return is_damaged_; }
    /// Returns an empty string unless is_damaged().
    std::string damage() const;

    Fs& fs;
    const StoreOptions options;
    LogSink& log;

private:
    std::atomic<Phase> phase_{Phase::opening};
    std::atomic<bool> is_damaged_{false};
    mutable std::mutex mutex_;
    std::condition_variable phase_changed_;
    StoreEvents events_;
    bool has_failed_ = false;
    std::string damage_;
};

/// Has a thread, and the mutex that guards the work which others give to it.
class StoreThread {
public:
    using Lock = std::unique_lock<std::mutex>;

    /// A failure of `body` is fatal, unless the store is stopping.
    void start(const char* name, StoreContext& store, std::function<Result<void>()> body);
    /// Changes the guarded state, and wakes the thread.
    template <class Change>
    void tell(Change change) {
        const Lock lock(mutex);
        change();
        wake.notify_one();
    }
    /// The store must be stopping.
    void join();

    std::mutex mutex;
    std::condition_variable wake;

private:
    std::thread thread_;
};

}  // namespace lvt::storage
