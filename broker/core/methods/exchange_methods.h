// ExchangeMethods: exchanges and bindings, with RabbitMQ's order of checks and error texts.
#pragma once

#include "broker/core/context/permission_check.h"
#include "broker/core/definitions/cluster_changes.h"

namespace lvt::broker {

class Sessions;

class ExchangeMethods {
public:
    ExchangeMethods(CoreContext& core, ClusterChanges& changes, Sessions& sessions)
        : core_(core), changes_(changes), sessions_(sessions) {}

    Done run(ChannelState& channel, const amqp::ExchangeDeclare& method);
    Done run(ChannelState& channel, const amqp::ExchangeDelete& method);
    Done run(ChannelState& channel, const amqp::ExchangeBind& method);
    Done run(ChannelState& channel, const amqp::ExchangeUnbind& method);
    Done run(ChannelState& channel, const amqp::QueueBind& method);
    Done run(ChannelState& channel, const amqp::QueueUnbind& method);
    Done run(ChannelState& channel, const BindAll& command);
    Done run(ChannelState& channel, const CheckRead& command);

private:
    struct BindingRequest {
        bool bind = true;
        bool to_queue = true;
        Bytes source;
        Bytes destination;
        Bytes routing_key;
        const amqp::Table& arguments;
    };

    Done make(ChannelState& channel, const amqp::ExchangeDeclare& method);
    /// Replies once the exchange exists, whether this declaration or another one created it.
    Done answer(ChannelState& channel, const amqp::ExchangeDeclare& method);
    /// Checks what only a new binding must satisfy.
    Done check_new_binding(
        const SessionState& session, const Exchange& source, const PutBinding& binding) const;
    /// Returns the change that the request needs, or nothing if the bindings already match it.
    amqp::AmqpResult<std::optional<MetadataCommand>> plan(
        const ChannelState& channel, const BindingRequest& request) const;
    template <class M, class Ok>
    Done bind(ChannelState& channel, const BindingRequest& request, bool no_wait);

    CoreContext& core_;
    ClusterChanges& changes_;
    Sessions& sessions_;
};

}  // namespace lvt::broker
