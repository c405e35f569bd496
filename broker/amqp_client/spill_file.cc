#include "broker/amqp_client/spill_file.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>

namespace lvt::broker {

namespace {

/// A file of this size gets a successor, so that its space is freed although the link keeps waiting.
constexpr std::uint64_t kSpillFileBytes = 16 * 1024 * 1024;
/// This much of the volume, or a quarter of it, stays free.
constexpr std::uint64_t kSparedDiskBytes = 512 * 1024 * 1024;
constexpr std::uint64_t kSparedDiskDivisor = 4;
/// A volume with this much room above the alarm is never crowded.
constexpr std::uint64_t kCrowdedFreeBytes = 1024 * 1024 * 1024;

OwnedFd open_unnamed(const std::string& directory) {
    const int fd = ::open(directory.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (fd >= 0) return OwnedFd(fd);
    // Some file systems lack O_TMPFILE.
    std::string name = directory + "/link.XXXXXX";
    OwnedFd named(::mkostemp(name.data(), O_CLOEXEC));
    if (named.get() >= 0) ::unlink(name.c_str());
    return named;
}

/// Spilled bytes must not raise the disk alarm, which would block the links that free them.
bool has_disk_room(const SpillPlace& place, std::uint64_t bytes) {
    const std::optional<Volume> volume = place.volume();
    // A file system that reports no size has no limit, or fails the write.
    if (!volume) return true;
    const std::uint64_t spared =
        std::min(kSparedDiskBytes, volume->total_bytes / kSparedDiskDivisor);
    return volume->free_bytes >= bytes + std::max(spared, place.alarm_bytes + spared / 8);
}

/// Repeats pread() or pwrite() until all bytes are done.
template <class Call, class Byte>
bool complete_io(Call call, const OwnedFd& file, Byte* data, std::size_t size, std::uint64_t at) {
    for (std::size_t done = 0; done < size;) {
        const ssize_t part =
            call(file.get(), data + done, size - done, static_cast<off_t>(at + done));
        if (part == 0 || (part < 0 && errno != EINTR)) return false;
        done += static_cast<std::size_t>(std::max<ssize_t>(part, 0));
    }
    return true;
}

bool has_less_free(const SpillPlace& place, std::uint64_t bytes) {
    const std::optional<Volume> volume = place.volume();
    return volume && volume->free_bytes < bytes;
}

}  // namespace

std::optional<Volume> SpillPlace::volume() const {
    if (measure_stated && !stated) stated = measure_stated();
    if (stated)
        return Volume{
            stated->total_bytes, stated->free_bytes - std::min(stated->free_bytes, used_bytes)};
    const Result<Volume> found = volume_of(directory);
    if (found.has_error() || found->total_bytes == 0) return std::nullopt;
    return *found;
}

bool SpillPlace::is_short() const { return has_less_free(*this, alarm_bytes); }

void SpillPlace::measure() {
    stated.reset();
    used_bytes = 0;
    for (const auto& one : files) {
        struct stat status{};
        if (const auto file = one.lock(); file && ::fstat(file->get(), &status) == 0)
            used_bytes += static_cast<std::uint64_t>(status.st_size);
    }
    is_crowded = allowance_bytes > 0 && used_bytes > allowance_bytes / 2 &&
                 has_less_free(*this, alarm_bytes + kCrowdedFreeBytes);
}

std::optional<Bytes> SpilledBytes::read() const {
    Bytes bytes(size, '\0');
    if (!complete_io(::pread, *file, bytes.data(), bytes.size(), offset) ||
        std::hash<ByteView>()(bytes) != hash)
        return std::nullopt;
    return bytes;
}

std::shared_ptr<const SpilledBytes> SpillFile::write(ByteView bytes) {
    if (place_.directory.empty()) return nullptr;
    std::shared_ptr<const OwnedFd> file = file_.lock();
    if (!file || end_ >= kSpillFileBytes) {
        OwnedFd opened = open_unnamed(place_.directory);
        if (opened.get() < 0) return fail(std::strerror(errno));
        file_ = file = std::make_shared<const OwnedFd>(std::move(opened));
        end_ = 0;
        std::erase_if(place_.files, [](const auto& one) { return one.expired(); });
        place_.files.push_back(file_);
    }
    if (!has_disk_room(place_, bytes.size())) return fail("the disk is nearly full");
    if (!complete_io(::pwrite, *file, bytes.data(), bytes.size(), end_))
        return fail(std::strerror(errno));
    place_.error.clear();
    place_.used_bytes += bytes.size();
    const std::uint64_t offset = std::exchange(end_, end_ + bytes.size());
    return std::make_shared<const SpilledBytes>(
        SpilledBytes{std::move(file), offset, bytes.size(), std::hash<ByteView>()(bytes)});
}

std::shared_ptr<const SpilledBytes> SpillFile::fail(const std::string& reason) {
    place_.error = "cannot write to '" + place_.directory + "': " + reason;
    return nullptr;
}

}  // namespace lvt::broker
