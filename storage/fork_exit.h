// Lets a forked child call exit() although its parent has used RocksDB.
//
// RocksDB has static objects whose destructors wait for its threads, which outlive every database.
// A child has none of those threads, and would wait forever. So it runs the exit handlers that were
// registered after the first database was opened, flushes its streams, and ends before RocksDB's.
#pragma once

namespace lvt::storage {

/// It must be called after a database has been opened. Later calls do nothing.
void let_forked_children_exit();

}  // namespace lvt::storage
