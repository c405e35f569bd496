// ResourceWatch checks memory and disk from its construction on, and raises the core's alarms. It
// checks once per second while the node is active, and every five seconds while it is idle. It
// checks sooner when so much data has arrived that memory or disk could run out before then.
#pragma once

#include "broker/core/api/core_options.h"
#include "broker/net/io/event_loop.h"
#include "protocol/base/log_sink.h"

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>

namespace lvt::broker {

struct WatchLimits {
    /// The memory alarm is on above this much memory; 0 = never.
    std::uint64_t memory_bytes = 0;
    /// The disk alarm is on if less than the sum of these two is unreserved.
    std::uint64_t disk_free_bytes = 0;
    std::uint64_t disk_reserve_bytes = 0;
    /// Empty: a broker in memory.
    std::filesystem::path data_dir;
};

/// The loop's thread only, but for count_read().
class ResourceWatch {
public:
    struct Hooks {
        std::function<bool()> anyone_connected;
        std::function<void(AlarmState)> on_alarm;
        /// Called with each periodic check; may be empty.
        std::function<void()> on_second = nullptr;
        /// Works like DurableStore::check_space(). Without a result, the volume's free space counts.
        std::function<std::optional<std::uint64_t>(std::uint64_t wanted_bytes)> check_space =
            nullptr;
        /// Called once per second during a memory alarm, with the bytes above the limit. The alarm
        /// `persists` when it has outlasted the buffers that drain by themselves. May be empty.
        std::function<void(std::uint64_t excess_bytes, bool persists)> on_memory_short = nullptr;
        /// Called by set_memory_limit(); may be empty.
        std::function<void(std::uint64_t bytes)> on_memory_limit = nullptr;
        /// Returns the memory that shovels and federation links use; may be empty.
        std::function<std::uint64_t()> link_bytes = nullptr;
        /// Returns the memory of an embedded node, without `link_bytes`. If it is empty, all
        /// anonymous memory of the process counts, and the watch trims the process's allocator.
        std::function<std::uint64_t()> own_bytes = nullptr;
        /// It is called before each check, and may be empty.
        std::function<void()> before_check = nullptr;
        /// Returns the disk space that waiting links use; may be empty.
        std::function<std::uint64_t()> spilled_bytes = nullptr;
        /// Returns BodyCredit::unadmitted_bytes(); may be empty.
        std::function<std::uint64_t()> unadmitted_bytes = nullptr;
    };

    ResourceWatch(
        WatchLimits limits, EventLoop& loop, const Clock& clock, LogSink& log, Hooks hooks);

    /// Schedules a check within a second, for a client that connects.
    void wake();
    /// Counts bytes that came from a client or a peer, or went to the journal. Any thread.
    void count_read(std::size_t bytes) {
        const auto size = static_cast<std::int64_t>(bytes);
        if (unwatched_bytes_.fetch_sub(size, std::memory_order_relaxed) <= size) check_soon();
    }
    void set_link_bytes(std::function<std::uint64_t()> get) { hooks_.link_bytes = std::move(get); }
    void set_spilled_bytes(std::function<std::uint64_t()> get) {
        hooks_.spilled_bytes = std::move(get);
    }
    AlarmState alarm() const { return alarm_; }
    /// Returns the memory that the node uses. Any thread may call it.
    std::uint64_t memory_used_bytes() const;
    std::uint64_t memory_limit_bytes() const { return limits_.memory_bytes; }
    std::uint64_t disk_free_limit_bytes() const { return limits_.disk_free_bytes; }
    /// Returns the free space that is enough to end a disk alarm.
    std::uint64_t disk_alarm_bytes() const {
        return limits_.disk_free_bytes + limits_.disk_reserve_bytes / 4 * 5;
    }
    std::uint64_t spilled_bytes() const {
        return hooks_.spilled_bytes ? hooks_.spilled_bytes() : 0;
    }
    /// Returns how much of the spill files counts as free space, because an alarm would block the
    /// links that free them.
    std::uint64_t spill_allowance_bytes() const {
        return std::min(2 * limits_.disk_reserve_bytes, std::uint64_t{128} << 20);
    }
    // As WatchLimits; looked at at once.
    void set_memory_limit(std::uint64_t bytes);
    void set_disk_free_limit(std::uint64_t bytes);

private:
    void check();
    void check_soon();
    /// Gives back what the allocator holds, where much may be.
    void trim();
    /// Updates own_bytes_ if the node is embedded.
    void count_own_memory();
    bool memory_is_short();
    void ask_for_relief();
    /// Sets the bytes that may be counted before the next check, and schedules that check.
    void schedule();
    std::optional<std::uint64_t> measure_disk(std::uint64_t wanted_bytes) const;
    bool disk_is_short();
    /// Returns the memory that only publishes can free, and that has limits of its own.
    std::uint64_t waiting_bytes() const;
    void report(AlarmState now_on);

    WatchLimits limits_;
    EventLoop& loop_;
    const Clock& clock_;
    LogSink& log_;
    Hooks hooks_;
    LoopTimer timer_;
    AlarmState alarm_;
    /// What may be read before the disk could be short.
    std::uint64_t disk_left_bytes_ = 0;
    std::uint64_t memory_left_bytes_ = 0;
    /// The value that the last check gave to unwatched_bytes_; 0 while the node is idle.
    std::int64_t granted_bytes_ = 0;
    // Monotonic.
    Milliseconds memory_alarm_since_{0};
    Milliseconds next_trim_{0};
    Milliseconds trim_pause_{0};
    std::uint64_t used_before_ = 0;
    /// What may still be read before memory is looked at again.
    std::atomic<std::int64_t> unwatched_bytes_{0};
    /// The last check found this much memory in an embedded node.
    std::atomic<std::uint64_t> own_bytes_{0};
    std::atomic<bool> check_posted_{false};
};

}  // namespace lvt::broker
