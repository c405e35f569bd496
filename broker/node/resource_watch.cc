#include "broker/node/resource_watch.h"

#include "broker/config/host/machine.h"

#include <malloc.h>

#include <algorithm>

namespace lvt::broker {

namespace {

constexpr Milliseconds kInterval{1000};
/// Other programs can fill the volume of an idle node.
constexpr Milliseconds kIdleCheckInterval{5000};
constexpr Milliseconds kPersistentAlarm{10'000};

/// A check follows whenever a quarter of the memory that is left, or this part of the disk, could
/// have been used, within the bounds below.
constexpr std::uint64_t kDiskShare = 16;
constexpr std::uint64_t kUnwatchedMin = 4 * 1024 * 1024;
constexpr std::uint64_t kUnwatchedMax = 256 * 1024 * 1024;

/// Less memory than this is not worth a malloc_trim(), nor is one that gives back less than kTrimWorth.
constexpr std::uint64_t kTrimFrom = 24 * 1024 * 1024;
constexpr std::uint64_t kTrimWorth = 4 * 1024 * 1024;
constexpr Milliseconds kTrimPauseMin{2'000};
constexpr Milliseconds kTrimPauseMax{60'000};
/// An embedded node is charged this much for its threads and buffers.
constexpr std::uint64_t kIdleNodeBytes = std::uint64_t{2} << 20;

}  // namespace

ResourceWatch::ResourceWatch(
    WatchLimits limits, EventLoop& loop, const Clock& clock, LogSink& log, Hooks hooks)
    : limits_(std::move(limits)),
      loop_(loop),
      clock_(clock),
      log_(log),
      hooks_(std::move(hooks)),
      timer_(loop, [this] {
          if (hooks_.on_second) hooks_.on_second();
          trim();
          check();
          if (alarm_.memory && hooks_.on_memory_short) ask_for_relief();
      }) {
    check_soon();
}

void ResourceWatch::wake() {
    const Milliseconds now = clock_.now().monotonic;
    timer_.arm_at_latest(now + kInterval, now);
}

void ResourceWatch::set_memory_limit(std::uint64_t bytes) {
    limits_.memory_bytes = bytes;
    if (hooks_.on_memory_limit) hooks_.on_memory_limit(bytes);
    check();
}

void ResourceWatch::set_disk_free_limit(std::uint64_t bytes) {
    limits_.disk_free_bytes = bytes;
    check();
}

void ResourceWatch::check() {
    if (hooks_.before_check) hooks_.before_check();
    count_own_memory();
    AlarmState alarm;
    alarm.disk = disk_is_short();
    alarm.memory = memory_is_short();
    alarm.spares_workers = alarm.memory && memory_used_bytes() < limits_.memory_bytes / 2 * 3;
    report(alarm);
    schedule();
}

void ResourceWatch::schedule() {
    const bool active =
        hooks_.anyone_connected() || alarm_ != AlarmState{} || unwatched_bytes_ != granted_bytes_;
    // A node that becomes idle releases the memory that the allocator holds.
    if (!active && granted_bytes_ != 0 && !hooks_.own_bytes) ::malloc_trim(0);
    const std::uint64_t safe = std::min(memory_left_bytes_ / 4, disk_left_bytes_ / kDiskShare);
    // On an idle node, the first byte causes a check.
    granted_bytes_ =
        active ? static_cast<std::int64_t>(std::clamp(safe, kUnwatchedMin, kUnwatchedMax)) : 0;
    unwatched_bytes_ = granted_bytes_;
    const Milliseconds now = clock_.now().monotonic;
    timer_.arm_at_latest(now + (active ? kInterval : kIdleCheckInterval), now);
}

/// Not while memory grows: what is freed then is used again.
void ResourceWatch::trim() {
    if (hooks_.own_bytes) return;
    const std::uint64_t used = anonymous_memory_bytes();
    const bool grows = used > std::exchange(used_before_, used);
    const Milliseconds now = clock_.now().monotonic;
    if (grows || used < kTrimFrom || now < next_trim_) return;
    ::malloc_trim(0);
    used_before_ = anonymous_memory_bytes();
    // It costs a walk through all that is free: seldom, where it brought nothing.
    const bool worth_it = used - std::min(used, used_before_) >= kTrimWorth;
    trim_pause_ =
        worth_it ? kTrimPauseMin : std::min(2 * trim_pause_ + kTrimPauseMin, kTrimPauseMax);
    next_trim_ = now + trim_pause_;
}

void ResourceWatch::check_soon() {
    if (check_posted_.exchange(true)) return;
    loop_.post([this] {
        check_posted_ = false;
        check();
    });
}

std::uint64_t ResourceWatch::memory_used_bytes() const {
    return hooks_.own_bytes ? own_bytes_.load() : anonymous_memory_bytes();
}

void ResourceWatch::count_own_memory() {
    if (!hooks_.own_bytes) return;
    own_bytes_ =
        kIdleNodeBytes + hooks_.own_bytes() + (hooks_.link_bytes ? hooks_.link_bytes() : 0);
}

bool ResourceWatch::memory_is_short() {
    std::uint64_t used = limits_.memory_bytes == 0 ? 0 : memory_used_bytes();
    // An alarm that counted this memory would block the publishes that end it.
    const std::uint64_t limit =
        limits_.memory_bytes == 0 ? 0 : limits_.memory_bytes + waiting_bytes();
    if (used > limit && !hooks_.own_bytes) {
        // Freed memory that the allocator keeps is not short.
        ::malloc_trim(0);
        used = memory_used_bytes();
    }
    memory_left_bytes_ = limit == 0 ? kUnwatchedMax * 4 : limit - std::min(limit, used);
    return used > limit;
}

void ResourceWatch::ask_for_relief() {
    const std::uint64_t used = memory_used_bytes();
    if (used <= limits_.memory_bytes) return;
    const bool persists = clock_.now().monotonic >= memory_alarm_since_ + kPersistentAlarm;
    hooks_.on_memory_short(used - limits_.memory_bytes, persists);
}

std::uint64_t ResourceWatch::waiting_bytes() const {
    return (hooks_.unadmitted_bytes ? hooks_.unadmitted_bytes() : 0) +
           (hooks_.link_bytes ? hooks_.link_bytes() : 0);
}

std::optional<std::uint64_t> ResourceWatch::measure_disk(std::uint64_t wanted_bytes) const {
    const auto unreserved = hooks_.check_space ? hooks_.check_space(wanted_bytes) : std::nullopt;
    if (unreserved || limits_.data_dir.empty()) return unreserved;
    const Result<Volume> volume = volume_of(limits_.data_dir);
    if (volume.has_error() || volume->total_bytes == 0) return std::nullopt;
    return volume->free_bytes;
}

bool ResourceWatch::disk_is_short() {
    // The alarm ends later than it begins, so that publishers do not stop after each message.
    const std::uint64_t limit =
        alarm_.disk ? disk_alarm_bytes() : limits_.disk_free_bytes + limits_.disk_reserve_bytes;
    const std::uint64_t wanted =
        limit - std::min({spilled_bytes(), spill_allowance_bytes(), limit});
    const std::optional<std::uint64_t> unreserved = measure_disk(wanted);
    disk_left_bytes_ =
        unreserved ? *unreserved - std::min(*unreserved, wanted) : kUnwatchedMax * kDiskShare;
    return disk_left_bytes_ == 0;
}

void ResourceWatch::report(AlarmState now_on) {
    if (now_on == alarm_) return;
    if (now_on.memory != alarm_.memory)
        log_.log(
            LogLevel::warning,
            "memory alarm {}: {} bytes of {} memory, limit {}",
            now_on.memory ? "set, publishers wait" : "cleared",
            memory_used_bytes(),
            hooks_.own_bytes ? "the broker's" : "anonymous",
            limits_.memory_bytes);
    if (now_on.disk != alarm_.disk)
        log_.log(
            LogLevel::warning,
            "disk alarm {}: limit of free space on the volume of {} is {} bytes",
            now_on.disk ? "set, publishers wait" : "cleared",
            limits_.data_dir.string(),
            limits_.disk_free_bytes);
    if (!alarm_.memory) memory_alarm_since_ = clock_.now().monotonic;
    alarm_ = now_on;
    hooks_.on_alarm(alarm_);
}

}  // namespace lvt::broker
