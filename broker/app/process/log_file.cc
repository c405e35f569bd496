#include "broker/app/process/log_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

namespace lvt::broker {

namespace {

constexpr mode_t kLogFileMode = 0666;  // The umask applies.

}  // namespace

Result<LogFile> LogFile::open(std::filesystem::path path, Complain complain) {
    std::error_code ignored;  // Opening the file reports any error.
    std::filesystem::create_directories(path.parent_path(), ignored);
    LogFile file{std::move(path), std::move(complain)};
    if (const int error = file.open_path()) return Error{ErrorKind::io, std::strerror(error)};
    return file;
}

int LogFile::open_path() {
    OwnedFd file{::open(path_.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, kLogFileMode)};
    if (file.get() < 0) return errno;
    file_ = std::move(file);
    torn_ = false;
    return 0;
}

void LogFile::reopen() {
    const int error = open_path();
    if (error != 0 && !std::exchange(reopening_, true))
        complain_(
            fmt::format(
                "log.file: {} cannot be opened again: {}; the old file stays in use, and each line "
                "retries",
                path_.string(),
                std::strerror(error)));
    if (error == 0) reopening_ = false;
}

void LogFile::append(std::string_view line, std::string_view gap) {
    if (reopening_) reopen();
    std::string_view line_end = torn_ ? "\n" : "";
    int error = write(line_end);
    if (error == 0) error = write(gap);
    if (error == 0) error = write(line);
    if (error != 0) {
        if (missing_++ == 0)
            complain_(
                fmt::format(
                    "log.file: {}: {}; the broker continues without it, and each line retries",
                    path_.string(),
                    std::strerror(error)));
        return;
    }
    if (const std::uint64_t missed = std::exchange(missing_, 0))
        complain_(
            fmt::format(
                "log.file: {} is written again; {} lines are missing", path_.string(), missed));
}

int LogFile::write(std::string_view& text) {
    while (!text.empty()) {
        const ssize_t written = ::write(file_.get(), text.data(), text.size());
        if (written < 0 && errno == EINTR) continue;
        if (written < 0) return errno;
        if (written > 0) torn_ = text[static_cast<std::size_t>(written) - 1] != '\n';
        text.remove_prefix(static_cast<std::size_t>(written));
    }
    return 0;
}

}  // namespace lvt::broker
