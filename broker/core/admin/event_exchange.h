// EventExchange: publishes the events of a turn to amq.rabbitmq.event.
#pragma once

#include "broker/core/context/core_context.h"

namespace lvt::broker {

class DeadLetters;

class EventExchange {
public:
    EventExchange(CoreContext& core, DeadLetters& dead_letters)
        : core_(core), dead_letters_(dead_letters) {}

    /// Adds the events of a change of this node's alarms.
    void on_alarm(AlarmState before, AlarmState now);
    /// Publishes the logged events. Those that the turn has no time for stay in the log.
    void publish();

private:
    CoreContext& core_;
    DeadLetters& dead_letters_;
};

}  // namespace lvt::broker
