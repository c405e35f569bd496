// Dial makes one outgoing TCP connection on an event loop, to whichever address of a host accepts
// first. As in RFC 8305, it starts the next address when the previous one has failed or has been
// silent for 250 ms, so a dead address costs no timeout.
#pragma once

#include "broker/net/io/event_loop.h"
#include "broker/net/io/name_resolver.h"
#include "protocol/base/owned_fd.h"

#include <deque>
#include <optional>

namespace lvt::broker {

/// Only the loop's thread may use it. Destroying it ends all attempts, and no call follows.
class Dial : public std::enable_shared_from_this<Dial> {
public:
    struct Target {
        std::string host;
        std::uint16_t port = 0;
        /// The dial fails if all addresses are started, and none has answered for this long.
        Milliseconds timeout{};
    };
    struct Outcome {
        /// It is connected and non-blocking, unless there is a `failure`.
        OwnedFd socket = {};
        std::string failure = {};
        /// Every address that has a route has refused the connection.
        bool is_refused = false;
    };
    /// Works like NameResolver::resolve(). It is not called for a numeric host.
    using Resolve = std::function<void(const std::string& host, NameResolver::Resolved done)>;
    using Done = std::function<void(Outcome)>;

    /// Calls `done` later from the loop, and once more for each resume() and repeat().
    [[nodiscard]] static std::shared_ptr<Dial> start(
        EventLoop& loop, const Resolve& resolve, Target target, Done done);
    Dial(EventLoop& loop, Target target, Done done);
    ~Dial();
    Dial(const Dial&) = delete;
    Dial& operator=(const Dial&) = delete;

    /// Continues with the remaining addresses, because the last connection was of no use. Returns
    /// false if there are none.
    [[nodiscard]] bool resume();
    /// Connects again, first to the address of the last connection.
    void repeat();

private:
    struct Attempt;

    void try_next_soon();
    void try_next();
    void on_writable(Attempt& attempt);
    void finish(Outcome outcome);

    EventLoop& loop_;
    const Target target_;
    const Done done_;
    std::deque<std::string> untried_;
    std::vector<std::shared_ptr<Attempt>> attempts_;
    std::string last_connected_;
    std::optional<LoopTimer> timer_;
    std::string failure_ = "its name has no address";
    bool has_refusal_ = false;
    /// An address has accepted, or has failed without a refusal.
    bool may_be_listening_ = false;
};

}  // namespace lvt::broker
