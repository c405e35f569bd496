// RecentLog keeps the last lines of the log, which the HTTP API shows to administrators.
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

/// Passes every line to another log, and keeps the last ones in memory. Lines below level info are
/// kept only if that log enables them. Any thread may use it.
class RecentLog final : public LogSink {
public:
    static constexpr std::size_t kLinesMax = 2000;
    static constexpr std::size_t kBytesMax = 512 * 1024;

    struct Line {
        /// This is the time of the line in microseconds since 1970, raised if necessary to be
        /// unique. It grows from line to line, and across restarts.
        std::uint64_t position = 0;
        LogLevel level = LogLevel::info;
        /// The text is UTF-8 without control characters.
        std::string text;
    };

    struct Excerpt {
        std::vector<Line> lines;
        /// Pass this position to lines_after() for the following lines.
        std::uint64_t end = 0;
        /// Some of the requested lines have already been dropped.
        bool has_gap = false;
    };

    /// Both arguments must outlive this object.
    RecentLog(LogSink& next, const Clock& clock) : next_(next), clock_(clock) {}

    void write(LogLevel level, std::string_view line) override;
    bool enabled(LogLevel level) const override {
        return level >= LogLevel::info || next_.enabled(level);
    }

    /// Returns the lines after a position, or all kept lines for position 0.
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
    /// This is the position of the last line that was dropped.
    std::uint64_t last_dropped_ = 0;
};

/// Returns the level's name in log lines, such as "info".
std::string_view name_of(LogLevel level);

}  // namespace lvt::broker
