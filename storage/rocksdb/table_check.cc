#include "storage/rocksdb/table_check.h"

#include "storage/rocksdb/disk_files.h"

#include <rocksdb/convenience.h>
#include <rocksdb/env.h>
#include <rocksdb/options.h>

#include <memory>
#include <optional>

namespace lvt::storage {

Result<void> check_table(const Path& table) {
    std::optional<Error> bad_block;
    const std::unique_ptr<rocksdb::Env> env = rocksdb::NewCompositeEnv(
        disk_files({[&bad_block](const Error& error) { bad_block = error; }}));
    rocksdb::Options options;
    options.env = env.get();
    const rocksdb::Status status =
        rocksdb::VerifySstFileChecksum(options, rocksdb::EnvOptions(), table.string());
    if (status.ok()) return {};
    const std::string cause = bad_block ? bad_block->message : status.ToString();
    return Error{
        status.IsCorruption() || status.IsPathNotFound() ? ErrorKind::corrupt : ErrorKind::io,
        "table " + table.filename().string() + " fails verification: " + cause};
}

}  // namespace lvt::storage
