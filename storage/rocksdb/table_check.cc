#include "storage/rocksdb/table_check.h"

#include <rocksdb/convenience.h>
#include <rocksdb/env.h>
#include <rocksdb/options.h>

namespace lvt::storage {

Result<void> check_table(const Path& table) {
    const rocksdb::Status status =
        rocksdb::VerifySstFileChecksum(rocksdb::Options(), rocksdb::EnvOptions(), table.string());
    if (status.ok()) return {};
    return Error{
        status.IsCorruption() || status.IsPathNotFound() ? ErrorKind::corrupt : ErrorKind::io,
        "table " + table.filename().string() + " fails verification: " + status.ToString()};
}

}  // namespace lvt::storage
