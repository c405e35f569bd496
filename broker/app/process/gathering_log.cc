#include "broker/app/process/gathering_log.h"

#include "storage/named_thread.h"

#include <algorithm>
#include <system_error>
#include <utility>

namespace lvt::broker {

GatheringLog::~GatheringLog() {
    {
        const std::lock_guard lock(mutex_);
        stopping_ = true;
    }
    changed_.notify_one();
    if (thread_.joinable()) thread_.join();
    const std::lock_guard writing(writing_);
    write_waiting();
}

void GatheringLog::write(LogLevel level, std::string_view line) {
    const std::chrono::microseconds time = next_.now();
    if (level == LogLevel::info && gather(time, line)) return;
    const std::lock_guard writing(writing_);
    write_waiting();
    const TimedLogSink::Line one{time, level, line};
    next_.write_all({&one, 1});
}

bool GatheringLog::is_flood(std::chrono::microseconds time) {
    const auto second = std::chrono::duration_cast<std::chrono::seconds>(time);
    if (second != second_) {
        lines_before_ = second == second_ + std::chrono::seconds(1) ? lines_ : 0;
        lines_ = 0;
        second_ = second;
    }
    return std::max(++lines_, lines_before_) > kFloodLines;
}

bool GatheringLog::gather(std::chrono::microseconds time, std::string_view line) {
    const std::lock_guard lock(mutex_);
    if (!is_flood(time) || waiting_.size() >= kWaitingMax) return false;
    try {
        if (!thread_.joinable()) thread_ = named_thread("log", [this] { run(); });
    } catch (const std::system_error&) {
        return false;
    }
    if (waiting_.empty()) changed_.notify_one();
    texts_.append(line);
    waiting_.push_back({time, line.size()});
    return true;
}

void GatheringLog::write_waiting() {
    std::vector<Line> waiting;
    std::string texts;
    {
        const std::lock_guard lock(mutex_);
        waiting.swap(waiting_);
        texts.swap(texts_);
    }
    std::vector<TimedLogSink::Line> lines;
    std::string_view rest = texts;
    for (const Line& line : waiting) {
        lines.push_back({line.time, LogLevel::info, rest.substr(0, line.size)});
        rest.remove_prefix(line.size);
    }
    next_.write_all(lines);
}

void GatheringLog::run() {
    for (;;) {
        {
            std::unique_lock lock(mutex_);
            changed_.wait(lock, [this] { return stopping_ || !waiting_.empty(); });
            if (changed_.wait_for(lock, delay_, [this] { return stopping_; })) return;
        }
        const std::lock_guard writing(writing_);
        write_waiting();
    }
}

}  // namespace lvt::broker
