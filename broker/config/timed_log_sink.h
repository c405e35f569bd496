// TimedLogSink: a log whose lines begin with a time, which may be earlier than that of their writing.
#pragma once

#include "protocol/base/log_sink.h"

#include <chrono>
#include <string_view>

namespace lvt::broker {

/// Any thread.
class TimedLogSink : public LogSink {
public:
    /// Since 1970.
    virtual std::chrono::microseconds now() const = 0;
    virtual void write_at(
        std::chrono::microseconds time, LogLevel level, std::string_view line) = 0;

    void write(LogLevel level, std::string_view line) final { write_at(now(), level, line); }
};

}  // namespace lvt::broker
