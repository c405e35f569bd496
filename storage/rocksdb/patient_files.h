// PatientFiles is RocksDB's file system on a disk that may be full. It hides the errors from which
// RocksDB cannot recover: an essential write waits for space, as on a slow disk. Other writes fail.
#pragma once

#include "storage/fs.h"

#include <rocksdb/file_system.h>

#include <atomic>
#include <functional>
#include <mutex>
#include <optional>
#include <set>
#include <thread>

namespace lvt::storage {

/// Calls `try_again` until it succeeds, and returns false if the store stops first. `refusal` is
/// the disk's error. Any of RocksDB's threads may call it.
using WaitForSpace =
    std::function<bool(const std::string& refusal, const std::function<bool()>& try_again)>;

class PatientFiles final : public rocksdb::FileSystemWrapper {
public:
    /// Wraps the files of the database in `dir`. The calling thread must be the one that opens it.
    PatientFiles(const std::shared_ptr<rocksdb::FileSystem>& files, Path dir, WaitForSpace wait);

    /// Marks the database as open. Until then, the opening thread gets the errors of a full disk,
    /// and frees space itself.
    void set_opened() { opener_ = std::thread::id(); }
    /// Notes that a compaction is about to create this file. Its writes fail on a full disk, which
    /// frees the space that the compaction has taken.
    void add_compacted(const std::string& name);
    /// Until delete_kept_files(), tables and manifests stay although RocksDB deletes them.
    void keep_files() { kept_.emplace(); }
    void delete_kept_files();

    const char* Name() const override { return "leveret.patient"; }
    rocksdb::IOStatus NewWritableFile(
        const std::string& name, const rocksdb::FileOptions& options,
        std::unique_ptr<rocksdb::FSWritableFile>* out, rocksdb::IODebugContext* debug) override;
    rocksdb::IOStatus NewRandomAccessFile(
        const std::string& name, const rocksdb::FileOptions& options,
        std::unique_ptr<rocksdb::FSRandomAccessFile>* out, rocksdb::IODebugContext* debug) override;
    rocksdb::IOStatus CreateDirIfMissing(
        const std::string& name, const rocksdb::IOOptions& options,
        rocksdb::IODebugContext* debug) override;
    rocksdb::IOStatus DeleteFile(
        const std::string& name, const rocksdb::IOOptions& options,
        rocksdb::IODebugContext* debug) override;
    rocksdb::IOStatus RenameFile(
        const std::string& from, const std::string& to, const rocksdb::IOOptions& options,
        rocksdb::IODebugContext* debug) override;

    /// Repeats the operation until the disk has space for it, and returns its status.
    rocksdb::IOStatus retry_while_full(const std::function<rocksdb::IOStatus()>& operation) const;
    /// Turns a sync's lack of space into an I/O error, because any failed sync has lost pages.
    rocksdb::IOStatus sync_status(rocksdb::IOStatus status) const;

private:
    bool is_opening() const { return opener_.load() == std::this_thread::get_id(); }
    /// Repeats an operation that has found no free descriptor, once the database is open.
    rocksdb::IOStatus with_descriptor(const std::function<rocksdb::IOStatus()>& operation) const;
    /// Returns true if RocksDB cannot continue without the file.
    bool is_needed(const std::string& name);

    const Path dir_;
    const WaitForSpace wait_;
    std::atomic<std::thread::id> opener_;
    std::mutex mutex_;
    /// mutex_ guards the sets.
    std::optional<std::set<std::string>> kept_;
    std::set<std::string> compacted_;
};

}  // namespace lvt::storage
