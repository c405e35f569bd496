// Pacing: a publisher of small messages outruns even the fastest consumer that acknowledges, since it needs no round trips. The backlog then leaves
// the processor's caches, and at last the memory, which makes the consumer slower still. So such a publisher is not read for a few milliseconds,
// while the consumers catch up. Slow consumers hold nobody back: a queue is there for their backlog.
//
// Publishers at another node share their stream with the acknowledgements, so it has to be read. They wait for their confirms instead.
#pragma once

#include "broker/core/context/sessions.h"
#include "broker/core/peer/remote_peers.h"

#include <optional>
#include <vector>

namespace lvt::broker {

class Pacing {
public:
    /// Fewer commands in one batch are no flood.
    static constexpr std::size_t kFloodCommands = 150;
    /// The same of publishes in one batch of another node.
    static constexpr std::size_t kFloodOfNode = 32;

    Pacing(CoreContext& core, Sessions& sessions) : core_(core), sessions_(sessions) {}

    /// The connection has sent many publishes at once, the last one to this queue alone.
    void on_flood(SessionState& session, const Queue& queue);
    /// Clients of the node have sent many publishes at once to this queue alone, and wait for confirms.
    void on_flood(RemoteNode& peer, const Queue& queue);
    /// Lets those go on who have waited enough.
    void end_turn() {
        if (!paused_.empty()) release();
    }
    std::optional<Milliseconds> next_deadline() const {
        return paused_.empty() ? std::nullopt : std::optional(paused_.front().until);
    }
    /// Consumers have just caught up with a publisher.
    bool works() const { return core_.now.monotonic < works_until_; }

private:
    struct Paused {
        LaneIndex lane = 0;
        SessionId session;
        /// Not null: in place of a session.
        RemoteNode* peer = nullptr;
        storage::QueueUid queue;
        /// Of the queue, when the pause began.
        std::uint64_t acks = 0;
        Milliseconds until{0};
    };

    bool is_worth_a_pause(const Queue& queue) const;
    void pause(Paused who, const Queue& queue);
    void release();
    void resume(const Paused& who);

    CoreContext& core_;
    Sessions& sessions_;
    std::vector<Paused> paused_;
    Milliseconds works_until_{0};
    /// Pauses in a row during which consumers were slow.
    int in_vain_ = 0;
    Milliseconds next_try_{0};
};

}  // namespace lvt::broker
