#include "broker/links/drain/moved_record.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

namespace lvt::broker {

struct MovedRecord::File {
    char magic[8];
    std::uint64_t open;
    /// It is set if the machine failed after the last clear(), so that fingerprints may be missing.
    std::uint64_t unsure;
    std::uint64_t count;
    char boot_id[40];
    std::uint64_t fingerprints[kEntries];
};

namespace {

constexpr char kRecordMagic[8] = {'L', 'V', 'T', 'M', 'O', 'V', 'E', '1'};

Error record_error(const std::filesystem::path& file) {
    return Error{ErrorKind::io, fmt::format("{}: {}", file.string(), std::strerror(errno))};
}

}  // namespace

Result<MovedRecord> MovedRecord::open(const std::filesystem::path& file, ByteView boot_id) {
    OwnedFd descriptor(::open(file.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
    if (descriptor.get() < 0) return record_error(file);
    if (::flock(descriptor.get(), LOCK_EX | LOCK_NB) != 0) {
        return Error{
            ErrorKind::invalid,
            "another drain from the same broker is running; wait for it, or stop it"};
    }
    // Root may run the drain, and the broker's own user the next one.
    struct stat directory{};
    if (::stat(file.parent_path().c_str(), &directory) == 0 && ::geteuid() == 0 &&
        ::fchown(descriptor.get(), directory.st_uid, directory.st_gid) != 0)
        return record_error(file);
    // The space is reserved now, because a write to mapped memory reports a full disk by SIGBUS.
    if (const int code = ::posix_fallocate(descriptor.get(), 0, sizeof(File)); code != 0) {
        errno = code;
        return record_error(file);
    }
    void* const mapped =
        ::mmap(nullptr, sizeof(File), PROT_READ | PROT_WRITE, MAP_SHARED, descriptor.get(), 0);
    if (mapped == MAP_FAILED) return record_error(file);
    MovedRecord record(std::move(descriptor), static_cast<File*>(mapped));
    record.take_over(boot_id);
    const OwnedFd parent(::open(file.parent_path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (::msync(mapped, sizeof(File), MS_SYNC) != 0 || ::fsync(record.descriptor_.get()) != 0 ||
        ::fsync(parent.get()) != 0)
        return record_error(file);
    return record;
}

void MovedRecord::take_over(ByteView boot_id) {
    if (std::memcmp(file_->magic, kRecordMagic, sizeof kRecordMagic) != 0) {
        *file_ = File{};
        std::copy(std::begin(kRecordMagic), std::end(kRecordMagic), file_->magic);
    }
    char boot[sizeof file_->boot_id] = {};
    std::copy_n(boot_id.data(), std::min(boot_id.size(), sizeof boot), boot);
    was_interrupted_ = file_->open != 0;
    if (was_interrupted_) {
        if (std::memcmp(boot, file_->boot_id, sizeof boot) != 0) file_->unsure = 1;
        for (std::uint64_t i = 0; i < std::min(file_->count, kEntries); ++i)
            ++before_[file_->fingerprints[i]];
    }
    std::copy(std::begin(boot), std::end(boot), file_->boot_id);
    file_->open = 1;
}

MovedRecord::MovedRecord(MovedRecord&& other) noexcept
    : descriptor_(std::move(other.descriptor_)),
      file_(std::exchange(other.file_, nullptr)),
      was_interrupted_(other.was_interrupted_),
      before_(std::move(other.before_)) {}

MovedRecord::~MovedRecord() {
    if (file_) ::munmap(file_, sizeof(File));
}

bool MovedRecord::may_come_twice(std::uint64_t fingerprint, bool redelivered, std::uint64_t place) {
    const auto found = before_.find(fingerprint);
    if (found != before_.end()) {
        if (--found->second == 0) before_.erase(found);
        return true;
    }
    return file_->unsure != 0 && (redelivered || place < kEntries);
}

void MovedRecord::add(std::uint64_t fingerprint) {
    file_->fingerprints[file_->count % kEntries] = fingerprint;
    ++file_->count;
}

void MovedRecord::clear() {
    before_.clear();
    file_->open = file_->unsure = file_->count = 0;
}

}  // namespace lvt::broker
