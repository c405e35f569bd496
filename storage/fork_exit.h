// ForkExit lets a forked child call exit() although its parent had RocksDB open.
//
// RocksDB has static objects whose destructors wait for its threads. A child has none of those
// threads, and would wait forever. So such a child runs the exit handlers that were registered
// after the first ForkExit, flushes its streams, and ends before it reaches RocksDB's.
#pragma once

namespace lvt::storage {

/// It must be created after a database has been opened, and live until that is closed.
class ForkExit {
public:
    ForkExit();
    ~ForkExit();
    ForkExit(const ForkExit&) = delete;
    ForkExit& operator=(const ForkExit&) = delete;
};

}  // namespace lvt::storage
