#include "broker/core/topology/topology_errors.h"

#include <fmt/format.h>

#include <string>

namespace lvt::broker {

using amqp::AmqpError;
using amqp::ReplyCode;

AmqpError not_found(ByteView kind, ByteView name, const VirtualHost& vhost) {
    return {
        ReplyCode::not_found, fmt::format("no {} '{}' in vhost '{}'", kind, name, vhost.name())};
}

AmqpError reserved_name(ByteView kind, ByteView name) {
    return {
        ReplyCode::access_refused,
        fmt::format("{} name '{}' contains reserved prefix 'amq.*'", kind, name)};
}

AmqpError default_exchange_refused() {
    return {ReplyCode::access_refused, "operation not permitted on the default exchange"};
}

AmqpError locked(const QueueEntry& queue) {
    return {
        ReplyCode::resource_locked,
        fmt::format(
            "cannot obtain exclusive access to locked queue '{}' in vhost '{}'. It could be "
            "originally declared on another connection or the exclusive property value does not "
            "match that of the original declaration.",
            queue.name,
            queue.vhost->name())};
}

AmqpError home_is_down(const QueueEntry& queue, ByteView home) {
    return {
        ReplyCode::not_found,
        fmt::format(
            "home node '{}' of {} queue '{}' in vhost '{}' is down or inaccessible",
            home,
            queue.durable ? "durable" : "non-durable",
            queue.name,
            queue.vhost->name())};
}

constexpr std::string_view kNoLeaderText =
    "has no leader: a majority of its replicas is unreachable";

AmqpError no_leader_error(const QueueEntry& queue) {
    return {
        ReplyCode::not_found,
        fmt::format("queue '{}' in vhost '{}' {}", queue.name, queue.vhost->name(), kNoLeaderText)};
}

AmqpError no_verdict_error() {
    return {ReplyCode::precondition_failed, "the cluster could not judge the queue in time"};
}

bool lacks_majority(const AmqpError& error) {
    return error.code == ReplyCode::connection_forced || error.text == no_verdict_error().text ||
           error.text.ends_with(kNoLeaderText);
}

Bytes without_line_ends(ByteView name) {
    Bytes out(name);
    std::erase_if(out, [](char c) { return c == '\r' || c == '\n'; });
    return out;
}

amqp::AmqpError not_for_streams(ByteView method, const QueueEntry& stream) {
    return {
        amqp::ReplyCode::not_implemented,
        fmt::format(
            "{} not supported by stream queues queue '{}' in vhost '{}'",
            method,
            stream.name,
            stream.vhost->name())};
}

}  // namespace lvt::broker
