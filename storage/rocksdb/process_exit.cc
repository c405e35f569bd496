#include "storage/rocksdb/process_exit.h"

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

constinit std::atomic<void (*)()> exit_closer{nullptr};

void note_fork() { lacks_rocks_threads = true; }

void before_rocks_ends(int status, void* /*unused*/) {
    if (!lacks_rocks_threads) {
        if (const auto close_databases = exit_closer.load()) close_databases();
        return;
    }
    std::cout.flush();
    static_cast<void>(std::fflush(nullptr));
    ::_exit(status);
}

/// It is locked while the first database opens, and guards `is_exiting`.
constinit std::mutex first_opening;
constinit bool is_exiting = false;
constinit std::atomic<bool> has_opened{false};

/// exit() destroys its thread's objects before any static one. So the main thread waits here for an
/// opening that is creating RocksDB's static objects, and keeps a later one from starting.
struct ExitWatch {
    ~ExitWatch() {
        if (::gettid() != process) return;
        const std::lock_guard lock(first_opening);
        is_exiting = true;
    }

    const pid_t process = ::getpid();
};

[[gnu::constructor]] void watch_for_exit() { thread_local const ExitWatch kWatch; }

}  // namespace

void set_exit_closer(void (*close_databases)()) { exit_closer = close_databases; }

DatabaseOpening::DatabaseOpening() {
    if (has_opened) return;
    first_ = std::unique_lock(first_opening);
    is_allowed_ = has_opened || !is_exiting;
}

DatabaseOpening::~DatabaseOpening() {
    if (!is_allowed_ || has_opened.exchange(true)) return;
    ::pthread_atfork(nullptr, nullptr, note_fork);
    // Handlers run in reverse order, so this one precedes the destructors of RocksDB's statics.
    ::on_exit(before_rocks_ends, nullptr);
}

}  // namespace lvt::storage
