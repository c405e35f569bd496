#include "storage/posix_fs.h"

#include "storage/bad_blocks.h"
#include "storage/descriptors.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <system_error>
#include <utility>

namespace lvt::storage {
namespace {

Error failed(const char* verb, const Path& path, int error) {
    ErrorKind kind = ErrorKind::io;
    if (error == ENOSPC || error == EDQUOT) kind = ErrorKind::no_space;
    if (error == ENOENT) kind = ErrorKind::not_found;
    return Error{
        kind,
        std::string("cannot ") + verb + " " + path.string() + ": " +
            std::generic_category().message(error)};
}

constexpr std::size_t kPartsAtOnce = 64;

/// Calls again what a signal interrupted.
template <class Call>
auto uninterrupted(Call call) {
    auto answer = call();
    while (answer < 0 && errno == EINTR) answer = call();
    return answer;
}

int open_path(const Path& path, int flags) {
    return uninterrupted([&] { return ::open(path.c_str(), flags | O_CLOEXEC, 0640); });
}

class PosixFile final : public File {
public:
    PosixFile(int descriptor, Path path) : descriptor_(descriptor), path_(std::move(path)) {}
    ~PosixFile() override { ::close(descriptor_); }
    PosixFile(const PosixFile&) = delete;
    PosixFile& operator=(const PosixFile&) = delete;

    Result<std::size_t> read(std::uint64_t offset, char* to, std::size_t size) override {
        std::size_t done = 0;
        while (done < size) {
            const ssize_t got = read_once(offset + done, to + done, size - done);
            if (got < 0 && suggests_bad_block(errno)) return reread(offset, {to, size});
            if (got < 0) return failed("read", path_, errno);
            if (got == 0) break;
            done += static_cast<std::size_t>(got);
        }
        return done;
    }

    Result<void> write(std::uint64_t offset, ByteView bytes) override {
        const int error = write_all(offset, bytes);
        if (error == 0) return {};
        const bool has_whole_blocks = offset % kBlockBytes == 0 && bytes.size() % kBlockBytes == 0;
        if (has_whole_blocks || !suggests_bad_block(error)) return failed("write", path_, error);
        LVT_TRY_ASSIGN(const std::uint64_t old_size, size());
        return replace_blocks(offset, bytes, std::max(old_size, offset + bytes.size()));
    }

    Result<void> write_parts(std::uint64_t offset, std::span<const ByteView> parts) override {
        std::array<iovec, kPartsAtOnce> vectors;
        while (!parts.empty()) {
            const std::size_t count = std::min(parts.size(), vectors.size());
            std::size_t bytes = 0;
            for (std::size_t i = 0; i < count; ++i) {
                vectors[i] = {const_cast<char*>(parts[i].data()), parts[i].size()};
                bytes += parts[i].size();
            }
            const ssize_t put = transfer([&] {
                return ::pwritev(
                    descriptor_,
                    vectors.data(),
                    static_cast<int>(count),
                    static_cast<off_t>(offset));
            });
            // After a failed or short write, the single parts tell what is wrong.
            if (std::cmp_less(put, bytes)) return File::write_parts(offset, parts);
            offset += bytes;
            parts = parts.subspan(count);
        }
        return {};
    }

    // A sync that was interrupted by a signal is not tried again either: what it did before is unknown.
    Result<void> sync_data() override {
        if (::fdatasync(descriptor_) != 0) return failed("sync", path_, errno);
        return {};
    }

    Result<void> sync() override {
        if (::fsync(descriptor_) != 0) return failed("sync", path_, errno);
        return {};
    }

    Result<void> allocate(std::uint64_t size) override {
        const auto length = static_cast<off_t>(size);
        if (uninterrupted([&] { return ::fallocate(descriptor_, 0, 0, length); }) == 0) return {};
        // Not posix_fallocate: where the file system cannot do it, that one writes to every block.
        if (errno != EOPNOTSUPP && errno != ENOSYS) return failed("allocate", path_, errno);
        LVT_TRY_ASSIGN(const std::uint64_t now, this->size());
        return now < size ? truncate(size) : Result<void>();
    }

    Result<void> truncate(std::uint64_t size) override {
        const int error = resize(size);
        if (error == 0) return {};
        // The kernel zeroes the rest of the last block, which is a write to a part of it.
        if (suggests_bad_block(error)) return replace_blocks(size, {}, size);
        return failed("truncate", path_, error);
    }

    Result<void> release(std::uint64_t offset, std::uint64_t size) override {
        const auto punch = [&] {
            return ::fallocate(
                descriptor_,
                FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                static_cast<off_t>(offset),
                static_cast<off_t>(size));
        };
        if (uninterrupted(punch) == 0 || errno == EOPNOTSUPP || errno == ENOSYS) return {};
        return failed("release", path_, errno);
    }

    Result<std::uint64_t> size() override {
        struct stat status {};
        if (::fstat(descriptor_, &status) != 0) return failed("stat", path_, errno);
        return static_cast<std::uint64_t>(status.st_size);
    }

