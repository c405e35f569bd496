// Story collects the log lines of all nodes and the test's own steps, and prints them when a rule
// is violated.
#pragma once

#include "tests/simulation/platform/platform.h"

#include <fmt/format.h>

#include <mutex>
#include <string>

namespace lvt::broker::sim {

class Story {
public:
    /// Any thread may call it.
    void note(const Host& host, std::string_view text) {
        const std::lock_guard lock(mutex_);
        text_ +=
            fmt::format("\n{} ms, host {}: {}", Platform::active()->now.count(), host.number, text);
    }
    const std::string& text() const { return text_; }

private:
    std::mutex mutex_;
    std::string text_;
};

}  // namespace lvt::broker::sim
