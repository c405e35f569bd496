#include "storage/patient_files.h"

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

/// Reports an exceeded quota as a lack of space. RocksDB keeps only an error's text, not its
/// number.
IOStatus translate(IOStatus status) {
    if (status.ok() || !status.IsIOError() || status.IsNoSpace()) return status;
    const std::string text = status.ToString();
    if (text.find(std::generic_category().message(EDQUOT)) == std::string::npos) return status;
    return IOStatus::NoSpace(text);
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

IOStatus PatientFiles::NewWritableFile(
    const std::string& name, const FileOptions& options,
    std::unique_ptr<rocksdb::FSWritableFile>* out, IODebugContext* debug) {
    const auto make = [&] { return target()->NewWritableFile(name, options, out, debug); };
    const bool needed = is_needed(name);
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

IOStatus PatientFiles::RenameFile(
    const std::string& from, const std::string& to, const IOOptions& options,
    IODebugContext* debug) {
    const auto rename = [&] { return target()->RenameFile(from, to, options, debug); };
    return is_needed(to) ? retry_while_full(rename) : translate(rename());
}

}  // namespace lvt::storage
