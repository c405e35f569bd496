// Shows the progress of a benchmark run.
#pragma once

#include "protocol/base/bytes.h"

#include <cstdint>
#include <functional>

namespace lvt::broker::load {

struct RunProgress {
    double seconds = 0;
    std::uint64_t published = 0;
    std::uint64_t consumed = 0;
};

/// Is called about once per second during a run.
using OnProgress = std::function<void(const RunProgress&)>;

/// Returns a line such as "  3 s  published 120000 (40000/s)  consumed 119500 (39800/s)". The rates
/// are those since `before`.
[[nodiscard]] Bytes progress_text(const RunProgress& now, const RunProgress& before);

/// Writes to standard error: one updated line in a terminal, and a line every ten seconds
/// elsewhere.
class ProgressLine {
public:
    ProgressLine();
    /// Erases the line in a terminal.
    ~ProgressLine();

    void show(const RunProgress& now);

private:
    bool terminal_;
    RunProgress shown_;
};

}  // namespace lvt::broker::load
