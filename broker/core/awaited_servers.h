// AwaitedServers: channels whose next command is about a replicated queue that nobody serves just now. It is carried out when somebody does: the
// nodes that keep the queue elect another one within a second.
#pragma once

#include "broker/core/held_publishers.h"
#include "broker/core/rights.h"

#include <optional>
#include <vector>

namespace lvt::broker {

class Peers;
struct Replication;
class Sessions;

class AwaitedServers {
public:
    AwaitedServers(
        CoreContext& core, HeldPublishers& held, Sessions& sessions, Peers& peers,
        Replication& replication)
        : core_(core), held_(held), sessions_(sessions), peers_(peers), replication_(replication) {}

    bool empty() const { return waiting_.empty(); }
    /// The command, which is about the queue, waits. An error where it cannot: there is none, or it has waited for too long.
    Done wait(ChannelState& channel, const QueueEntry& queue, std::optional<LaneCommand> command);
    void wait(ChannelState& channel, LaneCommand command);
    /// True where the publish waits: nobody serves one of its queues.
    bool wait(ChannelState& channel, const Route& route, Publish& command);

    /// Somebody serves what nobody did.
    void wake();
    void give_up_overdue();
    std::optional<Milliseconds> next_deadline() const;

private:
    CoreContext& core_;
    HeldPublishers& held_;
    Sessions& sessions_;
    Peers& peers_;
    Replication& replication_;
    std::vector<ChannelKey> waiting_;
};

}  // namespace lvt::broker
