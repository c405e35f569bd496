// Background: a process that goes on after its caller's command has ended, as `rabbitmq-server -detached`.
#pragma once

#include "protocol/base/owned_fd.h"

#include <optional>

namespace lvt::broker {

class Background {
public:
    /// Nothing: this is the new process, in a session of its own. The caller's gets an exit code as soon as release_caller() was called, 0,
    /// or the new process has ended before, its own. Before any thread is started.
    [[nodiscard]] std::optional<int> begin();

    /// Standard streams lead nowhere from here on. Without begin(), and a second time, it does nothing.
    void release_caller();

private:
    OwnedFd caller_;
};

}  // namespace lvt::broker
