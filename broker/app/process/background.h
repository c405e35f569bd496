// Background detaches the process from its caller, as `rabbitmq-server -detached` does.
#pragma once

#include "protocol/base/owned_fd.h"

#include <optional>

namespace lvt::broker {

class Background {
public:
    /// Forks, so it must be called before any thread starts. Returns nothing in the child, which
    /// has a session of its own. In the parent it returns 0 once the child calls release_caller(),
    /// or the child's exit code, but at least 1, if the child ends before that.
    [[nodiscard]] std::optional<int> begin();

    /// Redirects the standard streams to /dev/null, and lets the parent exit. Does nothing without
    /// begin(), or when it is called again.
    void release_caller();

private:
    OwnedFd caller_;
};

}  // namespace lvt::broker
