// PatientFiles: RocksDB's files on a disk that may be full. RocksDB is not told where it could not go on by itself: what it has to write waits
// for room, as on a slow disk. What it can do without for now fails.
#pragma once

#include "storage/fs.h"

#include <rocksdb/file_system.h>

#include <atomic>
#include <functional>
#include <mutex>
#include <set>
#include <thread>

namespace lvt::storage {

/// Tries again until `try_again` has found room; false: the store stops. `refusal` is what the disk said. Any thread of RocksDB's.
using WaitForRoom =
    std::function<bool(const std::string& refusal, const std::function<bool()>& try_again)>;

class PatientFiles final : public rocksdb::FileSystemWrapper {
public:
    /// Of the database in `dir`, which is opened by this thread.
    PatientFiles(const std::shared_ptr<rocksdb::FileSystem>& files, Path dir, WaitForRoom wait);

    /// It is open. Until then who opens it hears of a full disk, and makes room.
    void set_opened() { opener_ = std::thread::id(); }
    /// A compaction is about to make this file. It fails on a full disk, which gives back what it has taken.
    void add_compacted(const std::string& name);

    const char* Name() const override { return "leveret.patient"; }
    rocksdb::IOStatus NewWritableFile(
        const std::string& name, const rocksdb::FileOptions& options,
        std::unique_ptr<rocksdb::FSWritableFile>* out, rocksdb::IODebugContext* debug) override;
    rocksdb::IOStatus CreateDirIfMissing(
        const std::string& name, const rocksdb::IOOptions& options,
        rocksdb::IODebugContext* debug) override;
    rocksdb::IOStatus RenameFile(
        const std::string& from, const std::string& to, const rocksdb::IOOptions& options,
        rocksdb::IODebugContext* debug) override;

    /// The operation's status when there is room for it.
    rocksdb::IOStatus insist(const std::function<rocksdb::IOStatus()>& operation) const;
    /// Of a sync: one that finds no room has lost pages, as any that fails.
    rocksdb::IOStatus judge_sync(rocksdb::IOStatus status) const;

private:
    bool is_opening() const { return opener_.load() == std::this_thread::get_id(); }
    /// RocksDB cannot go on without it.
    bool is_needed(const std::string& name);

    const Path dir_;
    const WaitForRoom wait_;
    std::atomic<std::thread::id> opener_;
    std::mutex mutex_;
    /// Guarded by mutex_.
    std::set<std::string> compacted_;
};

}  // namespace lvt::storage
