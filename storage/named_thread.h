// Starts threads that `top -H` and debuggers show by name, and that receive none of the process's
// signals.
#pragma once

#include <pthread.h>

#include <csignal>
#include <string>
#include <thread>
#include <utility>

namespace lvt {

/// Blocks signals on the calling thread during its lifetime. Threads that start meanwhile inherit
/// the mask, so the kernel never chooses them for a signal that the host program waits for.
class BlockedSignals {
public:
    BlockedSignals() {
        sigset_t blocked;
        sigfillset(&blocked);
        // A thread causes these itself. Blocking them would bypass the host's crash handler.
        for (const int own : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGABRT})
            sigdelset(&blocked, own);
        ::pthread_sigmask(SIG_BLOCK, &blocked, &before_);
    }
    ~BlockedSignals() { ::pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
    BlockedSignals(const BlockedSignals&) = delete;
    BlockedSignals& operator=(const BlockedSignals&) = delete;

private:
    sigset_t before_{};
};

/// `name` may have 15 characters. With a longer one, the thread keeps the name of its parent.
template <class Body>
[[nodiscard]] std::thread named_thread(std::string name, Body body) {
    const BlockedSignals inherited;
    return std::thread([name = std::move(name), body = std::move(body)]() mutable {
        ::pthread_setname_np(::pthread_self(), name.c_str());
        body();
    });
}

}  // namespace lvt
