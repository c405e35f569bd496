// LogFile: lines appended to a file whose volume may be full, read-only or gone. Nothing that happens to it stops the broker.
#pragma once

#include "protocol/base/owned_fd.h"
#include "protocol/base/result.h"

#include <cstdint>
#include <filesystem>
#include <functional>
#include <string>
#include <string_view>

namespace lvt::broker {

/// One thread at a time.
class LogFile {
public:
    /// Told why lines are missing from now on, and when the file takes them again. Not once a line.
    using Complain = std::function<void(const std::string& complaint)>;

    /// Makes its directory where there is none. The error's text has no path.
    [[nodiscard]] static Result<LogFile> open(std::filesystem::path path, Complain complain);

    /// Writes one line, which ends with a newline, or counts it as missing. `gap` is a notice about
    /// the missing lines. It is written first, and is never counted.
    void append(std::string_view line, std::string_view gap = {});
    /// The file has been renamed, or will be: opens the path anew. Where that fails the old file goes on, and each line tries again.
    void reopen();

    /// Lines that are missing since the last one that was written.
    std::uint64_t missing() const { return missing_; }

private:
    LogFile(std::filesystem::path path, Complain complain)
        : path_(std::move(path)), complain_(std::move(complain)) {}

    /// 0, or errno.
    int open_path();
    /// The same. It leaves in `text` what is not written.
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
