// Reads and atomically replaces small files. After a crash, a file has its old or its new content.
#pragma once

#include "storage/fs.h"

#include <optional>

namespace lvt::storage {

/// Returns nothing if the file does not exist. The returned content is durable, even if an earlier
/// process was killed or failed before its sync.
Result<std::optional<Bytes>> load_file(Fs& fs, const Path& path, std::uint64_t bytes_max);
/// It only reads, so it works in a read-only directory, but does not make the content durable.
Result<std::optional<Bytes>> peek_file(Fs& fs, const Path& path, std::uint64_t bytes_max);
/// The content is durable on return. After an error, the disk may have the old or the new content.
Result<void> store_file(Fs& fs, const Path& path, ByteView content);

}  // namespace lvt::storage