    Result<std::uint64_t> occupied_bytes() override {
        struct stat status {};
        if (::fstat(descriptor_, &status) != 0) return failed("stat", path_, errno);
        return static_cast<std::uint64_t>(status.st_blocks) * S_BLKSIZE;
    }

    bool bypass_cache(bool wanted) override {
        const int flags = ::fcntl(descriptor_, F_GETFL);
        if (flags < 0) return false;
        const int changed = wanted ? flags | O_DIRECT : flags & ~O_DIRECT;
        return ((::fcntl(descriptor_, F_SETFL, changed) == 0 ? changed : flags) & O_DIRECT) != 0;
    }

private:
    ssize_t read_once(std::uint64_t offset, char* to, std::size_t size) {
        return transfer([&] { return ::pread(descriptor_, to, size, static_cast<off_t>(offset)); });
    }

    /// Returns 0 or an errno.
    int write_all(std::uint64_t offset, ByteView bytes) {
        while (!bytes.empty()) {
            const ssize_t put = transfer([&] {
                return ::pwrite(
                    descriptor_, bytes.data(), bytes.size(), static_cast<off_t>(offset));
            });
            if (put < 0) return errno;
            bytes.remove_prefix(static_cast<std::size_t>(put));
            offset += static_cast<std::uint64_t>(put);
        }
        return 0;
    }

    /// Returns 0 or an errno.
    int resize(std::uint64_t size) const {
        const auto length = static_cast<off_t>(size);
        return uninterrupted([&] { return ::ftruncate(descriptor_, length); }) == 0 ? 0 : errno;
    }

    /// Repeats a read without the page cache, in which a bad block also fails its neighbours.
    Result<std::size_t> reread(std::uint64_t offset, std::span<char> to) {
        // A file system that has shut down fails here, so its files are not taken for damaged.
        const int descriptor = open_path(path_, O_RDONLY);
        if (descriptor < 0) return failed("read", path_, errno);
        PosixFile direct(descriptor, path_);
        direct.bypass_cache(true);
        LVT_TRY_ASSIGN(const std::uint64_t end, size());
        to = to.first(std::min<std::size_t>(to.size(), end - std::min(end, offset)));
        LVT_TRY(reread_blocks(path_, offset, to, [&](std::uint64_t at, char* block) {
            return direct.read_once(at, block, kBlockBytes) < 0 ? errno : 0;
        }));
        return to.size();
    }

    /// Writes the bytes as whole blocks, and sets the file's size. The kernel must read a block to
    /// change a part of it, so this is the only way to write to a bad one.
    Result<void> replace_blocks(std::uint64_t offset, ByteView bytes, std::uint64_t file_size) {
        const std::uint64_t end = offset + bytes.size();
        const std::size_t before = offset % kBlockBytes;
        const std::size_t after = (kBlockBytes - end % kBlockBytes) % kBlockBytes;
        Bytes blocks = Bytes(before, '\0').append(bytes).append(after, '\0');
        LVT_TRY(read_past_damage(*this, offset - before, std::span(blocks).first(before)));
        LVT_TRY(read_past_damage(*this, end, std::span(blocks).last(after)));
        int error = write_all(offset - before, blocks);
        // The later blocks go first, because they may share a page of the cache with this one.
        if (error == 0 && file_size < end + after) error = resize(end + after);
        if (error == 0 && file_size <= end + after) error = resize(file_size);
        if (error != 0) return failed("write", path_, error);
        return {};
    }

    /// A file system may accept O_DIRECT and then refuse each transfer, because its blocks are larger than ours.
    template <class Call>
    ssize_t transfer(Call call) {
        const ssize_t answer = uninterrupted(call);
        if (answer >= 0 || errno != EINVAL) return answer;
        bypass_cache(false);
        return uninterrupted(call);
    }

