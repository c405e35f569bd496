// GatheringLog: writes a flood of informative lines in batches.
//
// A line that is formatted and written alone finds none of its code in the processor's caches, and costs a sixth of the connection that it tells
// of. Lines that come seldom, and lines of other levels, are written at once, behind all that waits.
#pragma once

#include "broker/app/process/timed_log_sink.h"
#include "protocol/base/clock.h"

#include <condition_variable>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace lvt::broker {

/// Any thread. Its own thread begins with the first flood.
class GatheringLog final : public LogSink {
public:
    /// More informative lines in a second are a flood.
    static constexpr std::size_t kFloodLines = 50;
    /// If so many wait, the caller writes them.
    static constexpr std::size_t kWaitingMax = 2000;

    /// `next` must outlive it. `delay`: a line waits so long at most.
    explicit GatheringLog(TimedLogSink& next, Milliseconds delay = Milliseconds(100))
        : next_(next), delay_(delay) {}
    /// Writes what waits.
    ~GatheringLog() override;
    GatheringLog(const GatheringLog&) = delete;
    GatheringLog& operator=(const GatheringLog&) = delete;

    void write(LogLevel level, std::string_view line) override;
    bool enabled(LogLevel level) const override { return next_.enabled(level); }

private:
    struct Line {
        std::chrono::microseconds time;
        /// Of its text.
        std::size_t size;
    };

    /// False where the line is to be written at once.
    bool gather(std::chrono::microseconds time, std::string_view line);
    /// Counts a line. With mutex_ held.
    bool is_flood(std::chrono::microseconds time);
    /// With writing_ held.
    void write_waiting();
    void run();

    TimedLogSink& next_;
    const Milliseconds delay_;
    /// Keeps the order of lines. Taken before mutex_.
    std::mutex writing_;

    std::mutex mutex_;
    // Guarded by mutex_.
    std::condition_variable changed_;
    std::vector<Line> waiting_;
    /// Theirs, one behind the other.
    std::string texts_;
    std::chrono::seconds second_{0};
    /// In that second, and in the one before.
    std::size_t lines_ = 0;
    std::size_t lines_before_ = 0;
    bool stopping_ = false;
    std::thread thread_;
};

}  // namespace lvt::broker
