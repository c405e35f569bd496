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

    /// Handles queue.declare for the pseudo queue and for the reply names of its consumers. Returns
    /// nothing for other names.
    std::optional<Done> declare(ChannelState& channel, const amqp::QueueDeclare& method);
    Done consume(ChannelState& channel, const Consume& command);
    void forget(ChannelState& channel);
    /// Delivers the message to the reply consumers that its keys name. Returns false if none
    /// exists.
    bool deliver(ChannelState& channel, const Publish& command);
    bool deliver(const VirtualHost& vhost, ByteView name, const MessagePtr& message);

private:
    /// Returns the channel in this virtual host that has the reply name, or null if it has closed.
    ChannelState* find(const VirtualHost& vhost, ByteView name);

    CoreContext& core_;
    Sessions& sessions_;
    Peers& peers_;
    /// The key is the reply name.
    std::unordered_map<Bytes, ChannelKey, StringHash, std::equal_to<>> channels_;
};

}  // namespace lvt::broker
