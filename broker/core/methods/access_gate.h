// AccessGate: runs the commands of sessions whose permissions an external backend decides.
//
// A command runs as usual until a permission check finds no answer. The check then fails, but
// Sessions::fail ignores that failure. The gate parks the command, asks the session's decider
// through TurnOutput::access_checks, and runs the command again when the answer is there. So every
// method must check permissions before it changes anything. Other channels do not wait.
#pragma once

#include "broker/core/context/access_waits.h"
#include "broker/core/context/flow_control.h"
#include "broker/core/context/sessions.h"

namespace lvt::broker {

class AccessGate {
public:
    AccessGate(CoreContext& core, Sessions& sessions, FlowControl& flow_control)
        : core_(core), sessions_(sessions), flow_control_(flow_control) {}

    /// Calls run(), which executes the command, and parks the command if it lacks an answer. The
    /// session must have a decider. `channel` is null for OpenVhost.
    template <class Command, class Run>
    [[gnu::noinline]] void guard(
        SessionState& session, ChannelState* channel, Command& command, const Run& run) {
        const std::shared_ptr<AccessWaits> waits = session.access;
        AccessAttempt attempt = begin(session, channel);
        AccessAttempt* const outer = std::exchange(waits->running, &attempt);
        run();
        waits->running = outer;
        if (attempt.wanted) park(session, channel, std::move(command), std::move(attempt));
    }

    /// Defers the command if its session's OpenVhost waits, and returns whether it did.
    template <class Command>
    bool defer_before_vhost(LaneIndex lane, Command& command) {
        const SessionState* const session = sessions_.find(lane, command.session);
        if (!session || !session->access || session->access->before_vhost.empty()) return false;
        session->access->before_vhost.emplace_back(std::move(command));
        return true;
    }
    /// Stops reading the connection if too much has been deferred behind missing answers.
    void on_deferred(ChannelState& channel);

    void on_answer(const AccessCheck& check, AccessAnswer answer);

private:
    AccessAttempt begin(SessionState& session, const ChannelState* channel) const;
    void park(
        SessionState& session, ChannelState* channel, LaneCommand command, AccessAttempt attempt);

    CoreContext& core_;
    Sessions& sessions_;
    FlowControl& flow_control_;
    std::uint64_t last_number_ = 0;
};

}  // namespace lvt::broker
