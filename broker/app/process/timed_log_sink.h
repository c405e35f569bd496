// TimedLogSink: a log whose lines begin with a time, which may be earlier than that of their writing.
#pragma once

#include "protocol/base/log_sink.h"

#include <chrono>
#include <span>
#include <string_view>

namespace lvt::broker {

/// Any thread.
class TimedLogSink : public LogSink {
public:
    struct Line {
        std::chrono::microseconds time;
        LogLevel level;
        std::string_view text;
    };

    /// Since 1970.
    virtual std::chrono::microseconds now() const = 0;
    /// With one system call for each output.
    virtual void write_all(std::span<const Line> lines) = 0;

    void write(LogLevel level, std::string_view text) final {
        const Line line{now(), level, text};
        write_all({&line, 1});
    }
};

}  // namespace lvt::broker
