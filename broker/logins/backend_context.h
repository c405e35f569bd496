// BackendContext: what a node offers to its login backends.
#pragma once

#include "broker/logins/web_client.h"
#include "protocol/base/log_sink.h"

namespace lvt::broker {

/// It outlives all calls into the backends, but not the backends themselves.
struct BackendContext {
    const Clock& clock;
    LogSink& log;
    /// This is the loop of the core's thread.
    EventLoop& loop;
    WebClient web_client{loop, clock};

    /// Runs the function on the core's thread. Any thread may call it.
    void post(std::function<void()> function) const { loop.post(std::move(function)); }
    WebClient& web() { return web_client; }
};

}  // namespace lvt::broker
