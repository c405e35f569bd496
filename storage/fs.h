// The file-system seam: everything that storage does with files, so that a test can put a faulty disk below it.
//
// PosixFs (storage/posix_fs.h) is the real one. Errors carry the path and the operating system's words. All calls may block.
#pragma once

#include "protocol/base/bytes.h"
#include "protocol/base/result.h"

#include <algorithm>
#include <filesystem>
#include <memory>
#include <optional>
#include <span>
#include <vector>

namespace lvt::storage {

using Path = std::filesystem::path;

/// What a file that bypasses the page cache reads and writes at least.
inline constexpr std::size_t kBlockBytes = 4096;

/// An open file. Reads and writes at different places may run on different threads at once.
class File {
public:
    virtual ~File() = default;

    /// Octets [offset, offset + size) into `to`; fewer only at the end of the file. Answers how many.
    /// It returns `corrupt` for a bad block, and fills `to` all the same (storage/bad_blocks.h).
    virtual Result<std::size_t> read(std::uint64_t offset, char* to, std::size_t size) = 0;
    /// All of `bytes` or an error; after an error any part may have been written.
    virtual Result<void> write(std::uint64_t offset, ByteView bytes) = 0;
    /// The same of octets that follow each other.
    virtual Result<void> write_parts(std::uint64_t offset, std::span<const ByteView> parts) {
        for (const ByteView part : parts) {
            LVT_TRY(write(offset, part));
            offset += part.size();
        }
        return {};
    }
    /// Content and size are on the disk when it answers. After an error nobody knows: never try again.
    virtual Result<void> sync_data() = 0;
    /// The same with all attributes of the file.
    virtual Result<void> sync() = 0;
    /// Makes the file at least `size` octets long, zeros where nothing was written, and reserves the space where the file
    /// system can.
    virtual Result<void> allocate(std::uint64_t size) = 0;
    virtual Result<void> truncate(std::uint64_t size) = 0;
    /// Octets [offset, offset + size) are not needed any more and read as zeros; gives the space of whole blocks back where the file
    /// system can.
    virtual Result<void> release(std::uint64_t offset, std::uint64_t size) = 0;
    virtual Result<std::uint64_t> size() = 0;
    /// Returns the space that the file occupies on the disk, which holes do not count towards.
    virtual Result<std::uint64_t> occupied_bytes() { return size(); }
    /// From here on octets go between memory and disk without the page cache, or with it again. True where they do without: offsets, sizes and
    /// addresses must be multiples of kBlockBytes then. Syncs are needed as before. Nobody else may use the file during the call.
    virtual bool bypass_cache(bool /*wanted*/) { return false; }
};

/// Held as long as it lives.
class FileLock {
public:
    virtual ~FileLock() = default;
};

enum class OpenMode {
    read,      // must exist
    existing,  // must exist, read and write
    create,    // made, or emptied where it exists; read and write
};

class Fs {
public:
    virtual ~Fs() = default;

    virtual Result<std::unique_ptr<File>> open(const Path& path, OpenMode mode) = 0;
    virtual Result<bool> exists(const Path& path) = 0;
    /// Durable after sync_directory of the parent, as all changes of names. Replaces `to`.
    virtual Result<void> rename(const Path& from, const Path& to) = 0;
    virtual Result<void> remove(const Path& path) = 0;
    /// Names, sorted, without "." and "..".
    virtual Result<std::vector<std::string>> list(const Path& directory) = 0;
    /// Also its parents; fine where it exists.
    virtual Result<void> make_directory(const Path& directory) = 0;
    virtual Result<void> sync_directory(const Path& directory) = 0;
    /// What an unprivileged process may still write. `unsupported` if the volume has no size.
    virtual Result<std::uint64_t> free_bytes(const Path& directory) = 0;
    /// Returns the space that all files below the directory occupy.
    virtual std::uint64_t occupied_bytes(const Path& /*directory*/) { return 0; }
    /// Works like free_bytes() for a directory that may take at most `limit`, unless that is 0.
    Result<std::uint64_t> free_bytes_within(const Path& directory, std::uint64_t limit) {
        Result<std::uint64_t> free = free_bytes(directory);
        if (limit == 0) return free;
        const std::uint64_t left = limit - std::min(limit, occupied_bytes(directory));
        return free.has_value() ? std::min(*free, left) : left;
    }
    /// Returns how many more files can be created, or nothing if the volume reports no limit.
    virtual std::optional<std::uint64_t> free_inodes(const Path& /*directory*/) {
        return std::nullopt;
    }
    /// An exclusive lock that ends with the process; `invalid` where another one holds it.
    virtual Result<std::unique_ptr<FileLock>> lock(const Path& path) = 0;
};

}  // namespace lvt::storage
