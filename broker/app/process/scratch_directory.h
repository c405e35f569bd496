// A new directory for temporary files, which is removed with all its contents.
#pragma once

#include "protocol/base/result.h"

#include <fmt/format.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <string>

namespace lvt::broker {

class ScratchDirectory {
public:
    ScratchDirectory() = default;
    ScratchDirectory(const ScratchDirectory&) = delete;
    ScratchDirectory& operator=(const ScratchDirectory&) = delete;
    ~ScratchDirectory() {
        std::error_code ignored;
        if (!path_.empty()) std::filesystem::remove_all(path_, ignored);
    }

    /// Creates it in `parent`, or if that is empty, in TMPDIR or /tmp.
    [[nodiscard]] Result<void> create(std::filesystem::path parent = {}) {
        std::error_code error;
        if (parent.empty()) parent = std::filesystem::temp_directory_path(error);
        if (error) parent = "/tmp";
        std::string name = (parent / "leveret-XXXXXX").string();
        if (::mkdtemp(name.data()) == nullptr)
            return Error{
                ErrorKind::io,
                fmt::format("cannot write to {}: {}", parent.string(), std::strerror(errno))};
        path_ = name;
        return {};
    }
    const std::filesystem::path& path() const { return path_; }

private:
    std::filesystem::path path_;
};

}  // namespace lvt::broker
