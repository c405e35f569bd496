// This is the machine's file system for RocksDB, in which a bad block reads as wrong bytes
// (storage/bad_blocks.h). RocksDB then reports a corruption, and loses nothing around the block.
#pragma once

#include "storage/bad_blocks.h"

#include <rocksdb/file_system.h>

#include <memory>

namespace lvt::storage {

struct DiskFileOptions {
    /// It gets the first damage of each open file, on any thread. It may be empty.
    DamageObserver on_damage;
    /// An open table does not repeat a read that has met damage, which can take a disk many
    /// seconds. This suits only tables that are open briefly, because a disk may recover.
    bool remembers_damage = false;
};

std::shared_ptr<rocksdb::FileSystem> disk_files(DiskFileOptions options);

}  // namespace lvt::storage
