// Tracer: the firehose. While a virtual host is traced, a copy of each published and each delivered
// message goes to its exchange amq.rabbitmq.trace.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"

namespace lvt::broker {

class DeadLetters;
class Enqueuer;
class FlowControl;
class Peers;

class Tracer {
public:
    Tracer(
        CoreContext& core, Peers& peers, FlowControl& flow_control, Enqueuer& enqueuer,
        DeadLetters& dead_letters)
        : core_(core),
          peers_(peers),
          flow_control_(flow_control),
          enqueuer_(enqueuer),
          dead_letters_(dead_letters) {}

    /// Returns false if the virtual host does not exist.
    bool set(ByteView vhost, bool on);
    void on_published(ChannelState& channel, const Message& message, const Route& route);
    void on_delivered(
        ChannelState& channel, const Queue& queue, const Message& message, bool redelivered);

private:
    void trace(ChannelState& channel, Bytes key, const amqp::Table& headers, ByteView body);

    CoreContext& core_;
    Peers& peers_;
    FlowControl& flow_control_;
    Enqueuer& enqueuer_;
    DeadLetters& dead_letters_;
};

}  // namespace lvt::broker
