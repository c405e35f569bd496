// FilteredLog gives one category of log lines a level of its own.
#pragma once

#include "protocol/base/log_sink.h"

#include <optional>

namespace lvt::broker {

class FilteredLog final : public LogSink {
public:
    /// Passes the lines from the level `least` upwards to `next`. Without a level, it passes none.
    FilteredLog(LogSink& next, std::optional<LogLevel> least) : next_(next), least_(least) {}

    void write(LogLevel level, std::string_view line) override {
        if (passes(level)) next_.write(level, line);
    }
    bool enabled(LogLevel level) const override { return passes(level) && next_.enabled(level); }

private:
    bool passes(LogLevel level) const { return least_ && level >= *least_; }

    LogSink& next_;
    std::optional<LogLevel> least_;
};

}  // namespace lvt::broker
