// Space to fall back on: a file of nothing, given back in pieces where the disk is full, and made whole again when there is room.
// It starts small and grows with the data. Empty files beside it reserve inodes for a start.
#pragma once

#include "protocol/base/log_sink.h"
#include "storage/fs.h"

#include <algorithm>
#include <atomic>
#include <mutex>

namespace lvt::storage {

/// Any thread.
class Ballast {
public:
    static constexpr std::uint64_t kInitialBytes = 16 << 20;

    /// `path` is the file and `bytes` its largest size; 0 = none. `fs` and `log` must outlive it.
    Ballast(Fs& fs, Path path, std::uint64_t bytes, LogSink& log)
        : fs_(fs),
          path_(std::move(path)),
          bytes_(bytes),
          log_(log),
          wanted_(std::min(bytes, kInitialBytes)) {}

    /// Takes over the file of an earlier process, and truncates it if it exceeds the largest size.
    Result<void> adopt();
    /// Frees reserved inodes if the volume has too few for a start, and otherwise reserves them.
    void balance_inodes();
    /// Counts data that the store has found or written. Returns true if fill() should now make the
    /// file larger. It does not block; only one thread at a time may call it.
    bool count_data(std::uint64_t bytes);
    /// Makes it whole, where the disk has several times that room.
    void fill();
    /// Takes up again what was given since adopt(), as far as there is room: for what needed it for a moment only.
    void regain();
    /// Frees about so many octets, but keeps `rest`. False where it has no more.
    bool give(std::uint64_t bytes, std::uint64_t rest = 0);
    /// Some of it was given, and it is not whole again.
    bool is_used() const;

private:
    bool grow(std::uint64_t bytes);

    Fs& fs_;
    const Path path_;
    const std::uint64_t bytes_;
    LogSink& log_;
    /// The size that fill() aims for. It never decreases.
    std::atomic<std::uint64_t> wanted_;
    std::uint64_t data_bytes_ = 0;

    mutable std::mutex mutex_;
    // Guarded by mutex_.
    std::uint64_t size_ = 0;
    std::uint64_t adopted_ = 0;
    bool used_ = false;
};

}  // namespace lvt::storage
