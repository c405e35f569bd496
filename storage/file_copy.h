// Copies a file of a store, for a backup or from one.
#pragma once

#include "storage/fs.h"

#include <cstdint>
#include <functional>

namespace lvt::storage {

struct FileCopy {
    Path from;
    Path to;
    /// It is called before each step, and its error ends the copy.
    std::function<Result<void>()> check_cancelled;
    /// The caller verifies the copy, so a bad block is copied as wrong bytes. Otherwise it is
    /// reported as `corrupt`.
    bool is_verified = false;
    std::uint64_t bytes_max = UINT64_MAX;
};

/// The content of the copy is durable on return, but its name is not.
[[nodiscard]] Result<void> copy_file(Fs& fs, const FileCopy& copy);

}  // namespace lvt::storage
