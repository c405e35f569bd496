// ShovelSettings: the parameter of a dynamic shovel, read and validated.
#pragma once

#include "broker/links/runtime/broker_identity.h"
#include "broker/links/runtime/parameter_reader.h"

namespace lvt::broker {

/// These are the keys that start with `src-`, or those that start with `dest-`.
struct ShovelEnd {
    Bytes protocol;
    std::vector<LinkUri> uris;
    std::optional<Bytes> queue;
    amqp::Table queue_arguments;
    std::optional<Bytes> exchange;
    std::optional<Bytes> exchange_key;
    bool predeclared = false;
};

/// These are the values of dest-unroutable.
enum class Undeliverable : std::uint8_t { park, keep, drop };

struct ShovelSettings {
    ShovelEnd source;
    ShovelEnd destination;
    amqp::Table consumer_arguments;
    Bytes consumer_name;
    std::uint16_t prefetch = 0;
    AckMode ack_mode = AckMode::on_confirm;
    Milliseconds reconnect_delay{0};
    std::optional<std::uint64_t> delete_after;
    bool delete_after_queue_length = false;
    /// The names and types have been checked (see overwrite_properties).
    amqp::Table publish_properties;
    bool forward_headers = false;
    bool timestamp_header = false;
    Undeliverable undeliverable = Undeliverable::park;
    /// The planner sets this local URI, through which parked messages are read.
    LinkUri parking_reader;
    /// The planner sets this, from which the name of the queue's pointer derives.
    BrokerIdentity identity;
    /// The other members mean nothing if this has a fault, or is unsupported.
    ParameterCheck check;
};

/// `predeclared` is the default of src-predeclared and dest-predeclared.
[[nodiscard]] ShovelSettings read_shovel_settings(
    const boost::json::value& value, const Bytes& name, bool predeclared);

}  // namespace lvt::broker
