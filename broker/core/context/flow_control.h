// FlowControl: publishers that wait for the end of a resource alarm, for the disk, another node, or a queue that is behind. They are told,
// named in the log, and nacked after a time where they wait for confirms.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"

#include <optional>

namespace lvt::broker {

class Peers;
class RemotePublishes;
class Sessions;

class FlowControl {
public:
    FlowControl(
        CoreContext& core, Sessions& sessions, Peers& peers, RemotePublishes& remote_publishes)
        : core_(core), sessions_(sessions), peers_(peers), remote_publishes_(remote_publishes) {}

    void on_alarm(AlarmState alarm);
    /// This node's.
    AlarmState own_alarm() const { return own_alarm_; }
    /// Another node's may have changed. Publishers wait for every node of the cluster, as RabbitMQ's do.
    void refresh();

    /// Before a publish, where memory or the disk are short: its connection may have to wait.
    void hold_back(SessionState& session, const Message& message);
    /// One of the queues is behind: the connection is not read until it has caught up.
    void hold_back_if_behind(SessionState& session, const Route& route);
    /// Until the alarm is over.
    void hold_back(ChannelState& channel, Publish& command);
    /// The connection is not read for now.
    void throttle(SessionState& session);

    /// What they wait for may be there.
    void release_if_any() {
        if (any_) release();
    }
    /// Those that have waited too long.
    void nack_overdue();
    std::optional<Milliseconds> next_nacks() const { return next_nacks_; }

private:
    bool is_spared(SessionState& session, const Message& message) const;
    void block(SessionState& session);
    void release();
    void nack_overdue(const ChannelKey& key);

    CoreContext& core_;
    Sessions& sessions_;
    Peers& peers_;
    RemotePublishes& remote_publishes_;
    AlarmState own_alarm_;
    bool any_ = false;
    /// When to look for publishers that have waited too long.
    std::optional<Milliseconds> next_nacks_;
    // Of this alarm.
    std::uint64_t blocked_ = 0;
    std::uint64_t nacks_ = 0;
};

}  // namespace lvt::broker
