// Tracer: the firehose. While a virtual host is traced, its amq.rabbitmq.trace hears of every message that is published and handed out.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"

namespace lvt::broker {

class Peers;
class RemotePublishes;

class Tracer {
public:
    Tracer(CoreContext& core, Peers& peers, RemotePublishes& remote_publishes)
        : core_(core), peers_(peers), remote_publishes_(remote_publishes) {}

    /// False where there is no such virtual host.
    bool set(ByteView vhost, bool on);
    void on_published(ChannelState& channel, const Message& message, const Route& route);
    void on_delivered(
        ChannelState& channel, const Queue& queue, const Message& message, bool redelivered);

private:
    void trace(ChannelState& channel, Bytes key, const amqp::Table& headers, ByteView body);

    CoreContext& core_;
    Peers& peers_;
    RemotePublishes& remote_publishes_;
};

}  // namespace lvt::broker
