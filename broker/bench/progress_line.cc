#include "broker/bench/progress_line.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cstdio>

namespace lvt::broker::load {
namespace {

/// This interval applies if standard error is a file or a pipe.
constexpr double kSecondsBetweenLines = 10;

}  // namespace

Bytes progress_text(const RunProgress& now, const RunProgress& before) {
    const double seconds = now.seconds - before.seconds;
    const auto rate = [seconds](std::uint64_t count, std::uint64_t earlier) {
        return seconds > 0 ? static_cast<double>(count - earlier) / seconds : 0.0;
    };
    return fmt::format(
        "{:3.0f} s  published {} ({:.0f}/s)  consumed {} ({:.0f}/s)",
        now.seconds,
        now.published,
        rate(now.published, before.published),
        now.consumed,
        rate(now.consumed, before.consumed));
}

ProgressLine::ProgressLine() : terminal_(::isatty(STDERR_FILENO) == 1) {}

ProgressLine::~ProgressLine() {
    if (terminal_) (void)std::fputs("\r\033[K", stderr);
}

void ProgressLine::show(const RunProgress& now) {
    if (!terminal_ && now.seconds - shown_.seconds < kSecondsBetweenLines) return;
    const Bytes text = progress_text(now, shown_);
    const Bytes line = terminal_ ? "\r" + text + "\033[K" : text + "\n";
    (void)std::fputs(line.c_str(), stderr);
    shown_ = now;
}

}  // namespace lvt::broker::load
