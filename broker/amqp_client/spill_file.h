// SpillFile keeps on disk what a waiting link would otherwise hold in memory.
//
// The files have no name, so they end with their last reader or with the process. They are never
// synced, because the source still has each message that is not acknowledged.
#pragma once

#include "broker/config/host/machine.h"
#include "protocol/base/bytes.h"
#include "protocol/base/owned_fd.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace lvt::broker {

/// Refers to bytes in a file, and keeps that open.
struct SpilledBytes {
    std::shared_ptr<const OwnedFd> file;
    std::uint64_t offset = 0;
    std::uint64_t size = 0;
    /// This is std::hash of the bytes.
    std::size_t hash = 0;

    /// Returns nothing if the bytes cannot be read, or have changed.
    [[nodiscard]] std::optional<Bytes> read() const;
};

/// All SpillFiles of an event loop share this.
struct SpillPlace {
    /// If it is empty, everything stays in memory.
    std::string directory;
    /// Returns the volume as `store.volume_size` limits it, where files without a name take no
    /// space. It is empty without that setting.
    std::function<Volume()> measure_stated;
    /// This caches its result until the next measure().
    mutable std::optional<Volume> stated;
    /// There may be a disk alarm when less than this is free.
    std::uint64_t alarm_bytes = 0;
    /// The disk alarm counts this much of the files as free space. 0 means that it watches no disk.
    std::uint64_t allowance_bytes = 0;
    /// This is the size of the files that are still open.
    std::uint64_t used_bytes = 0;
    /// The files have used half of their allowance, on a volume that is not far from the alarm.
    bool is_crowded = false;
    /// Says why the last write has failed. It is empty after a success.
    std::string error;
    std::vector<std::weak_ptr<const OwnedFd>> files;

    /// Returns nothing if the volume has no size.
    [[nodiscard]] std::optional<Volume> volume() const;
    /// Returns true if other files have grown so much that the spilled bytes should leave the disk.
    [[nodiscard]] bool is_short() const;
    /// Updates `used_bytes` and `is_crowded`.
    void measure();
};

class SpillFile {
public:
    /// `place` must outlive it.
    explicit SpillFile(SpillPlace& place) : place_(place) {}

    /// Returns null if the disk has no room or fails. The call blocks for the write.
    [[nodiscard]] std::shared_ptr<const SpilledBytes> write(ByteView bytes);

private:
    std::shared_ptr<const SpilledBytes> fail(const std::string& reason);

    SpillPlace& place_;
    std::weak_ptr<const OwnedFd> file_;
    std::uint64_t end_ = 0;
};

}  // namespace lvt::broker
