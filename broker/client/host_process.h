// What the library must know or arrange because it runs in another program's process.
#pragma once

#include "protocol/base/clock.h"

#include <csignal>

namespace lvt::api {

/// Keeps OpenSSL from freeing its state in exit(), while a global broker or client still uses it.
/// It must not run before main(), where the host may still replace OpenSSL's allocator.
void keep_openssl_at_exit();

/// Returns the calling thread's flag, which is set while it runs BrokerOptions::log or on_fatal.
bool& is_in_host_callback();

/// A thread that runs the program's handlers must block what the program blocks, and no more. It
/// would otherwise take a signal that the program reads with signalfd, or pass a wrong mask to the
/// programs that a handler starts.
class HostSignals {
public:
    /// Begins with the mask of the calling thread.
    HostSignals();

    /// Adds what the main thread has blocked meanwhile. Returns true if mask() has changed.
    bool refresh();
    const sigset_t& mask() const { return mask_; }

private:
    /// These signals stay blocked.
    sigset_t known_{};
    sigset_t mask_{};
    Milliseconds next_reading_{0};
};

}  // namespace lvt::api
