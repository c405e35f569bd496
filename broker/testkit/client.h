// Client: what the kit knows of a connection, from the commands and effects that it has seen.
//
// A client's own node sees all of them exactly once, wherever its queues are. Forwarded sessions
// and replicas never pass the kit, so a cluster records no duplicates.
#pragma once

#include "broker/core/api/turn.h"
#include "protocol/amqp/amqp_error.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <string_view>
#include <utility>
#include <variant>

namespace lvt::testkit {

/// The only lane with sockets has this index.
inline constexpr broker::LaneIndex kSocketLane = 0;

/// Returns the channel of a command or an effect, or 0 if it has none.
template <class Variant>
broker::ChannelId channel_of(const Variant& any) {
    const auto find = [](const auto& one) {
        if constexpr (requires { one.channel; })
            return one.channel;
        else
            return broker::ChannelId(0);
    };
    return std::visit(find, any);
}

/// These are the names that a method carries.
struct MethodNames {
    std::string_view method;
    std::optional<Bytes> queue;
    std::optional<Bytes> exchange;
    std::optional<Bytes> destination;
    std::optional<Bytes> routing_key;
    bool no_wait = false;
    bool passive = false;
};

MethodNames names_of(const amqp::Method& method);

struct Subscription {
    Bytes queue;
    Bytes tag;
    bool no_ack = false;
    bool is_active = true;
    /// The consumer is cancelled, and its lane drops the deliveries that still come.
    bool drops = false;
    /// A fault rule cancels the consumer.
    bool is_faulted = false;
    /// The broker has accepted its basic.consume.
    bool is_accepted = false;

    bool is_serving() const { return is_active && is_accepted; }
};

struct Delivery {
    Bytes queue;
    Bytes tag;
    broker::MessagePtr message;
    /// A client has the message. The SQS endpoint also keeps messages for itself.
    bool is_held = true;
    /// The client has settled it in a transaction that is still open.
    std::optional<broker::Outcome> uncommitted = {};
    /// A client has had the message before.
    bool is_redelivery = false;
    /// This was Client::faults at the time of the delivery.
    std::uint64_t faults_before = 0;
};

struct ClientChannel {
    struct Awaited {
        MethodNames names;
        broker::ConsumerSlot slot = 0;
    };

    std::map<broker::ConsumerSlot, Subscription> consumers;
    std::map<std::pair<broker::ConsumerSlot, broker::DeliveryIndex>, Delivery> unacked;
    std::map<std::uint64_t, broker::MessagePtr> unconfirmed;
    /// These methods have no answer yet.
    std::deque<Awaited> awaited;
    /// An empty queue name stands for this one.
    Bytes last_queue;
    bool is_transactional = false;
    bool is_closing = false;

    bool has_active(ByteView tag) const {
        return !is_closing && std::ranges::any_of(consumers, [tag](const auto& one) {
            return one.second.is_active && one.second.tag == tag;
        });
    }
    const Bytes& resolve(const Bytes& queue) const { return queue.empty() ? last_queue : queue; }
};

struct Client {
    broker::SessionId id;
    Bytes name;
    Bytes user;
    Bytes vhost;
    std::string_view protocol;
    broker::ProtocolTraits traits;
    /// It has opened its virtual host, and has not begun to close.
    bool is_open = false;
    /// A fault rule has closed, cut or silenced the connection, or has closed one of its channels.
    bool is_faulted = false;
    /// A fault rule has closed one of its channels, and it has not opened another one since.
    bool lacks_channel = false;
    /// Counts how often a rule has fired for the connection.
    std::uint64_t faults = 0;
    /// It has acknowledged no message that it got after the last fault. So what it requeues, it
    /// requeues because of that fault.
    bool is_recovering = false;
    /// The lane closes these channels, or the connection for 0, with a command that is still to come.
    std::map<broker::ChannelId, amqp::AmqpError> errors;
    std::map<broker::ChannelId, ClientChannel> channels;

    /// All protocols send the same commands as AMQP, so the kit treats them alike.
    bool has_socket() const { return protocol == "amqp" || !traits.family.empty(); }
    bool is_link() const {
        return name.starts_with("Shovel ") || name.starts_with("Federation link ");
    }
    bool is_sqs() const { return protocol == "sqs"; }
    /// A client that works on has recovered, and may then leave without being waited for.
    void note_ack(const Delivery& delivery) {
        if (delivery.faults_before == faults) is_recovering = is_faulted = lacks_channel = false;
    }
    /// Returns null if the channel does not exist or is closing.
    ClientChannel* open_channel(broker::ChannelId channel) {
        const auto found = channels.find(channel);
        return found == channels.end() || found->second.is_closing ? nullptr : &found->second;
    }
    std::optional<amqp::AmqpError> take_error(broker::ChannelId channel) {
        const auto entry = errors.extract(channel);
        return entry ? std::optional(entry.mapped()) : std::nullopt;
    }
    /// Names a consumer for people. An empty tag stands for basic.get.
    Bytes describe(ByteView tag) const {
        if (is_sqs()) return "a client of SQS";
        if (tag.empty()) return fmt::format("connection '{}'", name);
        return fmt::format("consumer '{}' of connection '{}'", tag, name);
    }
};

}  // namespace lvt::testkit
