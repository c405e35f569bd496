// LogFile appends lines to a file whose volume may be full, read-only or unmounted. No error of the
// file stops the broker.
#pragma once

#include "protocol/base/owned_fd.h"
#include "protocol/base/result.h"

#include <cstdint>
#include <filesystem>
#include <functional>
#include <string>
#include <string_view>

namespace lvt::broker {

/// Only one thread at a time may use it.
class LogFile {
public:
    /// Is called once when writes begin to fail, with the reason, and once when they succeed again.
    using Complain = std::function<void(const std::string& complaint)>;

    /// Creates the file's directory if necessary. The error's text does not contain the path.
    [[nodiscard]] static Result<LogFile> open(std::filesystem::path path, Complain complain);

    /// Writes one line, which ends with a newline, or counts it as missing. `gap` is a notice about
    /// the missing lines. It is written first, and is never counted.
    void append(std::string_view line, std::string_view gap = {});
    /// Opens the path again, for log rotation. If that fails, the old file stays in use, and each
    /// line retries.
    void reopen();

    /// Returns the number of lines that were lost since the last successful write.
    std::uint64_t missing() const { return missing_; }

private:
    LogFile(std::filesystem::path path, Complain complain)
        : path_(std::move(path)), complain_(std::move(complain)) {}

    /// Returns 0 or errno.
    int open_path();
    /// Returns 0 or errno, and leaves the unwritten rest in `text`.
    int write(std::string_view& text);

    std::filesystem::path path_;
    Complain complain_;
    OwnedFd file_;
    bool reopening_ = false;
    /// The last line was written in part.
    bool torn_ = false;
    std::uint64_t missing_ = 0;
};

}  // namespace lvt::broker
