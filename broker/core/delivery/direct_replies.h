// DirectReplies: the consumers of amq.rabbitmq.reply-to, and the delivery of replies to them.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/permission_check.h"
#include "broker/core/context/session_state.h"
#include "protocol/base/string_hash.h"

#include <optional>
#include <unordered_map>

namespace lvt::broker {

class Peers;
class Sessions;

class DirectReplies {
public:
    DirectReplies(CoreContext& core, Sessions& sessions, Peers& peers)
        : core_(core), sessions_(sessions), peers_(peers) {}

    /// The answers to queue.declare for the pseudo queue and for the names that lead to its consumers; nothing for other names.
    std::optional<Done> declare(ChannelState& channel, const amqp::QueueDeclare& method);
    Done consume(ChannelState& channel, const Consume& command);
    void forget(ChannelState& channel);
    /// Hands the message to the reply consumers that its keys name. False where there are none.
    bool deliver(ChannelState& channel, const Publish& command);
    bool deliver(const VirtualHost& vhost, ByteView name, const MessagePtr& message);

private:
    /// The channel whose replies this name stands for, in the same virtual host; null where it is gone.
    ChannelState* find(const VirtualHost& vhost, ByteView name);

    CoreContext& core_;
    Sessions& sessions_;
    Peers& peers_;
    /// By the name that leads there.
    std::unordered_map<Bytes, ChannelKey, StringHash, std::equal_to<>> channels_;
};

}  // namespace lvt::broker
