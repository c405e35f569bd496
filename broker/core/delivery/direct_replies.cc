#include "broker/core/delivery/direct_replies.h"

#include "broker/core/context/message_counts.h"
#include "broker/core/context/peers.h"
#include "broker/core/context/sessions.h"
#include "broker/core/message/message_copy.h"
#include "broker/core/message/reply_to.h"
#include "broker/core/topology/topology_errors.h"

#include <algorithm>
#include <charconv>

namespace lvt::broker {

using amqp::AmqpError;
using amqp::ReplyCode;

namespace {

/// Of a cluster's names: whose client it is.
constexpr std::size_t kNodeDigits = 16;

cluster::NodeId node_of(ByteView name) {
    name.remove_prefix(kReplyToPrefix.size());
    std::uint64_t node = 0;
    const char* const end = name.data() + std::min(kNodeDigits, name.size());
    const auto read = std::from_chars(name.data(), end, node, 16);
    return cluster::NodeId(read.ptr == end && name.size() > kNodeDigits ? node : 0);
}

}  // namespace

std::optional<Done> DirectReplies::declare(
    ChannelState& channel, const amqp::QueueDeclare& method) {
    VirtualHost& vhost = *channel.session->vhost;
    const Bytes name = without_line_ends(method.queue);
    if (name != kReplyTo) {
        if (!name.starts_with(kReplyToPrefix)) return std::nullopt;
        const auto peer = core_.clustered() ? peers_.all().find(node_of(name)) : peers_.all().end();
        const bool elsewhere = peer != peers_.all().end() && peer->second->up;
        if (!elsewhere && !find(vhost, name)) return Done(not_found("queue", name, vhost));
    }
    if (!method.no_wait) sessions_.reply(channel, amqp::QueueDeclareOk{name, 0, 1});
    return Done();
}

Done DirectReplies::consume(ChannelState& channel, const Consume& command) {
    const amqp::BasicConsume& method = *command.method;
    const char* const complaint = channel.reply_slot ? "reply consumer already set"
                                  : method.no_ack    ? nullptr
                                                     : "reply consumer cannot acknowledge";
    if (complaint) return AmqpError{ReplyCode::precondition_failed, complaint};
    channel.reply_slot = command.slot;
    // Two parts of base64, as in RabbitMQ's names.
    const Bytes node = core_.clustered() ? fmt::format("{:016x}", core_.node.id.value()) : Bytes();
    channel.reply_name =
        Bytes(kReplyToPrefix) + node + core_.random.name() + '.' + core_.random.name() + "==";
    channels_[channel.reply_name] = key_of(channel);
    if (!method.no_wait) sessions_.reply(channel, amqp::BasicConsumeOk{method.consumer_tag});
    return {};
}

void DirectReplies::forget(ChannelState& channel) {
    channels_.erase(channel.reply_name);
    channel.reply_slot = 0;
    channel.reply_name.clear();
}

ChannelState* DirectReplies::find(const VirtualHost& vhost, ByteView name) {
    const auto found = channels_.find(name);
    ChannelState* const channel =
        found == channels_.end() ? nullptr : sessions_.find_channel(found->second);
    return channel && channel->session->vhost == &vhost ? channel : nullptr;
}

bool DirectReplies::deliver(ChannelState& channel, const Publish& command) {
    if (!command.message->exchange().empty()) return false;
    const VirtualHost& vhost = *channel.session->vhost;
    bool any = deliver(vhost, command.message->routing_key(), command.message);
    if (!command.more_keys) return any;
    for (const Bytes& key : *command.more_keys) {
        any = deliver(vhost, key, command.message) || any;
    }
    return any;
}

/// It takes the connection's credit without asking for it: queues wait for the client to read, replies never do.
bool DirectReplies::deliver(const VirtualHost& vhost, ByteView name, const MessagePtr& message) {
    if (!name.starts_with(kReplyToPrefix)) return false;
    ChannelState* const channel = find(vhost, name);
    if (!channel) {
        const auto found =
            core_.clustered() ? peers_.all().find(node_of(name)) : peers_.all().end();
        if (found == peers_.all().end() || !found->second->up)
            return !core_.options.compatibility.returns_lost_replies;
        tell(*found->second, PeerDirectReply{vhost.name(), Bytes(name), message});
        return true;
    }
    SessionState& session = *channel->session;
    if (session.delivery_credit.used > kReplyBytesMax) return false;
    MessagePtr shown = as_seen(core_.pool, message);
    session.delivery_credit.take(shown->charge());
    count_reply(*channel);
    core_.effects(session.lane)
        .push_back(Deliver{
            session.id,
            channel->id,
            false,
            true,
            channel->reply_slot,
            kReplyIndex,
            std::move(shown)});
    return true;
}

}  // namespace lvt::broker
