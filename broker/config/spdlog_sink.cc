#include "broker/config/spdlog_sink.h"

#include "broker/config/log_file.h"
#include "protocol/base/log_text.h"
#include "protocol/base/utf8.h"

#include <fmt/format.h>

// Formatting is done before spdlog sees a line: its own copy of fmt stays out.
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <spdlog/pattern_formatter.h>
#include <spdlog/sinks/base_sink.h>
#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>

#include <atomic>
#include <cstdio>
#include <mutex>

namespace lvt::broker {
namespace {

// RabbitMQ's form of a line, so that what reads its logs reads ours.
constexpr const char* kPattern = "%Y-%m-%d %H:%M:%S.%f+00:00 [%l] %v";
constexpr const char* kJsonPattern =
    R"({"time":"%Y-%m-%d %H:%M:%S.%f+00:00","level":"%l","msg":%v})";

spdlog::level::level_enum level_of(LogLevel level) {
    switch (level) {
        case LogLevel::debug:
            return spdlog::level::debug;
        case LogLevel::info:
            return spdlog::level::info;
        case LogLevel::warning:
            return spdlog::level::warn;
        case LogLevel::error:
            return spdlog::level::err;
        case LogLevel::critical:
            return spdlog::level::critical;
    }
    return spdlog::level::info;
}

/// The log's file is no place to say that it cannot be written.
void complain(const std::string& complaint) {
    // Not fmt::print, which throws where standard error is on a full volume too.
    std::fputs(fmt::format("leveret: {}\n", complaint).c_str(), stderr);
}

/// spdlog's own file throws where it cannot be written, and writes to a null pointer where it could not be opened again.
class FileSink final : public spdlog::sinks::base_sink<std::mutex> {
public:
    FileSink(LogFile file, bool json) : file_(std::move(file)), json_(json) {}

    void reopen() {
        const std::lock_guard lock{mutex_};
        file_.reopen();
    }

protected:
    void sink_it_(const spdlog::details::log_msg& message) override {
        spdlog::memory_buf_t text;
        if (const std::uint64_t missing = file_.missing()) {
            const std::string gap = fmt::format("{} lines are missing here", missing);
            spdlog::details::log_msg told = message;
            const std::string payload = json_ ? fmt::format("\"{}\"", gap) : gap;
            told.level = spdlog::level::warn;
            told.payload = payload;
            formatter_->format(told, text);
        }
        formatter_->format(message, text);
        file_.append({text.data(), text.size()});
    }
    void flush_() override {}

private:
    LogFile file_;
    bool json_;
};

}  // namespace

struct SpdlogSink::State {
    struct Output {
        spdlog::sink_ptr sink;
        LogLevel level = LogLevel::info;
        bool json = false;
    };

    void add(spdlog::sink_ptr sink, LogLevel level, bool json) {
        sink->set_formatter(std::make_unique<spdlog::pattern_formatter>(
            json ? kJsonPattern : kPattern, spdlog::pattern_time_type::utc));
        outputs.push_back({std::move(sink), level, json});
    }

    bool takes(const Output& output, LogLevel level) const {
        const int least = least_level.load(std::memory_order_relaxed);
        return static_cast<int>(level) >=
               (least == kAsConfigured ? static_cast<int>(output.level) : least);
    }

    static constexpr int kAsConfigured = -1;
    static constexpr int kNothing = static_cast<int>(LogLevel::critical) + 1;

    std::vector<Output> outputs;
    std::shared_ptr<FileSink> file;
    /// set_level()'s.
    std::atomic<int> least_level{kAsConfigured};
};

Result<std::unique_ptr<SpdlogSink>> SpdlogSink::open(const LogConfig& config) {
    auto state = std::make_unique<State>();
    if (config.console && config.console_level) {
        spdlog::sink_ptr console;
        if (config.console_to_stdout)
            console = std::make_shared<spdlog::sinks::stdout_sink_mt>();
        else
            console = std::make_shared<spdlog::sinks::stderr_sink_mt>();
        state->add(std::move(console), *config.console_level, config.console_json);
    }
    if (!config.file.empty() && config.file_level) {
        Result<LogFile> file = LogFile::open(config.file, complain);
        if (file.has_error())
            return Error{
                ErrorKind::invalid,
                fmt::format(
                    "log.file: cannot write to {}: {}",
                    config.file.string(),
                    file.error().message)};
        state->file = std::make_shared<FileSink>(std::move(*file), config.file_json);
        state->add(state->file, *config.file_level, config.file_json);
    }
    return std::unique_ptr<SpdlogSink>{new SpdlogSink{std::move(state)}};
}

SpdlogSink::SpdlogSink(std::unique_ptr<State> state) : state_(std::move(state)) {}
SpdlogSink::~SpdlogSink() = default;

std::chrono::microseconds SpdlogSink::now() const {
    return std::chrono::duration_cast<std::chrono::microseconds>(
        spdlog::log_clock::now().time_since_epoch());
}

void SpdlogSink::write_at(std::chrono::microseconds time, LogLevel level, std::string_view line) {
    const spdlog::log_clock::time_point when(time);
    const spdlog::level::level_enum severity = level_of(level);
    std::string cleaned;
    const bool is_clean = is_log_text(line, kLogLineMax);
    if (!is_clean) cleaned = log_text(line, kLogLineMax);
    const std::string_view plain = is_clean ? line : cleaned;
    // JSON escapes what is text.
    const std::string_view quoted = is_utf8(line) && line.size() <= kLogLineMax ? line : plain;
    for (const State::Output& output : state_->outputs) {
        if (!state_->takes(output, level)) continue;
        std::string json;
        if (output.json) json = boost::json::serialize(boost::json::string{quoted});
        const std::string_view text = output.json ? std::string_view{json} : plain;
        output.sink->log({when, {}, "", severity, spdlog::string_view_t{text.data(), text.size()}});
        output.sink->flush();
    }
}

bool SpdlogSink::enabled(LogLevel level) const {
    for (const State::Output& output : state_->outputs)
        if (state_->takes(output, level)) return true;
    return false;
}

void SpdlogSink::set_level(std::optional<LogLevel> level) {
    state_->least_level = level ? static_cast<int>(*level) : State::kNothing;
}

void SpdlogSink::reopen() {
    if (state_->file) state_->file->reopen();
}

}  // namespace lvt::broker
