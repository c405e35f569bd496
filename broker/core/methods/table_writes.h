// TableWrites: runs the writes of MQTT connections to tables (api/tables.h).
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"

namespace lvt::broker {

class ClusterChanges;
class FlowControl;
class LeaderWait;
class Publishing;

class TableWrites {
public:
    TableWrites(
        CoreContext& core, FlowControl& flow_control, LeaderWait& leader_wait,
        ClusterChanges& changes, Publishing& publishing)
        : core_(core),
          flow_control_(flow_control),
          leader_wait_(leader_wait),
          changes_(changes),
          publishing_(publishing) {}

    void perform(ChannelState& channel, WriteTable& command);

private:
    /// Returns false if an alarm has delayed the write.
    bool admit(ChannelState& channel, WriteTable& command);
    /// Returns false if the command runs again when the cluster has created the table.
    bool create_table(ChannelState& channel, WriteTable& command);

    CoreContext& core_;
    FlowControl& flow_control_;
    LeaderWait& leader_wait_;
    ClusterChanges& changes_;
    Publishing& publishing_;
};

}  // namespace lvt::broker
