#include "storage/durable_file.h"

#include <algorithm>

namespace lvt::storage {
Result<std::optional<Bytes>> peek_file(Fs& fs, const Path& path, std::uint64_t bytes_max) {
    LVT_TRY_ASSIGN(const bool exists, fs.exists(path));
    if (!exists) return std::optional<Bytes>();
    LVT_TRY_ASSIGN(const std::unique_ptr<File> file, fs.open(path, OpenMode::read));
    LVT_TRY_ASSIGN(const std::uint64_t size, file->size());
    Bytes content(std::min(size, bytes_max), '\0');
    LVT_TRY_ASSIGN(const std::size_t got, file->read(0, content.data(), content.size()));
    content.resize(got);
    return std::optional<Bytes>(std::move(content));
}

Result<std::optional<Bytes>> load_file(Fs& fs, const Path& path, std::uint64_t bytes_max) {
    Result<std::optional<Bytes>> content = peek_file(fs, path, bytes_max);
    if (content.has_error() || !*content) return content;
    LVT_TRY_ASSIGN(const std::unique_ptr<File> file, fs.open(path, OpenMode::existing));
    // The page cache may regard data as clean that the disk lacks, so the file is written again
    // before the sync. A full copy-on-write file system cannot overwrite, and that must not prevent
    // a start.
    const Result<void> rewritten = file->write(0, **content);
    if (rewritten.has_error() && rewritten.error().kind != ErrorKind::no_space)
        return rewritten.error();
    LVT_TRY(file->sync());
    LVT_TRY(fs.sync_directory(path.parent_path()));
    return content;
}

Result<void> store_file(Fs& fs, const Path& path, ByteView content) {
    const Path draft = path.string() + ".new";
    {
        LVT_TRY_ASSIGN(const std::unique_ptr<File> file, fs.open(draft, OpenMode::create));
        LVT_TRY(file->write(0, content));
        LVT_TRY(file->sync());
    }
    LVT_TRY(fs.rename(draft, path));
    return fs.sync_directory(path.parent_path());
}

}  // namespace lvt::storage
