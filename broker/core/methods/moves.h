// Moves: runs the publishes of links and drains, which delete the original of each message when its
// copy is confirmed. Both speak AMQP, so a move arrives as a Publish of a session that `moves_messages`.
// A link's message is routed as usual. A drain imports its messages into a queue of its choice.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"

namespace lvt::broker {

class Enqueuer;
class FlowControl;
class LeaderWait;
class Publishing;
class Sessions;

class Moves {
public:
    Moves(
        CoreContext& core, Sessions& sessions, FlowControl& flow_control, Enqueuer& enqueuer,
        LeaderWait& leader_wait, Publishing& publishing)
        : core_(core),
          sessions_(sessions),
          flow_control_(flow_control),
          enqueuer_(enqueuer),
          leader_wait_(leader_wait),
          publishing_(publishing) {}

    void perform(ChannelState& channel, Publish& command);

private:
    void import_message(ChannelState& channel, Publish& command);

    CoreContext& core_;
    Sessions& sessions_;
    FlowControl& flow_control_;
    Enqueuer& enqueuer_;
    LeaderWait& leader_wait_;
    Publishing& publishing_;
};

}  // namespace lvt::broker
