// NameResolver: the addresses of names, looked up on a thread of their own. getaddrinfo blocks for as long as the machine's DNS servers are silent, half a
// minute with three of them, and cannot be ended.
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
    /// Numeric addresses; none where the look-up failed. On the loop's thread.
    using Resolved = std::function<void(std::vector<std::string> addresses)>;
    /// What it asks, for tests: blocks, and answers numeric addresses.
    using LookUp = std::function<std::vector<std::string>(const std::string& host)>;

    /// The loop must outlive stop().
    explicit NameResolver(EventLoop& loop, LookUp look_up = system_addresses);
    /// As stop().
    ~NameResolver();
    NameResolver(const NameResolver&) = delete;
    NameResolver& operator=(const NameResolver&) = delete;

    /// Any thread. One after the other.
    void resolve(std::string host, Resolved done);
    /// Nobody is told any more, and nothing is waited for: a look-up under way ends by itself.
    void stop();

    /// getaddrinfo's answer.
    static std::vector<std::string> system_addresses(const std::string& host);

private:
    struct State;
    static void run(const std::shared_ptr<State>& state, const LookUp& look_up);

    std::shared_ptr<State> state_;
    std::thread thread_;
};

}  // namespace lvt::broker
