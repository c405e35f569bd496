#include "storage/rocksdb/patient_files.h"

#include "storage/descriptors.h"

#include <cerrno>
#include <system_error>
#include <utility>

namespace lvt::storage {
namespace {

using rocksdb::FileOptions;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;

/// RocksDB keeps only an error's text, not its number.
bool has_errno(const IOStatus& status, int error) {
    return status.IsIOError() &&
           status.ToString().find(std::generic_category().message(error)) != std::string::npos;
}

/// Reports an exceeded quota as a lack of space.
IOStatus translate(IOStatus status) {
    if (status.IsNoSpace() || !has_errno(status, EDQUOT)) return status;
    return IOStatus::NoSpace(status.ToString());
}

/// Wraps a file whose writes may fail: a compaction's output, or one whose caller gets the error.
class DispensableFile final : public rocksdb::FSWritableFileOwnerWrapper {
public:
    using FSWritableFileOwnerWrapper::FSWritableFileOwnerWrapper;

    IOStatus Append(const Slice& data, const IOOptions& options, IODebugContext* debug) override {
        return translate(target()->Append(data, options, debug));
    }
    IOStatus Append(
        const Slice& data, const IOOptions& options, const rocksdb::DataVerificationInfo& info,
        IODebugContext* debug) override {
        return translate(target()->Append(data, options, info, debug));
    }
    IOStatus Close(const IOOptions& options, IODebugContext* debug) override {
        return translate(target()->Close(options, debug));
    }
    IOStatus Sync(const IOOptions& options, IODebugContext* debug) override {
        return translate(target()->Sync(options, debug));
    }
    IOStatus Fsync(const IOOptions& options, IODebugContext* debug) override {
        return translate(target()->Fsync(options, debug));
    }
    IOStatus RangeSync(
        std::uint64_t offset, std::uint64_t size, const IOOptions& options,
        IODebugContext* debug) override {
        return translate(target()->RangeSync(offset, size, options, debug));
    }
};

class NeededFile final : public rocksdb::FSWritableFileOwnerWrapper {
public:
    NeededFile(std::unique_ptr<rocksdb::FSWritableFile> file, const PatientFiles& files)
        : FSWritableFileOwnerWrapper(std::move(file)), files_(files) {}

    /// A part of the data may have been written before the disk became full, so a retry starts at
    /// the same offset.
    IOStatus Append(const Slice& data, const IOOptions& options, IODebugContext* debug) override {
        IOStatus status = files_.retry_while_full(
            [&] { return target()->PositionedAppend(data, size_, options, debug); });
        if (status.ok()) size_ += data.size();
        return status;
    }
    IOStatus Append(
        const Slice& data, const IOOptions& options, const rocksdb::DataVerificationInfo&,
        IODebugContext* debug) override {
        return Append(data, options, debug);
    }
    IOStatus Close(const IOOptions& options, IODebugContext* debug) override {
        return files_.sync_status(target()->Close(options, debug));
    }
    IOStatus Sync(const IOOptions& options, IODebugContext* debug) override {
        return files_.sync_status(target()->Sync(options, debug));
    }
    IOStatus Fsync(const IOOptions& options, IODebugContext* debug) override {
        return files_.sync_status(target()->Fsync(options, debug));
    }
    IOStatus RangeSync(
        std::uint64_t offset, std::uint64_t size, const IOOptions& options,
        IODebugContext* debug) override {
        return files_.sync_status(target()->RangeSync(offset, size, options, debug));
    }

private:
    const PatientFiles& files_;
    std::uint64_t size_ = 0;
};

}  // namespace

PatientFiles::PatientFiles(
    const std::shared_ptr<rocksdb::FileSystem>& files, Path dir, WaitForSpace wait)
    : FileSystemWrapper(files),
      dir_(std::move(dir)),
      wait_(std::move(wait)),
      opener_(std::this_thread::get_id()) {}

void PatientFiles::add_compacted(const std::string& name) {
    const std::lock_guard lock(mutex_);
    compacted_.insert(name);
}

bool PatientFiles::is_needed(const std::string& name) {
    const Path path(name);
    // RocksDB writes its OPTIONS files only for people to read.
    if (path.parent_path() != dir_ || path.filename().string().starts_with("OPTIONS-"))
        return false;
    const std::lock_guard lock(mutex_);
    return compacted_.erase(name) == 0;
}

IOStatus PatientFiles::retry_while_full(const std::function<IOStatus()>& operation) const {
    IOStatus status = translate(operation());
    if (!status.IsNoSpace() || !wait_ || is_opening()) return status;
    const bool found = wait_(status.ToString(), [&] {
        status = translate(operation());
        return !status.IsNoSpace();
    });
    return found ? status : IOStatus::Aborted("the store stops");
}

IOStatus PatientFiles::sync_status(IOStatus status) const {
    status = translate(std::move(status));
    // The opening thread keeps the original error, because it starts over.
    return status.IsNoSpace() && !is_opening() ? IOStatus::IOError(status.ToString()) : status;
}

IOStatus PatientFiles::with_descriptor(const std::function<IOStatus()>& operation) const {
    IOStatus status;
    open_with_retries([&] {
        status = operation();
        return (has_errno(status, EMFILE) || has_errno(status, ENFILE)) &&
               opener_.load() == std::thread::id();
    });
    return status;
}

IOStatus PatientFiles::NewRandomAccessFile(
    const std::string& name, const FileOptions& options,
    std::unique_ptr<rocksdb::FSRandomAccessFile>* out, IODebugContext* debug) {
    return with_descriptor(
        [&] { return target()->NewRandomAccessFile(name, options, out, debug); });
}

IOStatus PatientFiles::NewWritableFile(
    const std::string& name, const FileOptions& options,
    std::unique_ptr<rocksdb::FSWritableFile>* out, IODebugContext* debug) {
    const auto make = [&] {
        return with_descriptor(
            [&] { return target()->NewWritableFile(name, options, out, debug); });
    };
    const bool needed = is_needed(name);
    // RocksDB may reuse the name of a file that it believes to be deleted.
    if (const std::lock_guard lock(mutex_); kept_) kept_->erase(name);
    IOStatus status = needed ? retry_while_full(make) : translate(make());
    if (!status.ok()) return status;
    if (needed)
        *out = std::make_unique<NeededFile>(std::move(*out), *this);
    else
        *out = std::make_unique<DispensableFile>(std::move(*out));
    return status;
}

IOStatus PatientFiles::CreateDirIfMissing(
    const std::string& name, const IOOptions& options, IODebugContext* debug) {
    return translate(target()->CreateDirIfMissing(name, options, debug));
}

IOStatus PatientFiles::DeleteFile(
    const std::string& name, const IOOptions& options, IODebugContext* debug) {
    if (name.ends_with(".sst") || Path(name).filename().string().starts_with("MANIFEST-")) {
        const std::lock_guard lock(mutex_);
        if (kept_) {
            kept_->insert(name);
            return IOStatus::OK();
        }
    }
    return target()->DeleteFile(name, options, debug);
}

void PatientFiles::delete_kept_files() {
    const std::lock_guard lock(mutex_);
    for (const std::string& name :
         std::exchange(kept_, std::nullopt).value_or(std::set<std::string>()))
        target()->DeleteFile(name, {}, nullptr).PermitUncheckedError();
}

IOStatus PatientFiles::RenameFile(
    const std::string& from, const std::string& to, const IOOptions& options,
    IODebugContext* debug) {
    const auto rename = [&] { return target()->RenameFile(from, to, options, debug); };
    return is_needed(to) ? retry_while_full(rename) : translate(rename());
}

}  // namespace lvt::storage
