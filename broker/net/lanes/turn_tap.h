// TurnTap: the test kit's place between the lanes and the core. A broker without the kit has none.
#pragma once

#include "broker/core/api/turn.h"
#include "protocol/base/clock.h"

namespace lvt::broker {

/// It is called on the core's thread, and requires that the only lane with sockets is inline.
class TurnTap {
public:
    /// The lane has accepted a socket, and has not read from it yet.
    virtual void on_accepted(SessionId session) = 0;
    /// Stands in for Core::apply(), and may drop or delay commands.
    virtual void apply(LaneIndex lane, CommandBatch& batch, Time now) = 0;
    /// May change the effects of a turn before the lanes get them.
    virtual void on_output(TurnOutput& output) = 0;

protected:
    ~TurnTap() = default;
};

}  // namespace lvt::broker
