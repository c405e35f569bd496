// NameResolver looks up host names for an event loop. The machine's resolver cannot be cancelled,
// and blocks while its DNS servers do not reply. So each name has a thread while it is looked up,
// and a slow name delays no other.
#pragma once

#include "broker/net/io/event_loop.h"
#include "cluster/outbound/address.h"

#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace lvt::broker {

/// Only the loop's thread may use it. Another thread may destroy it once the loop has stopped.
class NameResolver {
public:
    /// Further names wait until one of these lookups has ended.
    static constexpr std::size_t kLookupsMax = 128;

    /// Receives numeric addresses on the loop's thread. There are none if the lookup failed.
    using Resolved = std::function<void(std::vector<std::string> addresses)>;

    /// The loop must outlive the resolver, and `look_up` may.
    explicit NameResolver(EventLoop& loop, HostLookup look_up = resolve_host);
    /// Drops all callbacks and returns without waiting. Running lookups finish in the background.
    ~NameResolver();
    NameResolver(const NameResolver&) = delete;
    NameResolver& operator=(const NameResolver&) = delete;

    /// Calls for a name that is being looked up share that lookup.
    void resolve(const std::string& host, Resolved done);

private:
    struct State;
    std::shared_ptr<State> state_;
};

}  // namespace lvt::broker
