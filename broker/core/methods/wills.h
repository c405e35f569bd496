// Wills: publishes the wills of MQTT connections. A will differs from another publish in that no
// alarm delays it, and that a failed login backend does not prevent it.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"

namespace lvt::broker {

class LeaderWait;
class Publishing;

class Wills {
public:
    Wills(CoreContext& core, LeaderWait& leader_wait, Publishing& publishing)
        : core_(core), leader_wait_(leader_wait), publishing_(publishing) {}

    void perform(ChannelState& channel, PublishWill& command);

private:
    /// Returns true if the permission that the will got at the CONNECT counts, because the login
    /// backend cannot decide now.
    bool keeps_earlier_grant(SessionState& session, const Message& message);

    CoreContext& core_;
    LeaderWait& leader_wait_;
    Publishing& publishing_;
};

}  // namespace lvt::broker
