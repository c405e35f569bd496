// NameResolver: resolves host names on a thread of its own. getaddrinfo cannot be cancelled, and
// blocks while the DNS servers do not reply, which takes half a minute with three of them.
#pragma once

#include "broker/net/io/event_loop.h"

#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

namespace lvt::broker {

class NameResolver {
public:
    /// Receives numeric addresses on the loop's thread. There are none if the lookup failed.
    using Resolved = std::function<void(std::vector<std::string> addresses)>;
    /// The blocking lookup, which returns numeric addresses. Tests replace it.
    using LookUp = std::function<std::vector<std::string>(const std::string& host)>;

    /// The loop must outlive stop().
    explicit NameResolver(EventLoop& loop, LookUp look_up = system_addresses);
    /// Calls stop().
    ~NameResolver();
    NameResolver(const NameResolver&) = delete;
    NameResolver& operator=(const NameResolver&) = delete;

    /// May be called from any thread. Lookups run one at a time.
    void resolve(std::string host, Resolved done);
    /// Drops all callbacks and returns without waiting. A running lookup finishes in the
    /// background.
    void stop();

    /// Returns the addresses that getaddrinfo finds.
    static std::vector<std::string> system_addresses(const std::string& host);

private:
    struct State;
    static void run(const std::shared_ptr<State>& state, const LookUp& look_up);

    std::shared_ptr<State> state_;
    std::thread thread_;
};

}  // namespace lvt::broker