    int descriptor_;
    Path path_;
};

class PosixLock final : public FileLock {
public:
    explicit PosixLock(int descriptor) : descriptor_(descriptor) {}
    ~PosixLock() override {
        // A forked child shares the lock, and would keep it after the close.
        ::flock(descriptor_, LOCK_UN);
        ::close(descriptor_);
    }
    PosixLock(const PosixLock&) = delete;
    PosixLock& operator=(const PosixLock&) = delete;

private:
    int descriptor_;
};

}  // namespace

int PosixFs::with_descriptor(const std::function<int()>& call) const {
    int error = 0;
    open_with_retries([&] {
        error = call();
        return (error == EMFILE || error == ENFILE) && std::this_thread::get_id() != creator_;
    });
    return error;
}

Result<int> PosixFs::open_descriptor(const Path& path, int flags) const {
    int descriptor = -1;
    const int error = with_descriptor([&] {
        descriptor = open_path(path, flags);
        return descriptor < 0 ? errno : 0;
    });
    if (error != 0) return failed("open", path, error);
    return descriptor;
}

Result<std::unique_ptr<File>> PosixFs::open(const Path& path, OpenMode mode) {
    int flags = mode == OpenMode::read ? O_RDONLY : O_RDWR;
    if (mode == OpenMode::create) flags |= O_CREAT | O_TRUNC;
    LVT_TRY_ASSIGN(const int descriptor, open_descriptor(path, flags));
    return std::unique_ptr<File>(new PosixFile(descriptor, path));
}

Result<bool> PosixFs::exists(const Path& path) {
    struct stat status {};
    if (::stat(path.c_str(), &status) == 0) return true;
    if (errno == ENOENT || errno == ENOTDIR) return false;
    return failed("stat", path, errno);
}

Result<void> PosixFs::rename(const Path& from, const Path& to) {
    if (::rename(from.c_str(), to.c_str()) != 0) return failed("rename", from, errno);
    return {};
}

Result<void> PosixFs::remove(const Path& path) {
    if (::unlink(path.c_str()) != 0) return failed("remove", path, errno);
    return {};
}

Result<std::vector<std::string>> PosixFs::list(const Path& directory) {
    std::error_code error;
    std::vector<std::string> names;
    std::filesystem::directory_iterator at;
    with_descriptor([&] {
        at = std::filesystem::directory_iterator(directory, error);
        return error.value();
    });
    for (; !error && at != std::filesystem::directory_iterator(); at.increment(error))
        names.push_back(at->path().filename().string());
    if (error) return failed("list", directory, error.value());
    std::sort(names.begin(), names.end());
    return names;
}

Result<void> PosixFs::make_directory(const Path& directory) {
    const Path parent = directory.parent_path();
    if (::mkdir(directory.c_str(), 0750) == 0) return sync_directory(parent.empty() ? "." : parent);
    if (errno == ENOENT && !parent.empty() && parent != directory) {
        LVT_TRY(make_directory(parent));
        if (::mkdir(directory.c_str(), 0750) == 0) return sync_directory(parent);
    }
    std::error_code error;
    if (errno == EEXIST && std::filesystem::is_directory(directory, error)) return {};
    return failed("make the directory", directory, errno);
}

Result<void> PosixFs::sync_directory(const Path& directory) {
    int descriptor = -1;
    const int refusal = with_descriptor([&] {
        descriptor = open_path(directory, O_RDONLY | O_DIRECTORY);
        return descriptor < 0 ? errno : 0;
    });
    // A directory that cannot be listed cannot be synced. It is the parent of one of ours, whose
    // name ext4, XFS and btrfs make durable with the first sync of that directory itself.
    if (refusal == EACCES) return {};
    if (refusal != 0) return failed("open", directory, refusal);
    const int error = ::fsync(descriptor) == 0 ? 0 : errno;
    ::close(descriptor);
    // Some network file systems cannot sync a directory; there its changes are synchronous.
    if (error != 0 && error != EINVAL) return failed("sync", directory, error);
    return {};
}

Result<std::uint64_t> PosixFs::free_bytes(const Path& directory) {
    struct statvfs status {};
    if (::statvfs(directory.c_str(), &status) != 0)
        return failed("ask for the free space of", directory, errno);
    if (status.f_blocks == 0)
        return Error{
            ErrorKind::unsupported, "the volume of " + directory.string() + " has no size"};
    return static_cast<std::uint64_t>(status.f_bavail) * status.f_frsize;
}

std::uint64_t PosixFs::occupied_bytes(const Path& directory) {
    std::uint64_t bytes = 0;
    std::error_code error;
    // A file or a directory that is removed meanwhile counts as empty.
    for (std::filesystem::directory_iterator entry(directory, error), end; !error && entry != end;
         entry.increment(error)) {
        struct stat status {};
        if (::lstat(entry->path().c_str(), &status) != 0) continue;
        bytes += static_cast<std::uint64_t>(status.st_blocks) * S_BLKSIZE;
        if (S_ISDIR(status.st_mode)) bytes += occupied_bytes(entry->path());
    }
    return bytes;
}

std::optional<std::uint64_t> PosixFs::free_inodes(const Path& directory) {
    struct statvfs status {};
    if (::statvfs(directory.c_str(), &status) != 0 || status.f_files == 0) return std::nullopt;
    return status.f_favail;
}

Result<std::unique_ptr<FileLock>> PosixFs::lock(const Path& path) {
    const int descriptor = open_path(path, O_RDWR | O_CREAT);
    if (descriptor < 0) return failed("open", path, errno);
    auto held = std::make_unique<PosixLock>(descriptor);
    if (uninterrupted([&] { return ::flock(descriptor, LOCK_EX | LOCK_NB); }) == 0)
        return std::unique_ptr<FileLock>(std::move(held));
    if (errno == EWOULDBLOCK) {
        return Error{
            ErrorKind::invalid,
            "the data directory " + path.parent_path().string() + " is in use by another broker (" +
                path.string() + " is locked)"};
    }
    return failed("lock", path, errno);
}

}  // namespace lvt::storage
