#include "broker/config/host/text_file.h"

#include "protocol/base/clock.h"
#include "protocol/base/owned_fd.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

namespace lvt::broker {

namespace {

constexpr std::size_t kReadAtOnce = 64 * 1024;

const char* kind_of(mode_t mode) {
    if (S_ISFIFO(mode)) return "a pipe";
    if (S_ISSOCK(mode)) return "a socket";
    return S_ISREG(mode) ? "a file" : "a device";
}

}  // namespace

Result<std::string> read_text_file(
    const std::filesystem::path& path, std::size_t size_max, Milliseconds patience) {
    const auto failed = [&path] {
        return Error{
            errno == ENOENT ? ErrorKind::not_found : ErrorKind::io,
            fmt::format("{}: {}", path.string(), std::strerror(errno))};
    };
    // Else a pipe that nobody writes to is not even opened.
    const OwnedFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY));
    struct stat facts {};
    if (file.get() < 0 || ::fstat(file.get(), &facts) != 0) return failed();
    const char* const kind = kind_of(facts.st_mode);
    if (S_ISREG(facts.st_mode) && static_cast<std::uint64_t>(facts.st_size) > size_max)
        return Error{
            ErrorKind::invalid,
            fmt::format(
                "{}: {} of {} bytes, above the limit of {} bytes",
                path.string(),
                kind,
                facts.st_size,
                size_max)};
    const SystemClock clock;
    const Milliseconds deadline = clock.now().monotonic + patience;
    std::string text;
    std::string buffer(S_ISREG(facts.st_mode) ? 4096 : kReadAtOnce, '\0');
    for (;;) {
        if (!S_ISREG(facts.st_mode)) {
            const Milliseconds left = deadline - clock.now().monotonic;
            pollfd ready{file.get(), POLLIN, 0};
            const int events =
                left.count() > 0 ? ::poll(&ready, 1, static_cast<int>(left.count())) : 0;
            if (events < 0 && errno != EINTR) return failed();
            if (events == 0)
                return Error{
                    ErrorKind::io,
                    fmt::format(
                        "{}: {} that did not end within {} ms",
                        path.string(),
                        kind,
                        patience.count())};
        }
        const ssize_t size = ::read(file.get(), buffer.data(), buffer.size());
        if (size < 0 && (errno == EINTR || errno == EAGAIN)) continue;
        if (size < 0) return failed();
        if (size == 0) break;
        text.append(buffer, 0, static_cast<std::size_t>(size));
        if (text.size() > size_max)
            return Error{
                ErrorKind::invalid,
                fmt::format(
                    "{}: {} with more than the limit of {} bytes", path.string(), kind, size_max)};
    }
    return text;
}

}  // namespace lvt::broker
