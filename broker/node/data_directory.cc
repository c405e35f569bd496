#include "broker/node/data_directory.h"

#include "broker/config/host/port_owner.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

namespace lvt::broker {

namespace {

namespace fs = std::filesystem;

/// Returns an empty string if this process has the access that a broker needs, or if `path` does
/// not exist. `missing` is the data directory if it has to be created below `path`, and otherwise
/// empty.
std::string fault_at(const fs::path& path, const fs::path& missing = {}) {
    struct stat status{};
    const bool seen = ::stat(path.c_str(), &status) == 0;
    if (!seen && errno == ENOENT) return {};
    const int wanted = R_OK | W_OK | (S_ISDIR(status.st_mode) ? X_OK : 0);
    if (::faccessat(AT_FDCWD, path.c_str(), wanted, AT_EACCESS) == 0) return {};
    const int reason = errno;
    std::string text = fmt::format("cannot write to {}: {}", path.string(), std::strerror(reason));
    const uid_t self = ::geteuid();
    if (reason == EACCES && !missing.empty())
        text += fmt::format(
            ". {0} does not exist: create it for this user (sudo install -d -o {1} {0}), or name "
            "another directory with --data-dir",
            missing.string(),
            self);
    else if (seen && reason == EACCES && status.st_uid != self)
        text += fmt::format(
            ". It belongs to user {}, and this process runs as {}: start it as the owner, or "
            "change the owner (chown -R)",
            user_text(status.st_uid),
            user_text(self));
    return text;
}

}  // namespace

Result<void> check_data_directory(const fs::path& directory) {
    if (directory.empty()) return {};
    // A missing directory will be created in its nearest existing parent.
    fs::path there = fs::absolute(directory);
    std::error_code error;
    while (!fs::exists(there, error) && !error && there.has_relative_path())
        there = there.parent_path();
    // An error means that a parent cannot be searched, so the directory may well exist.
    const bool is_missing = there != fs::absolute(directory) && !error;
    std::string fault = fault_at(there, is_missing ? directory : fs::path());
    for (const char* const part : {"lock", "journal", "store"})
        if (fault.empty()) fault = fault_at(directory / part);
    if (fault.empty()) return {};
    return Error{ErrorKind::invalid, "data_dir: " + fault};
}

}  // namespace lvt::broker
