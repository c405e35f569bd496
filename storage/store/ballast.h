// Ballast reserves disk space in a file without content. It releases the space in pieces when the
// disk is full, and reserves it again when there is enough. The file starts small and grows with
// the data. Empty files beside it reserve inodes for a start.
#pragma once

#include "protocol/base/log_sink.h"
#include "storage/fs.h"

#include <algorithm>
#include <atomic>
#include <mutex>

namespace lvt::storage {

/// Any thread may use it.
class Ballast {
public:
    static constexpr std::uint64_t kInitialBytes = 16 << 20;

    /// `path` is the file and `bytes` its largest size, or 0 for none. `fs` and `log` must outlive
    /// it.
    Ballast(
        Fs& fs, Path path, std::uint64_t bytes, LogSink& log,
        std::uint64_t initial_bytes = kInitialBytes)
        : fs_(fs),
          path_(std::move(path)),
          bytes_(bytes),
          log_(log),
          wanted_(std::min(bytes, initial_bytes)) {}

    /// Takes over the file of an earlier process, and truncates it if it exceeds the largest size.
    Result<void> adopt();
    /// Frees reserved inodes if the volume has too few for a start, and otherwise reserves them.
    void balance_inodes();
    /// Counts data that the store has found or written. Returns true if fill() should now make the
    /// file larger. It does not block; only one thread at a time may call it.
    bool count_data(std::uint64_t bytes);
    /// Grows the file to its target size, if the disk has several times the missing space. It
    /// warns once if the file system reserves no blocks for the file.
    void fill();
    /// Reserves again what was released since adopt(), as far as there is space. It is used after
    /// an operation that needed the space only briefly.
    void regain();
    /// Releases about `bytes`, but keeps `rest`. Returns false if it can release nothing.
    bool give(std::uint64_t bytes, std::uint64_t rest = 0);
    /// Returns true if space was released and has not been fully reserved again.
    bool is_used() const;
    // These two do not block.
    std::uint64_t size() const { return size_; }
    std::uint64_t wanted_size() const { return wanted_; }

private:
    bool grow(std::uint64_t bytes);

    Fs& fs_;
    const Path path_;
    const std::uint64_t bytes_;
    LogSink& log_;
    /// fill() aims for this size, which never decreases.
    std::atomic<std::uint64_t> wanted_;
    std::uint64_t data_bytes_ = 0;
    /// The core's thread reads it, and must not wait for the file.
    std::atomic<bool> used_{false};

    mutable std::mutex mutex_;
    // mutex_ guards changes of the following members.
    std::atomic<std::uint64_t> size_{0};
    std::uint64_t adopted_ = 0;
    bool has_warned_ = false;
};

}  // namespace lvt::storage
