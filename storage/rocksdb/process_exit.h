// Lets a process call exit() although it, or its parent, uses RocksDB.
//
// RocksDB creates static objects when the first database is opened, so they are destroyed before
// the program's own. A database must be closed by then. Their destructors also wait for RocksDB's
// threads, of which a forked child has none. So a child runs the exit handlers that were registered
// after the first database was opened, flushes its streams, and ends before RocksDB's.
#pragma once

#include <mutex>

namespace lvt::storage {

/// Each opening of a database must lie within the lifetime of one of these.
class DatabaseOpening {
public:
    DatabaseOpening();
    ~DatabaseOpening();
    DatabaseOpening(const DatabaseOpening&) = delete;
    DatabaseOpening& operator=(const DatabaseOpening&) = delete;

    /// Returns false if this would be the first database, and the main thread has begun to exit.
    bool is_allowed() const { return is_allowed_; }

private:
    std::unique_lock<std::mutex> first_;
    bool is_allowed_ = true;
};

/// Sets the function that closes all databases before RocksDB's static objects are destroyed.
void set_exit_closer(void (*close_databases)());

}  // namespace lvt::storage
