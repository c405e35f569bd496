// RecentLog: a log whose last lines can be read again, as the HTTP API does for administrators.
#pragma once

#include "protocol/base/clock.h"
#include "protocol/base/log_sink.h"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

namespace lvt::broker {

/// Hands every line on to another log, and keeps the last ones in memory: those of level info and above always, others where that log takes
/// them. Any thread.
class RecentLog final : public LogSink {
public:
    static constexpr std::size_t kLinesMax = 2000;
    static constexpr std::size_t kBytesMax = 512 * 1024;

    struct Line {
        /// The microsecond, since 1970, in which it was written, or a later one where that is taken: it grows from line to line, and from
        /// one start of the broker to the next.
        std::uint64_t position = 0;
        LogLevel level = LogLevel::info;
        /// UTF-8 without control characters.
        std::string text;
    };

    struct Excerpt {
        std::vector<Line> lines;
        /// What to ask for the lines that follow.
        std::uint64_t end = 0;
        /// Lines in front of these are not kept any more.
        bool has_gap = false;
    };

    /// Both must outlive it.
    RecentLog(LogSink& next, const Clock& clock) : next_(next), clock_(clock) {}

    void write(LogLevel level, std::string_view line) override;
    bool enabled(LogLevel level) const override {
        return level >= LogLevel::info || next_.enabled(level);
    }

    /// Lines behind a position; 0: all that are kept.
    Excerpt lines_after(std::uint64_t position) const;

private:
    static std::size_t bytes_of(const Line& line) { return sizeof line + line.text.size(); }

    LogSink& next_;
    const Clock& clock_;
    mutable std::mutex mutex_;
    // Guarded by mutex_.
    std::deque<Line> lines_;
    std::size_t bytes_ = 0;
    std::uint64_t last_position_ = 0;
    /// Of the last line that had to go.
    std::uint64_t last_dropped_ = 0;
};

/// "info", as lines of the log have it.
std::string_view name_of(LogLevel level);

}  // namespace lvt::broker
