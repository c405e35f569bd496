#include "broker/management/views/recent_log.h"

#include "protocol/base/log_text.h"

#include <algorithm>

namespace lvt::broker {

std::string_view name_of(LogLevel level) {
    switch (level) {
        case LogLevel::debug:
            return "debug";
        case LogLevel::info:
            return "info";
        case LogLevel::warning:
            return "warning";
        case LogLevel::error:
            return "error";
        case LogLevel::critical:
            return "critical";
    }
    return "info";
}

void RecentLog::write(LogLevel level, std::string_view line) {
    if (next_.enabled(level)) next_.write(level, line);
    const auto now =
        static_cast<std::uint64_t>(std::chrono::microseconds(clock_.now().wall).count());
    Line kept{0, level, log_text(line, kLogLineMax)};
    const std::lock_guard lock(mutex_);
    kept.position = last_position_ = std::max(last_position_ + 1, now);
    bytes_ += bytes_of(kept);
    lines_.push_back(std::move(kept));
    while (lines_.size() > kLinesMax || bytes_ > kBytesMax) {
        bytes_ -= bytes_of(lines_.front());
        last_dropped_ = lines_.front().position;
        lines_.pop_front();
    }
}

RecentLog::Excerpt RecentLog::lines_after(std::uint64_t position) const {
    const std::lock_guard lock(mutex_);
    // Such a position is from before a restart, when the clock was ahead.
    if (position > last_position_) position = 0;
    const auto first = std::ranges::upper_bound(lines_, position, {}, &Line::position);
    return {{first, lines_.end()}, last_position_, position != 0 && position < last_dropped_};
}

}  // namespace lvt::broker
