#include "storage/fork_exit.h"

#include <pthread.h>
#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <mutex>

namespace lvt::storage {
namespace {

/// This process is a child that was forked after a database had been opened.
constinit std::atomic<bool> lacks_rocks_threads{false};

void note_fork() { lacks_rocks_threads = true; }

void end_forked_child(int status, void* /*unused*/) {
    if (!lacks_rocks_threads) return;
    std::cout.flush();
    static_cast<void>(std::fflush(nullptr));
    ::_exit(status);
}

}  // namespace

void let_forked_children_exit() {
    static std::once_flag registered;
    std::call_once(registered, [] {
        ::pthread_atfork(nullptr, nullptr, note_fork);
        // Handlers run in reverse order, so this one precedes the destructors of RocksDB's statics.
        ::on_exit(end_forked_child, nullptr);
    });
}

}  // namespace lvt::storage
