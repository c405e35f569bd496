// Verifies RocksDB table files without opening their database.
#pragma once

#include "storage/fs.h"

namespace lvt::storage {

/// Reads the whole table and compares the checksum of every block. Damage is `corrupt`.
[[nodiscard]] Result<void> check_table(const Path& table);

}  // namespace lvt::storage
